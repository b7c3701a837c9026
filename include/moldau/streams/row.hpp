#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/export.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/serde.hpp"

namespace moldau::streams {

/// A row with named columns, which is stored and written as a plain JSON object. It is immutable and cheap to copy,
/// and any thread may use it.
///
///     const std::int64_t cents = order.integer("count") * product.decimal("price", 2);
///     const ms::row sale = order.with_text("product", product.text("name")).with_decimal("total", cents, 2);
///
/// The getters take a column's name, or a path such as `address.city`. They also read numbers from text, as a CSV file
/// has them. They throw `record_refused` if the column is missing or null, or if its value doesn't fit the type.
class row {
 public:
  /// A row without columns.
  row() = default;
  /// Errors: `errc::invalid_record` unless the text is a JSON object.
  [[nodiscard]] MOLDAU_API static result<row> parse(std::string_view json);
  [[nodiscard]] MOLDAU_API std::string json() const;

  /// Whether the column exists and isn't null.
  [[nodiscard]] MOLDAU_API bool has(std::string_view column) const;
  /// Any column as text. Numbers keep all their digits, dates and times are in ISO 8601, and bytes in base64.
  [[nodiscard]] MOLDAU_API std::string text(std::string_view column) const;
  [[nodiscard]] std::int64_t integer(std::string_view column) const { return decimal(column, 0); }
  /// An exact number, in units with `scale` digits after the point: 12.5 with scale 2 is 1250. It never rounds.
  [[nodiscard]] MOLDAU_API std::int64_t decimal(std::string_view column, std::int32_t scale) const;
  /// The nearest double.
  [[nodiscard]] MOLDAU_API double number(std::string_view column) const;
  [[nodiscard]] MOLDAU_API bool boolean(std::string_view column) const;
  /// A date or a timestamp in ISO 8601, as whole milliseconds since 1970. A time without a zone counts as UTC.
  [[nodiscard]] MOLDAU_API std::int64_t timestamp_ms(std::string_view column) const;
  /// The key of the row that these columns refer to, in a table whose key has as many columns.
  [[nodiscard]] MOLDAU_API std::string key(std::initializer_list<std::string_view> columns) const;

  /// Each of these returns a copy in which the column is added or replaced. They throw `record_refused` for a value
  /// that JSON can't hold, such as text that isn't UTF-8.
  [[nodiscard]] MOLDAU_API row with_text(std::string_view column, std::string_view text) const;
  [[nodiscard]] row with_integer(std::string_view column, std::int64_t number) const {
    return with_decimal(column, number, 0);
  }
  [[nodiscard]] MOLDAU_API row with_decimal(std::string_view column, std::int64_t units, std::int32_t scale) const;
  [[nodiscard]] MOLDAU_API row with_number(std::string_view column, double number) const;
  /// Takes any JSON value, such as `true`, `null` or another row's `json()`.
  [[nodiscard]] MOLDAU_API row with_json(std::string_view column, std::string_view json) const;

 private:
  struct content;
  /// Null without columns.
  std::shared_ptr<const content> content_;
};

}  // namespace moldau::streams

/// A row as plain JSON, which every sink connector reads.
template <>
struct moldau::serde<moldau::streams::row> {
  using value_type = streams::row;
  void write(const streams::row& from, std::vector<std::byte>& out) const {
    serde<std::string>().write(from.json(), out);
  }
  [[nodiscard]] result<streams::row> read(bytes_view from) const { return streams::row::parse(as_text(from)); }
};
