#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/values/logical_types.hpp"
#include "sql/query/column.hpp"
#include "sql/records/cell.hpp"

namespace moldau::sql {

/// Finds the column of a field in constant time. The columns must outlive it.
class field_index {
 public:
  explicit field_index(std::span<const column> columns);

  /// `likely` is the position to try first.
  [[nodiscard]] std::optional<std::size_t> find(std::string_view field, std::size_t likely) const;
  /// The name of a field of a structure or a map that isn't null and has no column, if there is one.
  [[nodiscard]] std::optional<std::string> find_unknown(const connect::value& row) const;

 private:
  std::span<const column> columns_;
  std::unordered_map<std::string_view, std::size_t> positions_;
};

/// One column of a batch of rows. It takes a value only if its type holds that value exactly.
///
/// After an `append` has returned false, the caller must `truncate` the buffer to its earlier size.
class column_buffer {
 public:
  /// `type` must outlive the buffer.
  explicit column_buffer(const column& type);

  [[nodiscard]] bool append(const records::cell& from);
  /// `schema` may be none.
  [[nodiscard]] bool append(const connect::schema& schema, const connect::value& from);
  /// For text and for bytes. Text must be UTF-8.
  [[nodiscard]] bool append_bytes(std::string_view from);
  /// Only for integers, and for instants in microseconds.
  void append_integer(std::int64_t number) { push_fixed(number); }
  void append_null();
  void truncate(std::size_t rows);
  /// Whether a field that a structure lacks gets its column's default, as it does at first. Otherwise it is null.
  void use_defaults(bool is_used);

  [[nodiscard]] const column& type() const { return *type_; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::span<const std::size_t> null_rows() const { return null_rows_; }
  /// Values of a fixed size in DuckDB's layout, or all strings one after the other.
  [[nodiscard]] std::string_view content() const { return content_; }
  /// For strings, lists and maps: the start of each row in `content` or in the children, and then the last row's end.
  [[nodiscard]] std::span<const std::size_t> starts() const { return starts_; }
  [[nodiscard]] std::span<const column_buffer> children() const { return children_; }

 private:
  template <typename T>
  bool push_fixed(const T& value) {
    content_.append(reinterpret_cast<const char*>(&value), sizeof value);
    ++size_;
    return true;
  }
  bool push_end(std::size_t end);
  bool push_string(std::string_view text) { return push_end(content_.append(text).size()); }
  bool append_number(std::string_view text);
  bool append_number(const connect::value& from);
  bool append_time(const connect::schema& schema, const connect::value& from);
  bool push_time(const values::exact_time& time);
  /// Nothing if the value needs no conversion.
  std::optional<bool> convert(const connect::schema& schema, const connect::value& from);
  bool convert_time(const connect::schema& schema, const connect::value& from);
  bool append_json(const connect::schema& schema, const connect::value& from);
  bool append_items(const connect::schema& schema, const connect::value& from);
  bool append_entries(const connect::schema& schema, const connect::value& from);
  bool append_fields(const connect::value& from);

  const column* type_;
  std::size_t size_ = 0;
  std::vector<std::size_t> null_rows_;
  std::string content_;
  std::vector<std::size_t> starts_ = {0};
  std::vector<column_buffer> children_;
  field_index fields_;
  bool uses_defaults_ = true;
};

}  // namespace moldau::sql
