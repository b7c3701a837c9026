#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

#include "core/wire/compression.hpp"
#include "core/wire/record_batch.hpp"
#include "core/wire/record_reader.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::wire {

/// A record up to the length of its value. Its tail is the rest: the value's bytes and the encoded headers.
struct record_head {
  moldau::offset offset{0};
  std::int64_t timestamp_ms = no_timestamp;
  /// Valid until the scanner's next call.
  std::optional<bytes_view> key;
  /// Negative for a null value.
  std::int32_t value_bytes = -1;
  std::size_t tail_bytes = 0;

  [[nodiscard]] bool has_value() const { return value_bytes >= 0; }
};

/// Reads a batch's records like `record_reader`, but never holds a whole value or header, so its memory doesn't grow
/// with their size. Batches of magic 0 and 1 are still decompressed whole. Not thread safe.
class record_scanner {
 public:
  using sink = std::function<result<void>(bytes_view)>;

  /// Arguments and errors are those of `record_reader::open`.
  [[nodiscard]] static result<record_scanner> open(batch_view batch, codec_context& context, record_limits limits = {});

  /// Checks the previous record's tail, and reads the next head. False at the end. Errors: as `record_reader::next`;
  /// don't call it again after one.
  [[nodiscard]] result<bool> next(record_head& out);
  /// Passes the current record's tail to `to`, in pieces. At most once for each record.
  [[nodiscard]] result<void> copy_tail(const sink& to);

 private:
  record_scanner() = default;

  [[nodiscard]] result<bool> next_legacy(record_head& out);
  [[nodiscard]] result<void> read_head(record_head& out);
  /// In these, a null `to` discards the bytes.
  [[nodiscard]] result<void> pass_tail(const sink* to);
  [[nodiscard]] result<void> pass_bytes(std::size_t count, const sink* to);
  template <typename Number>
  [[nodiscard]] result<Number> pass_varint(const sink* to);
  /// Decompresses until `rest_` has `count` bytes, or the data ends.
  [[nodiscard]] result<void> fill(std::size_t count);

  batch_header header_;
  record_limits limits_;
  /// Empty for an uncompressed batch, and once the data has ended.
  std::optional<decompressor> source_;
  shared_bytes window_;
  std::size_t decompressed_bytes_ = 0;
  /// The unread bytes of the window, or of an uncompressed batch.
  bytes_view rest_;
  std::int32_t records_left_ = 0;
  std::size_t record_bytes_left_ = 0;
  /// Set from a record's head until its tail is read.
  std::optional<std::size_t> unread_value_bytes_;

  std::optional<record_reader> legacy_;
  bytes_view legacy_value_;
};

}  // namespace moldau::wire
