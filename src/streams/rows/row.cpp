#include "moldau/streams/row.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>

#include "core/values/field_path.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"
#include "moldau/streams/processor.hpp"
#include "streams/rows/row_decoder.hpp"

namespace moldau::streams {
namespace {

[[noreturn]] void refuse_column(std::string_view column, std::string_view why) {
  throw record_refused(fmt::format("the column '{}' {}", column, why));
}

[[noreturn]] void refuse_text(std::string_view column, std::string_view text, std::string_view wanted) {
  refuse_column(column, fmt::format("has '{:.80}', which isn't {}", text, wanted));
}

}  // namespace

struct row::content {
  connect::value columns;

  static row make_row(connect::value columns) {
    row out;
    out.content_ = std::make_shared<const content>(content{std::move(columns)});
    return out;
  }

  static const connect::value& columns_of(const row& from) {
    static const connect::value none = connect::value::map({});
    return from.content_ ? from.content_->columns : none;
  }

  static const connect::value& require(const row& from, std::string_view column) {
    const connect::value& all = columns_of(from);
    if (const connect::value* const found = values::find_field(all, column)) {
      if (found->is_null()) refuse_column(column, "is null: check it with has() first");
      return *found;
    }
    std::vector<std::string_view> names(all.map_size());
    for (std::size_t i = 0; i < names.size(); ++i) names[i] = all.map_key(i).text();
    refuse_column(column, fmt::format("is missing; the row has [{}]", fmt::join(names, ", ")));
  }

  static row replace(const row& from, std::string_view column, const connect::value& value) {
    if (!connect::is_utf8(column) || !connect::is_utf8(value.text())) refuse_column(column, "takes only UTF-8");
    const connect::value& all = columns_of(from);
    std::vector<connect::value::entry> entries;
    entries.reserve(all.map_size() + 1);
    for (std::size_t i = 0; i < all.map_size(); ++i) {
      entries.emplace_back(all.map_key(i), all.map_key(i).text() == column ? value : all.map_value(i));
    }
    if (all.find(column) == nullptr) entries.emplace_back(column, value);
    return make_row(connect::value::map(entries));
  }
};

result<row> row::parse(std::string_view json) {
  MOLDAU_TRY_ASSIGN(connect::value parsed, values::parse_json(json, values::json_fractions::decimal));
  if (parsed.kind() != connect::value_kind::map) return connect::bad_data("a row must be a JSON object");
  return content::make_row(std::move(parsed));
}

std::string row::json() const {
  return values::to_json(content::columns_of(*this));
}

bool row::has(std::string_view column) const {
  const connect::value* const found = values::find_field(content::columns_of(*this), column);
  return found != nullptr && !found->is_null();
}

std::string row::text(std::string_view column) const {
  return column_text(content::require(*this, column));
}

std::int64_t row::decimal(std::string_view column, std::int32_t scale) const {
  const connect::value& found = content::require(*this, column);
  if (scale == 0 && found.kind() == connect::value_kind::int64) return found.integer();
  const std::string digits = column_text(found);
  const auto exact = connect::parse_decimal(digits, scale);
  if (!exact) refuse_column(column, "can't be read: " + exact.error().message);
  const bytes_view units = exact->bytes();
  if (units.size() > sizeof(std::int64_t)) refuse_text(column, digits, "in the range of 64 bits");
  std::uint64_t bits = units.front() >= std::byte{0x80} ? ~std::uint64_t{0} : 0;
  for (const std::byte each : units) bits = (bits << 8U) | std::to_integer<std::uint64_t>(each);
  return static_cast<std::int64_t>(bits);
}

double row::number(std::string_view column) const {
  const std::string digits = text(column);
  double out = 0;
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), out);
  if (read.ec != std::errc() || read.ptr != digits.data() + digits.size()) refuse_text(column, digits, "a double");
  return out;
}

bool row::boolean(std::string_view column) const {
  const std::string word = text(column);
  if (word == "true" || word == "True" || word == "TRUE" || word == "1") return true;
  if (word == "false" || word == "False" || word == "FALSE" || word == "0") return false;
  refuse_text(column, word, "true or false");
}

std::int64_t row::timestamp_ms(std::string_view column) const {
  using values::logical_kind;
  std::string iso = text(column);
  std::ranges::replace(iso, ' ', 'T');
  for (const logical_kind kind : {logical_kind::instant, logical_kind::local_timestamp, logical_kind::date}) {
    auto time = values::read_time({.kind = kind, .fraction_digits = 9}, iso);
    if (!time) continue;
    time->nanoseconds -= time->nanoseconds % 1'000'000;
    if (const auto ms = time->count(3)) return *ms;
  }
  refuse_text(column, text(column), "a date or a timestamp in ISO 8601");
}

std::string row::key(std::initializer_list<std::string_view> columns) const {
  if (columns.size() == 1) return text(*columns.begin());
  std::vector<connect::value> texts;
  texts.reserve(columns.size());
  for (const std::string_view column : columns) texts.emplace_back(text(column));
  return values::to_json(connect::value::array(texts));
}

row row::with_text(std::string_view column, std::string_view text) const {
  return content::replace(*this, column, text);
}

row row::with_decimal(std::string_view column, std::int64_t units, std::int32_t scale) const {
  if (scale == 0) return content::replace(*this, column, units);
  std::vector<std::byte> bytes;
  serde<std::int64_t>().write(units, bytes);
  return content::replace(*this, column, connect::value::decimal(bytes, scale));
}

row row::with_number(std::string_view column, double number) const {
  if (!std::isfinite(number)) refuse_column(column, fmt::format("can't hold {}, which JSON lacks", number));
  return content::replace(*this, column, number);
}

row row::with_json(std::string_view column, std::string_view json) const {
  const auto parsed = values::parse_json(json, values::json_fractions::decimal);
  if (!parsed) refuse_column(column, "can't be set: " + parsed.error().message);
  return content::replace(*this, column, *parsed);
}

}  // namespace moldau::streams
