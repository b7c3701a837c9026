#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "core/wire/piece_compressor.hpp"
#include "core/wire/record_batch.hpp"
#include "core/wire/record_scanner.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

namespace moldau::wire {

/// The header and the uncompressed size of a batch of magic 2 that keeps some of another batch's records. Both must be
/// known before the records can be streamed, so a first pass adds them here.
class rewrite_plan {
 public:
  /// `delete_horizon_ms` is the time at which the new batch's tombstones may go (KIP-534).
  rewrite_plan(batch_view original, std::optional<std::int64_t> delete_horizon_ms);

  /// Errors: `invalid_argument` unless the offsets ascend within the original's range.
  [[nodiscard]] result<void> add(const record_head& kept);

  /// Without its length and checksum.
  [[nodiscard]] const batch_header& header() const { return header_; }
  [[nodiscard]] std::size_t records_bytes() const { return records_bytes_; }

 private:
  batch_header header_;
  offset last_offset_;
  /// A message set of magic 0 or 1 states only its last offset, so the new batch begins with the first kept record.
  bool is_legacy_;
  offset next_offset_{0};
  std::size_t records_bytes_ = 0;
};

/// Writes the batch of a `rewrite_plan` in pieces, with the original's codec. Its memory doesn't grow with the size of
/// the batch or its records. Not thread safe.
class batch_rewriter {
 public:
  /// Stores bytes at a position within the new batch. A large batch's header is stored again at the end.
  using sink = std::function<result<void>(std::size_t position, bytes_view)>;

  /// The plan has at least one record.
  batch_rewriter(const rewrite_plan& plan, codec_context& context, sink to);

  /// Call it for the same records as `rewrite_plan::add`, each while it is the current one of `from`.
  /// Errors: those of the scanner, the codec and the sink; `message_too_large` past 2 GiB.
  [[nodiscard]] result<void> append(const record_head& kept, record_scanner& from);
  /// Returns the header as it was stored. Errors: as `append`.
  [[nodiscard]] result<batch_header> finish();

 private:
  [[nodiscard]] result<void> add_bytes(bytes_view bytes);
  /// Compresses the pending input, and adds the output to the checksum.
  [[nodiscard]] result<void> compress_input();
  [[nodiscard]] result<void> store_output();

  batch_header header_;
  piece_compressor compressor_;
  sink to_;
  std::size_t input_bytes_left_;
  std::vector<std::byte> input_;
  std::vector<std::byte> output_;
  std::size_t stored_bytes_ = 0;
};

}  // namespace moldau::wire
