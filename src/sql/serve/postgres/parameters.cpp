#include "sql/serve/postgres/parameters.hpp"

#include <fmt/format.h>

#include <iterator>
#include <vector>

#include "sql/serve/postgres/messages.hpp"
#include "sql/serve/postgres/types.hpp"
#include "sql/serve/query/literals.hpp"
#include "sql/serve/query/tokens.hpp"

namespace moldau::serve::postgres {
namespace {

std::unexpected<error> malformed(const type_entry& type) {
  return fail(errc::invalid_argument, fmt::format("a parameter is no valid value of the type {}", type.name));
}

template <typename Number>
std::string_view as_cell(const Number& number) {
  return {reinterpret_cast<const char*>(&number), sizeof number};
}

/// Returns false unless it is a finite number of a sensible size.
bool append_numeric_text(std::string& to, body_reader& in) {
  constexpr int groups_max = 20;
  const auto count = in.take<std::int16_t>();
  const auto weight = in.take<std::int16_t>();
  const auto sign = in.take<std::uint16_t>();
  const auto scale = in.take<std::uint16_t>();
  if (count < 0 || count > groups_max || std::abs(weight) > groups_max || (sign & ~0x4000U) != 0 ||
      scale > 4 * groups_max)
    return false;
  std::string whole;
  std::string fraction(static_cast<std::size_t>(std::max(-weight - 1, 0)) * 4, '0');
  for (int i = 0; i < std::max<int>(count, weight + 1); ++i) {
    const unsigned group = i < count ? in.take<std::uint16_t>() : 0;
    if (group > 9999) return false;
    fmt::format_to(std::back_inserter(i <= weight ? whole : fraction), "{:04}", group);
  }
  whole.erase(0, whole.find_first_not_of('0'));
  fraction.resize(scale, '0');
  to.append(sign != 0 ? "-" : "").append(whole.empty() ? "0" : whole).append(scale > 0 ? "." : "").append(fraction);
  return true;
}

bool append_time_text(std::string& to, result_kind kind, body_reader& in) {
  const result_field type{.kind = kind};
  if (kind == result_kind::interval) {
    interval_cell parts{.microseconds = in.take<std::int64_t>()};
    parts.days = in.take<std::int32_t>();
    parts.months = in.take<std::int32_t>();
    fmt::format_to(std::back_inserter(to), "{} months {} days {} microseconds", parts.months, parts.days,
                   parts.microseconds);
    return true;
  }
  const bool is_date = kind == result_kind::date;
  std::int64_t count = is_date ? in.take<std::int32_t>() : in.take<std::int64_t>();
  const std::int64_t largest = is_date ? INT32_MAX : INT64_MAX;
  const std::int64_t shift = is_date ? epoch_days : kind == result_kind::time ? 0 : epoch_days * day_us;
  if (kind == result_kind::time && (count < 0 || count > day_us)) return false;
  if (count < largest && count >= largest - shift) return false;
  if (count < largest && count >= -largest) count += shift;
  append_text(to, type, is_date ? as_cell(static_cast<std::int32_t>(count)) : as_cell(count), nullptr);
  return true;
}

result<void> append_scalar_text(std::string& to, const type_entry& type, std::string_view binary) {
  body_reader in(binary);
  bool is_valid = true;
  if (type.kind == result_kind::text || type.kind == result_kind::json || type.kind == result_kind::bytes) {
    if (type.name == "jsonb") is_valid = in.take<std::int8_t>() == 1;
    append_text(to, {.kind = type.kind}, in.take_bytes(binary.size() - (type.name == "jsonb" && is_valid ? 1 : 0)),
                nullptr);
  } else if (type.kind == result_kind::decimal) {
    is_valid = append_numeric_text(to, in);
  } else if (type.kind >= result_kind::date) {
    is_valid = append_time_text(to, type.kind, in);
  } else if (type.name == "oid") {
    append_integer(to, in.take<std::uint32_t>());
  } else if (const std::string_view bytes = in.take_bytes(static_cast<std::size_t>(type.size_bytes));
             in.is_complete()) {
    std::string cell(bytes.rbegin(), bytes.rend());
    if (type.kind == result_kind::uuid) cell.back() ^= '\x80';
    append_text(to, {.kind = type.kind}, cell, nullptr);
  }
  return is_valid && in.is_complete() ? result<void>() : malformed(type);
}

result<void> append_array_text(std::string& to, const type_entry& item, std::string_view binary) {
  body_reader in(binary);
  const auto dimensions = in.take<std::uint32_t>();
  in.take_bytes(8);
  if (dimensions > 1) return fail(errc::invalid_argument, "an array as a parameter may have only one dimension");
  const auto count = dimensions == 0 ? 0 : in.take<std::uint32_t>();
  in.take_bytes(std::size_t{dimensions} * 4);
  to += '{';
  for (std::uint32_t i = 0; i < count && !in.has_failed(); ++i) {
    const auto value = in.take_value();
    std::string text;
    if (value) MOLDAU_TRY(append_scalar_text(text, item, *value));
    if (i > 0) to += ',';
    if (value) append_array_item(to, text);
    if (!value) to += "NULL";
  }
  to += '}';
  return in.is_complete() ? result<void>() : malformed(item);
}

/// From `{1,NULL,"a b"}`.
result<std::string> to_array_literal(const type_entry& item, std::string_view text) {
  if (text.size() < 2 || text.front() != '{' || text.back() != '}') return malformed(item);
  std::vector<std::string> literals;
  for (std::size_t at = text.find_first_not_of(' ', 1); text[at] != '}' || !literals.empty();) {
    const bool is_quoted = text[at] == '"';
    std::string value;
    for (at += is_quoted ? 1 : 0; at + 1 < text.size() && (is_quoted ? text[at] != '"' : text[at] != ','); ++at) {
      if (!is_quoted && (text[at] == '{' || text[at] == '}' || text[at] == '"')) return malformed(item);
      if (text[at] == '\\') ++at;
      value += text[at];
    }
    if (is_quoted && (at + 1 >= text.size() || text[at++] != '"')) return malformed(item);
    if (!is_quoted) value.resize(value.find_last_not_of(' ') + 1);
    at = text.find_first_not_of(' ', at);
    if (at >= text.size() || (!is_quoted && value.empty())) return malformed(item);
    const bool is_null = !is_quoted && equals_folded(value, "null");
    MOLDAU_TRY_ASSIGN(literals.emplace_back(), is_null ? "NULL" : make_literal(item.kind, value));
    if (at + 1 == text.size()) break;
    if (text[at] != ',') return malformed(item);
    at = text.find_first_not_of(' ', at + 1);
  }
  const std::string list = make_list_literal(literals);
  // The cast would round decimals, which have their type already.
  return item.kind == result_kind::decimal ? list
                                           : fmt::format("CAST({} AS {}[])", list, type_name({.kind = item.kind}));
}

}  // namespace

result<void> append_parameter_text(std::string& to, std::uint32_t type, std::string_view binary) {
  const type_entry* const known = find_type(type);
  if (known == nullptr)
    return fail(errc::invalid_argument, fmt::format("send parameters of the type {} as text", type));
  return known->oid == type ? append_scalar_text(to, *known, binary) : append_array_text(to, *known, binary);
}

result<std::string> to_literal(std::uint32_t type, std::optional<std::string_view> text) {
  const type_entry* const known = find_type(type);
  if (known == nullptr) return text ? make_text_literal(*text) : "(NULL)";
  if (text) return known->oid == type ? make_literal(known->kind, *text) : to_array_literal(*known, *text);
  const result_field scalar{.kind = known->kind};
  return make_null_literal(known->oid == type ? scalar : result_field{.kind = result_kind::list, .children = {scalar}});
}

}  // namespace moldau::serve::postgres
