#include "core/wire/piece_compressor.hpp"

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/wire/compression_snappy.hpp"
#include "core/wire/compression_state.hpp"

namespace moldau::wire {
namespace {

constexpr std::size_t output_step_bytes = std::size_t{64} << 10U;

struct payload_piece {
  bytes_view bytes;
  bool is_first = false;
  bool is_last = false;
};

std::unexpected<error> piece_error(codec type) {
  return fail(errc::out_of_memory, fmt::format("no memory for compressing with {}", name(type)));
}

/// Adds room at the end. The caller cuts off the part that it doesn't fill.
mutable_bytes add_output_room(std::vector<std::byte>& out, std::size_t size) {
  out.resize(out.size() + size);
  return mutable_bytes(out).last(size);
}

result<void> append_whole(const compression& how, bytes_view input, codec_context& context,
                          std::vector<std::byte>& out) {
  const mutable_bytes room = add_output_room(out, compress_bound(how.type, input.size()));
  MOLDAU_TRY_ASSIGN(const std::size_t size, compress(how, input, room, context));
  out.resize(out.size() - room.size() + size);
  return {};
}

result<void> append_gzip(const payload_piece& piece, z_stream& stream, std::vector<std::byte>& out) {
  stream.next_in = reinterpret_cast<const Bytef*>(piece.bytes.data());
  stream.avail_in = static_cast<uInt>(piece.bytes.size());
  while (true) {
    stream.next_out = reinterpret_cast<Bytef*>(add_output_room(out, output_step_bytes).data());
    stream.avail_out = output_step_bytes;
    const int code = deflate(&stream, piece.is_last ? Z_FINISH : Z_NO_FLUSH);
    out.resize(out.size() - stream.avail_out);
    if (code == Z_STREAM_ERROR) return piece_error(codec::gzip);
    if (piece.is_last ? code == Z_STREAM_END : stream.avail_out > 0) return {};
  }
}

result<void> append_lz4(const payload_piece& piece, int level, LZ4F_cctx* with, std::vector<std::byte>& out) {
  mutable_bytes room = add_output_room(out, compress_bound(codec::lz4, piece.bytes.size()));
  const auto advance = [&](std::size_t size) {
    if (LZ4F_isError(size) != 0U) return false;
    room = room.subspan(size);
    return true;
  };
  const LZ4F_preferences_t preferences = lz4_preferences(level);
  const bool is_written =
      (!piece.is_first || advance(LZ4F_compressBegin(with, room.data(), room.size(), &preferences))) &&
      advance(LZ4F_compressUpdate(with, room.data(), room.size(), piece.bytes.data(), piece.bytes.size(), nullptr)) &&
      (!piece.is_last || advance(LZ4F_compressEnd(with, room.data(), room.size(), nullptr)));
  if (!is_written) return piece_error(codec::lz4);
  out.resize(out.size() - room.size());
  return {};
}

result<void> append_zstd(const payload_piece& piece, ZSTD_CCtx* with, std::vector<std::byte>& out) {
  ZSTD_inBuffer input{piece.bytes.data(), piece.bytes.size(), 0};
  while (true) {
    ZSTD_outBuffer output{add_output_room(out, output_step_bytes).data(), output_step_bytes, 0};
    const std::size_t pending =
        ZSTD_compressStream2(with, &output, &input, piece.is_last ? ZSTD_e_end : ZSTD_e_continue);
    out.resize(out.size() - output.size + output.pos);
    if (ZSTD_isError(pending) != 0U) return piece_error(codec::zstd);
    if (piece.is_last ? pending == 0 : input.pos == input.size) return {};
  }
}

}  // namespace

result<void> piece_compressor::write(bytes_view piece, std::vector<std::byte>& out) {
  MOLDAU_ASSERT(!piece.empty() && piece.size() <= total_bytes_ - taken_bytes_);
  const payload_piece next{
      .bytes = piece, .is_first = taken_bytes_ == 0, .is_last = taken_bytes_ + piece.size() == total_bytes_};
  taken_bytes_ += piece.size();
  if ((next.is_first && next.is_last) || how_.type == codec::none) return append_whole(how_, piece, context_, out);
  codec_context::state& state = context_.internals();
  if (next.is_first) MOLDAU_TRY(reset_compressor(how_, state));
  switch (how_.type) {
    case codec::gzip:
      return append_gzip(next, state.deflate.stream, out);
    case codec::lz4:
      return append_lz4(next, how_.level, state.lz4.get(), out);
    case codec::zstd:
      if (next.is_first) ZSTD_CCtx_setPledgedSrcSize(state.zstd.get(), total_bytes_);
      return append_zstd(next, state.zstd.get(), out);
    default:
      break;
  }
  // Snappy's blocks are independent, and only the first has the framing's header before it.
  const auto start = std::ssize(out);
  MOLDAU_TRY(append_whole(how_, piece, context_, out));
  if (!next.is_first) out.erase(out.begin() + start, out.begin() + start + std::ssize(xerial::header));
  return {};
}

}  // namespace moldau::wire
