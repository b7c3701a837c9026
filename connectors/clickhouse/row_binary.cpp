#include "row_binary.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <set>

#include "common/assert.hpp"
#include "common/padded_number.hpp"
#include "core/values/json.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/connector.hpp"
#include "numbers.hpp"
#include "times.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::bad_data;
using connect::value;
using connect::value_kind;

constexpr char variant_null = '\xff';

/// The message names the value's kind only, because values may be confidential.
std::unexpected<error> misfit(const column_type& type, const value& from, const std::string& reason = {}) {
  constexpr std::array<const char*, 18> kinds = {"null",   "boolean", "integer", "integer", "integer",   "integer",
                                                 "float",  "float",   "string",  "binary",  "array",     "map",
                                                 "struct", "decimal", "date",    "time",    "timestamp", "schema"};
  return bad_data(std::string("the ") + kinds[static_cast<std::size_t>(from.kind())] + " value doesn't fit " +
                  type.name.substr(0, 200) + (reason.empty() ? "" : ": " + reason));
}

bool is_text_or_bytes(const value& from) {
  return from.kind() == value_kind::string || from.kind() == value_kind::bytes;
}

bool is_object(const value& from) {
  return from.kind() == value_kind::map || from.kind() == value_kind::structure;
}

bool append_boolean(std::string& to, const value& from) {
  std::int64_t number = from.kind() == value_kind::boolean ? from.integer() : scaled_integer(from, 0).value_or(-1);
  if (from.text() == "true" || from.text() == "false") number = from.text() == "true" ? 1 : 0;
  to.push_back(static_cast<char>(number));
  return number == 0 || number == 1;
}

bool append_text(std::string& to, const value& from) {
  if (is_text_or_bytes(from)) {
    append_string(to, as_text(from.bytes()));
    return true;
  }
  if (const value* branch = union_branch(from)) return append_text(to, *branch);
  // A bare number wouldn't show that it is a time.
  if (from.kind() == value_kind::date || from.kind() == value_kind::time || from.kind() == value_kind::timestamp) {
    return false;
  }
  std::string json;
  if (!values::append_json(json, from)) return false;
  append_string(to, json);
  return true;
}

bool append_uuid(std::string& to, std::string_view text) {
  std::string digits(text);
  if (text.size() == 36 && text[8] == '-' && text[13] == '-' && text[18] == '-' && text[23] == '-') {
    std::erase(digits, '-');
  }
  if (digits.size() != 32) return false;
  for (const char* half : {digits.data(), digits.data() + 16}) {
    std::uint64_t bits = 0;
    if (std::from_chars(half, half + 16, bits, 16).ptr != half + 16) return false;
    append_fixed(to, static_cast<std::int64_t>(bits), 8);
  }
  return true;
}

bool append_ip_address(std::string& to, std::size_t size, std::string_view text) {
  const std::string address = (size == 16 && !text.contains(':') ? "::ffff:" : "") + std::string(text);
  std::array<char, 16> bytes{};
  if (text.contains('\0') || inet_pton(size == 4 ? AF_INET : AF_INET6, address.c_str(), bytes.data()) != 1)
    return false;
  if (size == 4) std::reverse(bytes.begin(), bytes.begin() + 4);
  to.append(bytes.data(), size);
  return true;
}

bool append_enum(std::string& to, const column_type& type, const value& from) {
  for (std::size_t i = 0; i < type.labels.size(); ++i) {
    if (from.kind() == value_kind::string ? from.text() == type.labels[i]
                                          : is_whole_number(from) && from.integer() == type.numbers[i]) {
      append_fixed(to, type.numbers[i], type.size);
      return true;
    }
  }
  return false;
}

/// The JSON type stores numbers as Int64, UInt64 or Float64, and rounds the others.
bool has_only_native_numbers(const value& from) {
  if (from.kind() == value_kind::decimal) {
    std::string unused;
    return append_float(unused, 8, from) ||
           append_exact_number(unused, {.kind = type_kind::integer, .size = 8, .is_signed = false}, from) ||
           scaled_integer(from, 0).has_value();
  }
  for (std::size_t i = 0; i < from.map_size(); ++i) {
    if (!has_only_native_numbers(from.map_value(i))) return false;
  }
  return std::ranges::all_of(from.items(), has_only_native_numbers);
}

