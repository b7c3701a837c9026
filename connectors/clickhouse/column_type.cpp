#include "column_type.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "moldau/connect/config.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::detail::trim;

/// Removes a name in quotes or backquotes from the front of `text`, and returns it without escapes.
std::string take_quoted(std::string_view& text) {
  std::string out;
  std::size_t at = 1;
  for (; at < text.size() && text[at] != text[0]; ++at) {
    if (text[at] != '\\' || at + 1 == text.size()) {
      out.push_back(text[at]);
      continue;
    }
    const std::size_t escape = std::string_view("bfnrt0").find(text[++at]);
    out.push_back(escape == std::string_view::npos ? text[at] : "\b\f\n\r\t"[escape]);
  }
  text.remove_prefix(std::min(at + 1, text.size()));
  return out;
}

/// Splits at the commas outside of parentheses and quotes.
std::vector<std::string_view> split_arguments(std::string_view text) {
  std::vector<std::string_view> out;
  const char* start = text.data();
  for (int depth = 0; !text.empty();) {
    if (text[0] == '\'' || text[0] == '`') {
      take_quoted(text);
      continue;
    }
    depth += text[0] == '(' ? 1 : (text[0] == ')' ? -1 : 0);
    if (text[0] == ',' && depth == 0) out.push_back(trim({std::exchange(start, text.data() + 1), text.data()}));
    text.remove_prefix(1);
  }
  if (start != text.data()) out.push_back(trim({start, text.data()}));
  return out;
}

int number_in(std::string_view text) {
  return connect::detail::parse<int>(text).value_or(0);
}

struct plain_type {
  std::string_view name;
  type_kind kind;
  std::size_t size;
};
constexpr plain_type plain_types[] = {
    {"Float32", type_kind::floating, 4}, {"Float64", type_kind::floating, 8}, {"Bool", type_kind::boolean, 1},
    {"String", type_kind::string, 0},    {"UUID", type_kind::uuid, 16},       {"IPv4", type_kind::ip_address, 4},
    {"IPv6", type_kind::ip_address, 16}, {"Date", type_kind::date, 2},        {"Date32", type_kind::date, 4},
    {"Time", type_kind::time, 4},        {"JSON", type_kind::json, 0}};
constexpr std::pair<std::string_view, std::string_view> geo_types[] = {
    {"Point", "Tuple(Float64, Float64)"}, {"Ring", "Array(Point)"},           {"LineString", "Array(Point)"},
    {"Polygon", "Array(Ring)"},           {"MultiLineString", "Array(Ring)"}, {"MultiPolygon", "Array(Polygon)"}};

column_type parse_tuple(const std::vector<std::string_view>& elements, const values::time_zone& zone) {
  column_type out{.kind = type_kind::tuple, .name = "Tuple"};
  for (std::string_view element : elements) {
    if (element.starts_with('`')) {
      out.labels.push_back(take_quoted(element));
    } else if (const std::size_t blank = element.find(' '); blank < element.find('(')) {
      out.labels.emplace_back(element.substr(0, blank));
      element.remove_prefix(blank);
    }
    out.children.push_back(parse_type(element, zone));
  }
  return out;
}

column_type parse_enum(std::size_t size, const std::vector<std::string_view>& entries) {
  column_type out{.kind = type_kind::enumeration, .size = size};
  for (std::string_view entry : entries) {
    out.labels.push_back(take_quoted(entry));
    out.numbers.push_back(number_in(entry.substr(entry.find('=') + 1)));
  }
  return out;
}

column_type parse_date_time(bool is_64, std::vector<std::string_view> arguments, const values::time_zone& zone) {
  column_type out{.kind = type_kind::date_time, .size = is_64 ? 8U : 4U, .zone = zone};
  if (is_64) out.scale = arguments.empty() ? 3 : number_in(arguments[0]);
  if (!arguments.empty() && arguments.back().starts_with('\'')) {
    const auto own = values::time_zone::find(take_quoted(arguments.back()));
    if (!own) return {};
    out.zone = *own;
  }
  return out.scale >= 0 && out.scale <= 9 ? out : column_type();
}

column_type parse_unnamed(std::string_view head, const std::vector<std::string_view>& arguments,
                          const values::time_zone& zone) {
  for (const plain_type& one : plain_types) {
    if (head == one.name) return {.kind = one.kind, .size = one.size};
  }
  for (const auto& [name, meaning] : geo_types) {
    if (head == name) return parse_type(meaning, zone);
  }
  for (const std::size_t size : {1U, 2U, 4U, 8U, 16U, 32U}) {
    const std::string name = "UInt" + std::to_string(size * 8);
    if (head == name || head == name.substr(1)) {
      return {.kind = type_kind::integer, .size = size, .is_signed = head != name};
    }
  }
  if (head == "DateTime" || head == "DateTime64") return parse_date_time(head != "DateTime", arguments, zone);
  if (arguments.empty()) return {};
  const int first = number_in(arguments[0]);
  if (head == "LowCardinality" || head == "SimpleAggregateFunction") return parse_type(arguments.back(), zone);
  if (head == "FixedString") return {.kind = type_kind::fixed_string, .size = static_cast<std::size_t>(first)};
  if (head == "Time64" && first >= 0 && first <= 9) return {.kind = type_kind::time, .size = 8, .scale = first};
  if (head == "Enum8" || head == "Enum16") return parse_enum(head == "Enum8" ? 1 : 2, arguments);
  if (head == "Decimal" && arguments.size() == 2) {
    const std::size_t size = std::size_t{4} << (int{first > 9} + int{first > 18} + int{first > 38});
    return {.kind = type_kind::decimal, .size = size, .precision = first, .scale = number_in(arguments[1])};
  }
  if (head == "Tuple") return parse_tuple(arguments, zone);
  if (head == "Nested") return {.kind = type_kind::array, .children = {parse_tuple(arguments, zone)}};
  column_type out;
  if (head == "Nullable") out.kind = type_kind::nullable;
  if (head == "Array") out.kind = type_kind::array;
  if (head == "Map" && arguments.size() == 2) out.kind = type_kind::map;
  if (head == "Variant") out.kind = type_kind::variant;
  if (out.kind == type_kind::unsupported) return out;
  for (const std::string_view one : arguments) out.children.push_back(parse_type(one, zone));
  return out;
}

}  // namespace

bool column_type::contains(type_kind wanted) const {
  return kind == wanted || std::ranges::any_of(children, [&](const column_type& one) { return one.contains(wanted); });
}

column_type parse_type(std::string_view text, const values::time_zone& server_zone) {
  text = trim(text);
  const std::size_t open = text.find('(');
  std::vector<std::string_view> arguments;
  if (open != std::string_view::npos) arguments = split_arguments(text.substr(open + 1, text.size() - open - 2));
  column_type out = parse_unnamed(text.substr(0, open), arguments, server_zone);
  out.name = text;
  return out;
}

}  // namespace moldau::connectors::clickhouse
