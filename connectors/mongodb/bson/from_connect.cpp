#include "mongodb/bson/from_connect.hpp"

#include "core/values/calendar.hpp"
#include "core/values/java_text.hpp"
#include "core/values/marked_times.hpp"
#include "core/values/unicode.hpp"
#include "moldau/connect/utf8.hpp"
#include "mongodb/bson/json.hpp"
#include "mongodb/bson/scalars.hpp"

namespace moldau::connectors::mongodb {
namespace {

/// The bucket of a name in a HashMap that has grown to `count` entries.
std::uint64_t java_bucket(std::string_view name, std::size_t count) {
  std::uint32_t hash = 0;
  while (!name.empty()) {
    const std::size_t length = std::max<std::size_t>(connect::utf8_length(name), 1);
    for (const char16_t unit : values::to_utf16(values::code_point(name.substr(0, length)))) hash = hash * 31 + unit;
    name.remove_prefix(length);
  }
  std::size_t buckets = 16;
  while (count > buckets / 4 * 3) buckets *= 2;
  return (hash ^ (hash >> 16U)) & (buckets - 1);
}

result<void> add_fields(bson_builder& to, const value& from, map_order order, int depth);

result<void> add_value(bson_builder& to, std::string_view name, const value& from, map_order order, int depth) {
  if (name.contains('\0') || !connect::is_utf8(name)) return bad_data("A field's name has a zero byte, or isn't UTF-8");
  switch (from.kind()) {
    case value_kind::boolean:
      to.add_flag(name, from.boolean());
      break;
    case value_kind::int8:
    case value_kind::int16:
    case value_kind::int32:
      to.add_int32(name, static_cast<std::int32_t>(from.integer()));
      break;
    case value_kind::int64:
      to.add_int64(name, from.integer());
      break;
    case value_kind::float32:
    case value_kind::float64:
      to.add_number(name, bson_type::float64, from.number());
      break;
    case value_kind::string:
      if (!connect::is_utf8(from.text())) return bad_data("The record has text that isn't UTF-8");
      if (const auto ms = values::count_marked_time(from, 3)) {
        to.add_number(name, bson_type::date, *ms);
      } else {
        to.add_text(name, from.text());
      }
      break;
    case value_kind::bytes:
      to.add(name, bson_value::of_binary(as_text(from.bytes()), 0).view());
      break;
    case value_kind::decimal: {
      MOLDAU_TRY_ASSIGN(const bson_value number, parse_decimal128(values::java_decimal(from)));
      to.add(name, number.view());
      break;
    }
    case value_kind::date:
      to.add_number(name, bson_type::date, from.integer() * values::ms_per_day);
      break;
    case value_kind::time:
    case value_kind::timestamp:
      to.add_number(name, bson_type::date, from.integer());
      break;
    case value_kind::array:
    case value_kind::map:
    case value_kind::structure:
      to.open(name, from.kind() == value_kind::array ? bson_type::array : bson_type::document);
      MOLDAU_TRY(add_fields(to, from, depth == 0 && name == "_id" ? map_order::java_hash : order, depth + 1));
      to.close();
      break;
    default:
      to.add(name, {.type = bson_type::null});
  }
  return {};
}

result<void> add_fields(bson_builder& to, const value& from, map_order order, int depth) {
  if (depth >= bson_depth_max) return bad_data("The record is nested too deeply");
  const std::span<const value> items = from.items();
  for (std::size_t i = 0; i < items.size(); ++i) {
    MOLDAU_TRY(add_value(to, from.type() ? from.type().field_name(i) : "", items[i], order, depth));
  }
  const std::size_t count = from.map_size();
  // The bucket above the index, so that the entries of one bucket keep their order.
  std::vector<std::uint64_t> places;
  for (std::size_t i = 0; order == map_order::java_hash && i < count; ++i) {
    places.push_back(java_bucket(from.map_key(i).text(), count) << 32U | i);
  }
  std::sort(places.begin(), places.end());
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t index = places.empty() ? i : static_cast<std::uint32_t>(places[i]);
    if (from.map_key(index).kind() != value_kind::string) return bad_data("A map has a key that isn't text");
    MOLDAU_TRY(add_value(to, from.map_key(index).text(), from.map_value(index), order, depth));
  }
  return {};
}

}  // namespace

result<std::string> to_document(const value& from, map_order order) {
  if (from.kind() == value_kind::string) return parse_json_document(from.text());
  if (from.kind() == value_kind::bytes) {
    if (!is_valid_bson(as_text(from.bytes()))) return bad_data("The bytes aren't a BSON document");
    return std::string(as_text(from.bytes()));
  }
  if (from.kind() != value_kind::map && from.kind() != value_kind::structure) {
    return bad_data("A document needs a structure, a map, JSON text or BSON bytes");
  }
  bson_builder out;
  MOLDAU_TRY(add_fields(out, from, order, 0));
  return out.finish();
}

}  // namespace moldau::connectors::mongodb
