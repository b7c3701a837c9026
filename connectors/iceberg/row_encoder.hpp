#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "evolution.hpp"
#include "scalar.hpp"

namespace moldau::connectors::iceberg {

/// Checks values against a table's columns, and packs each row into bytes for the buffer.
///
/// A row holds its columns in order. An optional one begins with a byte that is 0 for null, and a list or a map with
/// its size in four bytes. Equal rows have equal bytes.
class row_encoder {
 public:
  /// `root` must outlive this object. `watched_ids` are primitive columns outside of lists and maps.
  row_encoder(const field& root, const schema_rules& rules, std::span<const std::int32_t> watched_ids = {});

  /// Replaces `out`. Errors: `bad_data`.
  [[nodiscard]] result<void> encode(const schema& type, const value& row, std::string& out,
                                    bool is_from_envelope = false);
  /// The value of `watched_ids[index]` in `row`, the output of the last `encode`; nothing for null.
  [[nodiscard]] std::optional<scalar> watched(std::size_t index, const std::string& row) const;
  /// Empty unless the last row has a number whose unit is doubtful.
  [[nodiscard]] std::string_view warning() const { return warning_; }

 private:
  struct watched_column {
    std::int32_t id = 0;
    type_kind kind = type_kind::int32;
    std::optional<std::size_t> position = {};
  };

  result<void> encode_column(const field& column, const schema& type, const value& one, std::string& out);
  result<void> encode_converted(const field& column, const schema& type, const value& one, std::string& out);
  result<void> encode_structure(const field& column, const schema& type, const value& one, std::string& out);
  result<void> encode_collection(const field& column, const schema& type, const value& one, std::string& out);
  [[nodiscard]] result<void> check_unknown(const field& parent, std::string_view name, const schema& type,
                                           const value& one) const;

  const field& root_;
  schema_rules rules_;
  std::vector<watched_column> watched_;
  /// A stack with the members of the structures that are being encoded, in the order of their columns.
  std::vector<std::pair<const schema*, const value*>> slots_;
  std::string scratch_;
  std::string warning_;
  /// The row is from change data capture, whose schemas name every date and time.
  bool is_captured_ = false;
  /// The same without a schema, so nothing tells milliseconds from microseconds.
  bool lacks_units_ = false;
  bool has_time_column_ = false;
};

}  // namespace moldau::connectors::iceberg
