#include "avro_blocks.hpp"

#include <snappy.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <array>
#include <memory>
#include <new>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors {
namespace {

constexpr std::array<std::string_view, 4> codec_names = {"null", "deflate", "snappy", "zstandard"};
/// Deflate without zlib's header.
constexpr int raw_window_bits = -15;
constexpr std::size_t checksum_bytes = 4;
constexpr std::size_t output_step_bytes = 64U << 10U;

std::unexpected<error> damaged_block() {
  return connect::bad_data("a compressed Avro block is damaged");
}

std::unexpected<error> oversized_block() {
  return connect::bad_data("an Avro block is longer than record.max.bytes");
}

/// The CRC-32 that follows a Snappy block, with the most significant byte first.
std::string block_checksum(std::string_view bytes) {
  const uLong crc = crc32_z(0, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
  return {static_cast<char>(crc >> 24U), static_cast<char>(crc >> 16U), static_cast<char>(crc >> 8U),
          static_cast<char>(crc)};
}

z_stream stream_of(std::string_view bytes) {
  z_stream stream{};
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));  // zlib only reads there.
  stream.avail_in = static_cast<uInt>(bytes.size());
  return stream;
}

result<std::string> deflate_block(std::string_view bytes) {
  z_stream stream = stream_of(bytes);
  if (deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, raw_window_bits, 8, Z_DEFAULT_STRATEGY) != Z_OK) {
    throw std::bad_alloc();
  }
  const std::unique_ptr<z_stream, int (*)(z_stream*)> closer(&stream, deflateEnd);
  std::string out(deflateBound(&stream, bytes.size()), '\0');
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  if (deflate(&stream, Z_FINISH) != Z_STREAM_END) return connect::fatal("zlib couldn't compress an Avro block");
  out.resize(stream.total_out);
  return out;
}

result<std::string> inflate_block(std::string_view bytes, std::size_t bytes_max) {
  z_stream stream = stream_of(bytes);
  if (inflateInit2(&stream, raw_window_bits) != Z_OK) throw std::bad_alloc();
  const std::unique_ptr<z_stream, int (*)(z_stream*)> closer(&stream, inflateEnd);
  std::string out;
  for (int status = Z_OK; status != Z_STREAM_END;) {
    out.resize(stream.total_out + output_step_bytes);
    stream.next_out = reinterpret_cast<Bytef*>(out.data() + stream.total_out);
    stream.avail_out = output_step_bytes;
    status = inflate(&stream, Z_NO_FLUSH);
    if (status != Z_OK && status != Z_STREAM_END) return damaged_block();
    if (stream.total_out > bytes_max) return oversized_block();
  }
  out.resize(stream.total_out);
  return out;
}

result<std::string> decompress_snappy_block(std::string_view bytes, std::size_t bytes_max) {
  if (bytes.size() < checksum_bytes) return damaged_block();
  const std::size_t body_bytes = bytes.size() - checksum_bytes;
  std::size_t size = 0;
  if (!snappy::GetUncompressedLength(bytes.data(), body_bytes, &size)) return damaged_block();
  if (size > bytes_max) return oversized_block();
  std::string out;
  if (!snappy::Uncompress(bytes.data(), body_bytes, &out) || !bytes.ends_with(block_checksum(out))) {
    return damaged_block();
  }
  return out;
}

result<std::string> decompress_zstandard_block(std::string_view bytes, std::size_t bytes_max) {
  const std::unique_ptr<ZSTD_DCtx, std::size_t (*)(ZSTD_DCtx*)> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
  if (!context) throw std::bad_alloc();
  ZSTD_inBuffer from{bytes.data(), bytes.size(), 0};
  std::string out;
  while (true) {
    const std::size_t before = out.size();
    out.resize(before + output_step_bytes);
    ZSTD_outBuffer to{out.data(), out.size(), before};
    const std::size_t rest = ZSTD_decompressStream(context.get(), &to, &from);
    if (ZSTD_isError(rest) != 0) return damaged_block();
    out.resize(to.pos);
    if (out.size() > bytes_max) return oversized_block();
    if (from.pos == from.size && rest == 0) return out;
    if (from.pos == from.size && to.pos < to.size) return damaged_block();
  }
}

}  // namespace

std::optional<avro_codec> avro_codec_named(std::string_view name) {
  const auto* const found = std::ranges::find(codec_names, name);
  if (found == codec_names.end()) return std::nullopt;
  return static_cast<avro_codec>(found - codec_names.begin());
}

std::string_view name_of(avro_codec codec) {
  return codec_names.at(static_cast<std::size_t>(codec));
}

result<std::string> compress_avro_block(avro_codec codec, std::string_view bytes) {
  if (codec == avro_codec::none) return std::string(bytes);
  if (codec == avro_codec::deflate) return deflate_block(bytes);
  std::string out;
  if (codec == avro_codec::snappy) {
    snappy::Compress(bytes.data(), bytes.size(), &out);
    return out + block_checksum(bytes);
  }
  out.resize(ZSTD_compressBound(bytes.size()));
  const std::size_t size = ZSTD_compress(out.data(), out.size(), bytes.data(), bytes.size(), ZSTD_CLEVEL_DEFAULT);
  if (ZSTD_isError(size) != 0) return connect::fatal("Zstandard couldn't compress an Avro block");
  out.resize(size);
  return out;
}

result<std::string> decompress_avro_block(avro_codec codec, std::string_view bytes, std::size_t bytes_max) {
  if (codec == avro_codec::deflate) return inflate_block(bytes, bytes_max);
  if (codec == avro_codec::snappy) return decompress_snappy_block(bytes, bytes_max);
  if (codec == avro_codec::zstandard) return decompress_zstandard_block(bytes, bytes_max);
  if (bytes.size() > bytes_max) return oversized_block();
  return std::string(bytes);
}

}  // namespace moldau::connectors
