#include "sql/views/sort_key.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <initializer_list>
#include <limits>

namespace moldau::views {
namespace {

void append_big_endian(std::string& to, std::string_view little_endian, bool is_signed) {
  const std::size_t first = to.size();
  to.append(little_endian.rbegin(), little_endian.rend());
  if (is_signed) to[first] = static_cast<char>(to[first] ^ '\x80');
}

template <typename T>
void append_number_key(std::string& to, T number, bool is_signed) {
  append_big_endian(to, {reinterpret_cast<const char*>(&number), sizeof number}, is_signed);
}

/// As in DuckDB, NaN is the largest number.
void append_float_key(std::string& to, std::string_view content) {
  double number = content.size() == 4 ? sql::read_fixed_cell<float>(content) : sql::read_fixed_cell<double>(content);
  if (std::isnan(number)) number = std::numeric_limits<double>::quiet_NaN();
  const auto bits = std::bit_cast<std::uint64_t>(number == 0 ? 0.0 : number);
  constexpr std::uint64_t sign = std::uint64_t{1} << 63U;
  append_number_key(to, (bits & sign) != 0 ? ~bits : bits | sign, false);
}

void append_interval_key(std::string& to, std::string_view content) {
  const __int128_t days = __int128_t{sql::read_fixed_cell<std::int32_t>(content)} * 30 +
                          sql::read_fixed_cell<std::int32_t>(content.substr(4));
  append_number_key(to, days * 86'400'000'000 + sql::read_fixed_cell<std::int64_t>(content.substr(8)), true);
}

void append_text_key(std::string& to, std::string_view content) {
  for (const char letter : content) {
    to.push_back(letter);
    if (letter == '\0') to.push_back('\1');
  }
  to.append(2, '\0');
}

}  // namespace

std::optional<sort_type> find_sort_type(std::string_view type) {
  const auto is_any = [&](std::initializer_list<std::string_view> names) {
    return std::ranges::find(names, type) != names.end();
  };
  if (type.ends_with(']')) return std::nullopt;
  if (type.starts_with("DECIMAL(") || type.starts_with("TIMESTAMP") ||
      is_any({"BOOLEAN", "TINYINT", "SMALLINT", "INTEGER", "BIGINT", "HUGEINT", "DATE", "TIME", "TIME_NS", "UUID"}))
    return sort_type::signed_integer;
  if (is_any({"UTINYINT", "USMALLINT", "UINTEGER", "UBIGINT", "UHUGEINT"})) return sort_type::unsigned_integer;
  if (is_any({"FLOAT", "DOUBLE"})) return sort_type::floating;
  if (is_any({"VARCHAR", "BLOB"})) return sort_type::text;
  if (type == "INTERVAL") return sort_type::interval;
  return std::nullopt;
}

void append_sort_key(std::string& to, sort_type type, sql::cell_content value, const sort_column& order) {
  to.push_back(value ? '\1' : order.has_nulls_first ? '\0' : '\2');
  if (!value) return;
  const std::size_t first = to.size();
  switch (type) {
    case sort_type::signed_integer:
    case sort_type::unsigned_integer:
      append_big_endian(to, *value, type == sort_type::signed_integer);
      break;
    case sort_type::floating:
      append_float_key(to, *value);
      break;
    case sort_type::text:
      append_text_key(to, *value);
      break;
    case sort_type::interval:
      append_interval_key(to, *value);
      break;
  }
  if (!order.is_descending) return;
  for (std::size_t i = first; i < to.size(); ++i) to[i] = static_cast<char>(~to[i]);
}

std::string read_signed_key(std::string_view key, const sort_column& order) {
  std::string out(key.rbegin(), key.rend() - 1);
  for (char& byte : out) byte = static_cast<char>(order.is_descending ? ~byte : byte);
  out.back() = static_cast<char>(out.back() ^ '\x80');
  return out;
}

void append_sorted_payload(std::string& key, std::string_view payload) {
  const auto key_bytes = static_cast<std::uint32_t>(key.size());
  key.append(payload).append(reinterpret_cast<const char*>(&key_bytes), sizeof key_bytes);
}

std::string_view sorted_payload(std::string_view entry) {
  return entry.substr(0, entry.size() - sizeof(std::uint32_t)).substr(sort_key_of(entry).size());
}

std::string_view sort_key_of(std::string_view entry) {
  return entry.substr(0, sql::read_fixed_cell<std::uint32_t>(entry.substr(entry.size() - sizeof(std::uint32_t))));
}

}  // namespace moldau::views