result<void> append_json_object(std::string& to, const column_type& type, const value& from) {
  std::string json;
  MOLDAU_TRY(values::append_json(json, from));
  if (!json.starts_with('{')) return misfit(type, from, "it is not an object");
  if (!has_only_native_numbers(from)) return misfit(type, from, "a number would be rounded");
  append_string(to, json);
  return {};
}

result<void> append_map(std::string& to, const column_type& type, const value& from) {
  if (!is_object(from)) return misfit(type, from);
  const bool is_map = from.kind() == value_kind::map;
  const std::size_t count = is_map ? from.map_size() : from.items().size();
  MOLDAU_CONNECTOR_ASSERT(type.children.size() == 2);
  // Different keys, such as "7" and "07", may become equal unless text stays text.
  bool converts_keys = type.children[0].kind != type_kind::string;
  for (std::size_t i = 0; i < from.map_size(); ++i) converts_keys |= from.map_key(i).kind() != value_kind::string;
  std::set<std::string> keys;
  append_varint(to, count);
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t start = to.size();
    MOLDAU_TRY(append_value(to, type.children[0], is_map ? from.map_key(i) : value(from.type().field_name(i))));
    if (converts_keys && !keys.insert(to.substr(start)).second) return misfit(type, from, "two keys would be equal");
    MOLDAU_TRY(append_value(to, type.children[1], is_map ? from.map_value(i) : from.items()[i]));
  }
  return {};
}

result<void> append_tuple(std::string& to, const column_type& type, const value& from) {
  if (type.labels.empty() || !is_object(from)) {
    if (from.items().size() != type.children.size()) return misfit(type, from, "the number of elements differs");
    for (std::size_t i = 0; i < type.children.size(); ++i) {
      MOLDAU_TRY(append_value(to, type.children[i], from.items()[i]));
    }
    return {};
  }
  std::string unknown;
  const bool has_names = for_each_field(from, [&](std::string_view name, const value& field) {
    if (!field.is_null() && !std::ranges::count(type.labels, name)) unknown = "it has no element " + std::string(name);
  });
  if (!has_names || !unknown.empty()) return misfit(type, from, unknown);
  for (std::size_t i = 0; i < type.children.size(); ++i) {
    if (const value* field = from.find(type.labels[i]); field != nullptr || from.kind() == value_kind::structure) {
      MOLDAU_TRY(append_value(to, type.children[i], field != nullptr ? *field : value()));
    } else {
      append_empty_value(to, type.children[i]);
    }
  }
  return {};
}

/// Whether a column of this kind keeps the kind of `from`, so that 7 doesn't become "7" or the other way round.
bool keeps_kind(type_kind kind, const value& from) {
  switch (from.kind()) {
    case value_kind::boolean:
      return kind == type_kind::boolean;
    case value_kind::string:
    case value_kind::bytes:
      return kind == type_kind::string;
    case value_kind::float32:
    case value_kind::float64:
      return kind == type_kind::floating;
    case value_kind::decimal:
      return kind == type_kind::decimal;
    case value_kind::date:
      return kind == type_kind::date;
    case value_kind::time:
      return kind == type_kind::time;
    case value_kind::timestamp:
      return kind == type_kind::date_time;
    default:
      return is_whole_number(from) ? kind == type_kind::integer : kind >= type_kind::json;
  }
}

result<void> append_variant(std::string& to, const column_type& type, const value& from) {
  if (const value* branch = union_branch(from)) return append_variant(to, type, *branch);
  const std::size_t start = to.size();
  for (const bool converts : {false, true}) {
    for (std::size_t i = 0; i < type.children.size(); ++i) {
      if (keeps_kind(type.children[i].kind, from) == converts) continue;
      to.push_back(static_cast<char>(i));
      if (append_value(to, type.children[i], from)) return {};
      to.resize(start);
    }
  }
  return misfit(type, from);
}

result<void> append_composite(std::string& to, const column_type& type, const value& from) {
  if (from.kind() == value_kind::string) {
    const auto parsed = values::parse_record_json(from.text());
    if (!parsed || (!is_object(*parsed) && parsed->kind() != value_kind::array)) return misfit(type, from);
    return append_composite(to, type, *parsed);
  }
  if (type.kind == type_kind::json) return append_json_object(to, type, from);
  if (type.kind == type_kind::map) return append_map(to, type, from);
  if (type.kind == type_kind::tuple) return append_tuple(to, type, from);
  if (from.kind() != value_kind::array) return misfit(type, from);
  append_varint(to, from.items().size());
  for (const value& item : from.items()) MOLDAU_TRY(append_value(to, type.children[0], item));
  return {};
}

}  // namespace

