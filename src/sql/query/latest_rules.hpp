#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "sql/records/reader.hpp"

/// The rules of `latest`, for ad-hoc queries and for views.
namespace moldau::sql {

struct topic_layout;

struct record_place {
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  std::int64_t timestamp_ms = 0;

  /// A key is in several partitions after partitions were added. Only timestamps order their records.
  [[nodiscard]] bool is_before(const record_place& other) const {
    return partition == other.partition ? offset < other.offset : timestamp_ms < other.timestamp_ms;
  }
  /// For a key's last records in the order of their partitions. Of equal timestamps, the last one wins.
  [[nodiscard]] bool replaces(const record_place& earlier) const { return !is_before(earlier); }
  [[nodiscard]] bool is_removed_by(const std::optional<record_place>& truncation) const {
    return truncation && is_before(*truncation);
  }
  [[nodiscard]] bool is_later_truncation(const std::optional<record_place>& known) const {
    return !known || known->is_before(*this);
  }
};

/// Whether the key stands for null. A compacted topic refuses a record without a key, so a `TRUNCATE` has such a one.
[[nodiscard]] bool is_null_key(const record_view& record);

/// Finds the row to which a record belongs.
class row_key_reader {
 public:
  explicit row_key_reader(const topic_layout& layout);

  /// Equal keys get equal bytes, which are valid until the next call, and as long as the record. Nothing for the
  /// change event of a `TRUNCATE`. Errors: `invalid_record` for any other record without a key, and the reader's.
  [[nodiscard]] result<std::optional<std::string_view>> read(const record_view& record);

 private:
  bool decodes_keys_;
  records::reader keys_;
  records::reader values_;
  std::string decoded_;
};

/// The warning for a `TRUNCATE` in a topic with several partitions.
[[nodiscard]] std::string describe_unordered_truncation(std::string_view topic);

}  // namespace moldau::sql
