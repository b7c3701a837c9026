#include "connect/data/document_types.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "core/values/base64.hpp"
#include "core/values/inferred_types.hpp"
#include "core/values/marked_times.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connect {
namespace {

/// Reads the member `$binary` of Extended JSON, in its old or its new form. A UUID becomes its usual text.
std::optional<value> read_extended_binary(const value& extended) {
  const value& member = extended["$binary"];
  const bool is_old = member.kind() == value_kind::string;
  const value& encoded = is_old ? member : member["base64"];
  const auto bytes = encoded.kind() == value_kind::string ? values::from_base64(encoded.text()) : std::nullopt;
  if (!bytes) return std::nullopt;
  if ((is_old ? extended["$type"] : member["subType"]).text() != "04" || bytes->size() != 16) {
    return value::bytes(as_bytes(*bytes));
  }
  std::string text;
  for (std::size_t i = 0; i < bytes->size(); ++i) {
    text += fmt::format("{}{:02x}", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "",
                        static_cast<unsigned char>((*bytes)[i]));
  }
  return value(text);
}

}  // namespace

value restore_document_types(const value& extended, const value& plain) {
  if (extended.find("$binary") != nullptr) return read_extended_binary(extended).value_or(plain);
  if (plain.kind() == value_kind::array && plain.items().size() == extended.items().size()) {
    std::vector<value> items(plain.items().size());
    for (std::size_t i = 0; i < items.size(); ++i) {
      items[i] = restore_document_types(extended.items()[i], plain.items()[i]);
    }
    return value::array(items);
  }
  if (plain.kind() == value_kind::map && plain.map_size() == extended.map_size()) {
    std::vector<value::entry> entries(plain.map_size());
    for (std::size_t i = 0; i < entries.size(); ++i) {
      entries[i] = {plain.map_key(i), restore_document_types(extended.map_value(i), plain.map_value(i))};
    }
    return value::map(entries);
  }
  if (extended.find("$date") != nullptr) return values::mark_time(values::logical_kind::instant, plain);
  const value* const digits = extended.find("$numberDecimal");
  if (digits != nullptr) return values::declare_number(parse_decimal(digits->text()).value_or(plain));
  return extended.find("$numberLong") != nullptr ? values::declare_number(plain) : plain;
}

value to_typed_document(const schema& inferred, const value& one) {
  if (one.is_null()) return one;
  if (const values::logical_kind kind = values::logical_type_of(inferred).kind; kind != values::logical_kind::none) {
    return values::declare_number(values::mark_time(kind, values::to_readable(inferred, one)));
  }
  if (one.kind() == value_kind::array) {
    std::vector<value> items;
    for (const value& item : one.items()) items.push_back(to_typed_document(inferred.items(), item));
    return value::array(items);
  }
  if (one.kind() != value_kind::structure) {
    return one.kind() == value_kind::int32 ? value(one.integer()) : values::declare_number(one);
  }
  std::vector<value::entry> entries;
  for (std::size_t i = 0; i < inferred.field_count(); ++i) {
    entries.emplace_back(inferred.field_name(i), to_typed_document(inferred.field_type(i), one.items()[i]));
  }
  return value::map(entries);
}

}  // namespace moldau::connect