const value* union_branch(const value& from) {
  if (from.kind() != value_kind::structure) return nullptr;
  const std::string_view name = from.type().name();
  if (!name.ends_with(".Union") && !name.contains(".Union.") && !name.ends_with(".OneOf")) return nullptr;
  const auto is_set = [](const value& one) { return !one.is_null(); };
  return std::ranges::count_if(from.items(), is_set) == 1 ? &*std::ranges::find_if(from.items(), is_set) : nullptr;
}

void append_varint(std::string& to, std::uint64_t number) {
  for (; number >= 128; number >>= 7U) to.push_back(static_cast<char>(number | 128U));
  to.push_back(static_cast<char>(number));
}

void append_string(std::string& to, std::string_view text) {
  append_varint(to, text.size());
  to.append(text);
}

result<void> append_value(std::string& to, const column_type& type, const value& from) {
  if (from.is_null()) {
    // Arrays and maps can't be Nullable, so empty is their only way to hold nothing.
    if (type.kind < type_kind::nullable || type.kind == type_kind::tuple) return misfit(type, from);
    append_empty_value(to, type);
    return {};
  }
  const auto checked = [&](bool fits) -> result<void> {
    if (!fits) return misfit(type, from);
    return {};
  };
  switch (type.kind) {
    case type_kind::integer:
      // ExtractNewRecordState's __deleted is such a text, and ReplacingMergeTree wants it in a UInt8.
      if (from.text() == "true" || from.text() == "false") {
        return checked(append_exact_number(to, type, value(from.text() == "true" ? 1 : 0)));
      }
      [[fallthrough]];
    case type_kind::decimal:
      return checked(!is_padded_number(from.text()) && append_exact_number(to, type, from));
    case type_kind::floating:
      return checked(!is_padded_number(from.text()) && append_float(to, type.size, from));
    case type_kind::boolean:
      return checked(append_boolean(to, from));
    case type_kind::string:
      return checked(append_text(to, from));
    case type_kind::fixed_string:
      MOLDAU_TRY(checked(is_text_or_bytes(from) && from.bytes().size() <= type.size));
      to.append(as_text(from.bytes())).append(type.size - from.bytes().size(), '\0');
      return {};
    case type_kind::uuid:
      return checked(append_uuid(to, from.text()));
    case type_kind::ip_address:
      return checked(append_ip_address(to, type.size, from.text()));
    case type_kind::enumeration:
      return checked(append_enum(to, type, from));
    case type_kind::date:
    case type_kind::date_time:
    case type_kind::time: {
      const auto ticks = ticks_of(type, from);
      if (!ticks) return misfit(type, from, ticks.error().message);
      append_fixed(to, *ticks, type.size);
      return {};
    }
    case type_kind::nullable:
      to.push_back('\0');
      return append_value(to, type.children[0], from);
    case type_kind::variant:
      return append_variant(to, type, from);
    case type_kind::json:
    case type_kind::array:
    case type_kind::map:
    case type_kind::tuple:
      return append_composite(to, type, from);
    case type_kind::unsupported:
      break;
  }
  return misfit(type, from, "this type isn't supported");
}

void append_empty_value(std::string& to, const column_type& type) {
  if (type.kind == type_kind::nullable || type.kind == type_kind::variant) {
    to.push_back(type.kind == type_kind::nullable ? '\1' : variant_null);
  } else if (type.kind == type_kind::tuple) {
    for (const column_type& child : type.children) append_empty_value(to, child);
  } else if (type.kind == type_kind::date && type.size == 4) {
    append_fixed(to, first_day, type.size);
  } else if (type.kind == type_kind::json) {
    append_string(to, "{}");
  } else {
    // One zero byte is the length of a string, an array or a map.
    append_fixed(to, type.numbers.empty() ? 0 : type.numbers[0], std::max<std::size_t>(type.size, 1));
  }
}

}  // namespace moldau::connectors::clickhouse
