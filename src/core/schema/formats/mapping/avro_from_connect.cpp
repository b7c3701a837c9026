#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/avro_connect.hpp"
#include "core/schema/formats/avro_decimals.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/values/json.hpp"
#include "core/values/unicode.hpp"

namespace moldau::schema {

using connect::schema_type;
using connect::value;
using connect::value_kind;

namespace {

constexpr std::string_view anything_schema =
    R"({"type":"record","name":"Anything","namespace":"io.confluent.connect.avro","fields":[)"
    R"({"name":"boolean","type":["null","boolean"]},{"name":"bytes","type":["null","bytes"]},)"
    R"({"name":"double","type":["null","double"]},{"name":"float","type":["null","float"]},)"
    R"({"name":"int","type":["null","int"]},{"name":"long","type":["null","long"]},)"
    R"({"name":"string","type":["null","string"]},)"
    R"({"name":"array","type":["null",{"type":"array","items":"Anything"}]},)"
    R"({"name":"map","type":["null",{"type":"array","items":{"type":"record","name":"MapEntry","fields":[)"
    R"({"name":"key","type":"Anything"},{"name":"value","type":"Anything"}]}}]}]})";

bool has_text_keys(const connect::schema& map) {
  return map.keys().type() == schema_type::string && !map.keys().is_optional();
}

/// Avro's name for the type of a value that is no container; empty for others.
std::string_view avro_primitive(value_kind kind) {
  constexpr std::string_view names[] = {"",     "boolean", "int",    "int",    "int",
                                        "long", "float",   "double", "string", "bytes"};
  return kind < value_kind::array ? names[static_cast<std::size_t>(kind)] : "";
}

class avro_schema_writer {
 public:
  /// With `shares_names`, an enum's or a fixed type's default is only its field's, so that all uses are one type.
  avro_schema_writer(const connect_options& options, bool shares_names)
      : options_(options), shares_names_(shares_names) {}

  /// The type with its null, if it is optional.
  result<value> write(const connect::schema& shape) {
    const walk_budget::level level(budget_);
    if (budget_.is_exhausted()) return too_complex_for_connect();
    if (shape.type() == schema_type::structure && shape.name() == avro::union_struct_name) return write_union(shape);
    if (const auto sizes = shape.parameter(avro::written_sizes_parameter)) return write_decimals(shape, *sizes);
    MOLDAU_TRY_ASSIGN(const value plain, write_plain(shape));
    if (!shape.is_optional()) return plain;
    // A field's default belongs to the first branch.
    return field_default(shape) ? value::array({plain, "null"}) : value::array({"null", plain});
  }

 private:
  result<value> write_union(const connect::schema& shape) {
    std::vector<value> branches;
    if (shape.is_optional()) branches.emplace_back("null");
    for (std::size_t i = 0; i < shape.field_count(); ++i) {
      MOLDAU_TRY_ASSIGN(branches.emplace_back(), write(shape.field_type(i).optional(false)));
    }
    return value::array(branches);
  }

  result<value> write_decimals(const connect::schema& shape, std::string_view sizes) {
    std::vector<value> branches;
    for (const avro::decimal_size& size : avro::parse_decimal_sizes(sizes)) {
      const connect::schema decimal = size.to_schema();
      json_members out = {{"type", "bytes"}};
      if (!branches.empty()) {
        const std::string name = fmt::format("{}Decimal_{}_{}", avro::added_decimal_prefix, size.precision, size.scale);
        if (const auto used = begin_named(out, "fixed", name, decimal)) {
          branches.push_back(*used);
          continue;
        }
        // A digit takes less than 3.4 bits, and the sign takes one.
        out.emplace_back("size", (size.precision * 34 / 80) + 1);
      }
      add_properties(out, decimal);
      branches.push_back(value::map(out));
    }
    if (shape.is_optional()) branches.insert(branches.begin(), value("null"));
    return value::array(branches);
  }

  result<value> write_plain(const connect::schema& shape) {
    json_members out;
    const auto enum_name = options_.is_enhanced ? shape.parameter(avro::enum_parameter) : std::nullopt;
    const auto fixed_size =
        connect::detail::parse<std::int32_t>(shape.parameter(avro::fixed_size_parameter).value_or(""));
    if (shares_names_ && (enum_name || fixed_size) && shape.default_value()) {
      connect::schema_parts parts = shape.parts();
      parts.default_value.reset();
      return write_plain(connect::schema(parts));
    }
    if (shape.type() == schema_type::structure) {
      if (const auto used = begin_named(out, "record", shape.name(), shape)) return *used;
      MOLDAU_TRY(add_fields(out, shape));
    } else if (shape.type() == schema_type::string && enum_name) {
      if (const auto used = begin_named(out, "enum", *enum_name, shape)) return *used;
      add_symbols(out, shape);
    } else if (shape.type() == schema_type::bytes && fixed_size) {
      if (const auto used = begin_named(out, "fixed", shape.name(), shape)) return *used;
      out.emplace_back("size", *fixed_size);
    } else if (shape.type() == schema_type::array || shape.type() == schema_type::map) {
      MOLDAU_TRY(add_items(out, shape));
    } else {
      out.emplace_back("type", avro_primitive(static_cast<value_kind>(shape.type())));
    }
    add_properties(out, shape);
    return out.size() == 1 ? out.front().second : value::map(out);
  }

  /// Returns the name of an equal type that is defined already. Otherwise it begins a definition. Avro has one type for
  /// each name, so a different one gets a number; `connect.name` keeps the original.
  std::optional<value> begin_named(json_members& to, std::string_view keyword, std::string_view wanted,
                                   const connect::schema& shape) {
    std::string base;
    for (const auto part : std::views::split(wanted.empty() ? avro::default_record_name : wanted, '.')) {
      const std::string_view text(part.begin(), part.end());
      base += (base.empty() ? "" : ".") + (avro::is_valid_name(text) ? std::string(text) : scrubbed_name(text));
    }
    const connect::schema required = shape.optional(false);
    std::string name = base;
    for (int number = 2; !defined_.emplace(name, required).second; ++number) {
      // A name without a namespace would be looked up in the enclosing one first.
      const bool is_shadowed = !name.contains('.') && std::ranges::any_of(defined_, [&](const auto& each) {
        return each.first.ends_with("." + name);
      });
      if (!wanted.empty() && !is_shadowed && defined_[name] == required) return value(name);
      name = base + std::to_string(number);
    }
    const std::size_t dot = name.rfind('.');
    to = {{"type", keyword}, {"name", name.substr(dot + 1)}};
    to.emplace_back("namespace", dot == std::string::npos ? std::string() : name.substr(0, dot));
    return std::nullopt;
  }

  result<value> write_field(std::string_view name, const connect::schema& shape) {
    if (!options_.scrubs_names && !avro::is_valid_name(name)) {
      return invalid_schema(fmt::format("'{}' isn't a valid field name in Avro; set scrub.invalid.names=true", name));
    }
    MOLDAU_TRY_ASSIGN(const value its_type, write(shape));
    json_members out = {{"name", field_name(name)}, {"type", its_type}};
    if (const auto instead = field_default(shape); instead || shape.is_optional()) {
      out.emplace_back("default", instead.value_or(value()));
    }
    return value::map(out);
  }

  [[nodiscard]] value field_name(std::string_view name) const {
    return options_.scrubs_names ? value(scrubbed_name(name)) : value(name);
  }

  result<void> add_fields(json_members& to, const connect::schema& shape) {
    std::vector<value> fields;
    for (std::size_t i = 0; i < shape.field_count(); ++i) {
      MOLDAU_TRY_ASSIGN(fields.emplace_back(), write_field(shape.field_name(i), shape.field_type(i)));
    }
    to.emplace_back("fields", value::array(fields));
    return {};
  }

  static void add_symbols(json_members& to, const connect::schema& shape) {
    std::vector<value> symbols;
    for (const auto& each : shape.parameters()) {
      if (!connect::detail::view(each.name).starts_with(std::string(avro::enum_parameter) + ".")) continue;
      symbols.emplace_back(connect::detail::view(each.value));
    }
    to.emplace_back("symbols", value::array(symbols));
  }

  result<void> add_items(json_members& to, const connect::schema& shape) {
    const bool is_map = shape.type() == schema_type::map && has_text_keys(shape);
    connect::schema item = shape.items();
    if (shape.type() == schema_type::map && !is_map) {
      item = connect::schema::structure(avro::map_entry_name).field("key", shape.keys()).field("value", shape.items());
    }
    MOLDAU_TRY_ASSIGN(const value its_type, write(item));
    to = {{"type", is_map ? "map" : "array"}, {is_map ? "values" : "items", its_type}};
    return {};
  }

  void add_properties(json_members& to, const connect::schema& shape) const {
    const value_kind kind = kind_of_values(shape);
    const std::int32_t precision =
        connect::detail::parse<std::int32_t>(shape.parameter(precision_parameter).value_or("")).value_or(64);
    // Avro's decimal can't have a negative scale, or one above its precision. Those remain bytes with Connect's name.
    const bool is_decimal =
        kind == value_kind::decimal && shape.scale() >= 0 && shape.scale() <= precision && precision > 0;
    if (is_decimal) to.insert(to.end(), {{"scale", shape.scale()}, {"precision", precision}});
    if ((options_.has_metadata || (kind == value_kind::decimal && !is_decimal)) &&
        shape.name() != avro::map_entry_name) {
      if (!shape.doc().empty()) to.emplace_back("connect.doc", shape.doc());
      if (shape.version()) to.emplace_back("connect.version", *shape.version());
      if (!shape.parameters().empty()) to.emplace_back("connect.parameters", parameters_json(shape));
      if (const value instead = shape.default_value().value_or(value()); !instead.is_null()) {
        to.emplace_back("connect.default", default_json(shape, instead));
      }
      if (!shape.name().empty()) to.emplace_back("connect.name", shape.name());
    }
    if (kind == value_kind::int8) to.emplace_back("connect.type", "int8");
    if (kind == value_kind::int16) to.emplace_back("connect.type", "int16");
    if (is_decimal) to.emplace_back("logicalType", "decimal");
    if (kind == value_kind::date) to.emplace_back("logicalType", "date");
    if (kind == value_kind::time) to.emplace_back("logicalType", "time-millis");
    if (kind == value_kind::timestamp) to.emplace_back("logicalType", "timestamp-millis");
    // Connect's worker gives Debezium's timestamps these parameters for a sink that writes typed files.
    if (const auto digits = shape.parameter("moldau.timestamp.digits"); digits && kind == value_kind::int64) {
      const std::string_view unit = digits == "3" ? "millis" : digits == "6" ? "micros" : "nanos";
      const bool has_zone = !shape.parameter("moldau.timestamp.zone").value_or("").empty();
      to.emplace_back("logicalType", fmt::format("{}timestamp-{}", has_zone ? "" : "local-", unit));
    }
  }

  /// Only defaults without members: a member's might not belong to the first branch of its union.
  [[nodiscard]] std::optional<value> field_default(const connect::schema& shape) const {
    const value instead = shape.default_value().value_or(value());
    if (instead.is_null() || !instead.items().empty() || instead.map_size() > 0) return std::nullopt;
    return default_json(shape, instead);
  }

  [[nodiscard]] value default_json(const connect::schema& shape, const value& from) const {
    std::vector<value> items;
    json_members members;
    if (from.kind() == value_kind::bytes || from.kind() == value_kind::decimal) {
      const value exact = from.kind() == value_kind::decimal ? rescaled(from, shape.scale()).value_or(from) : from;
      return values::latin1_to_utf8(as_text(exact.bytes()));
    }
    if (from.kind() == value_kind::structure) {
      for (std::size_t i = 0; i < from.items().size(); ++i) {
        members.emplace_back(field_name(from.type().field_name(i)),
                             default_json(from.type().field_type(i), from.items()[i]));
      }
      return value::map(members);
    }
    if (from.kind() == value_kind::array && shape.type() == schema_type::array) {
      for (const value& each : from.items()) items.push_back(default_json(shape.items(), each));
      return value::array(items);
    }
    if (from.kind() != value_kind::map || shape.type() != schema_type::map) return from;
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      members.emplace_back(default_json(shape.keys(), from.map_key(i)), default_json(shape.items(), from.map_value(i)));
      items.push_back(value::map({{"key", members.back().first}, {"value", members.back().second}}));
    }
    return has_text_keys(shape) ? value::map(members) : value::array(items);
  }

  const connect_options& options_;
  bool shares_names_;
  walk_budget budget_{connect_types_max};
  std::map<std::string, connect::schema> defined_;
};

result<std::string> write_avro_schema(const connect::schema& shape, const connect_options& options, bool shares_names) {
  if (!shape) return std::string(anything_schema);
  MOLDAU_TRY_ASSIGN(const value json, avro_schema_writer(options, shares_names).write(shape));
  return values::to_json(json);
}

}  // namespace

result<std::string> avro_text_for(const connect::schema& shape, const connect_options& options) {
  // Existing subjects have the numbered names, and a type of another name would be incompatible with them.
  return write_avro_schema(shape, options, false);
}

result<std::string> avro::file_schema_text(const connect::schema& shape, const connect_options& options) {
  return write_avro_schema(shape, options, true);
}

result<value> avro::to_anything(const value& from) {
  if (from.is_null()) return value::map({});
  if (!avro_primitive(from.kind()).empty()) return value::map({{avro_primitive(from.kind()), from}});
  if (from.kind() != value_kind::array && from.kind() != value_kind::map) {
    return invalid_data("a struct, decimal, date or time needs a schema to become Avro");
  }
  std::vector<value> items;
  for (const value& each : from.items()) {
    MOLDAU_TRY_ASSIGN(items.emplace_back(), to_anything(each));
  }
  for (std::size_t i = 0; i < from.map_size(); ++i) {
    MOLDAU_TRY_ASSIGN(const value key, to_anything(from.map_key(i)));
    MOLDAU_TRY_ASSIGN(const value item, to_anything(from.map_value(i)));
    items.push_back(value::map({{"key", key}, {"value", item}}));
  }
  return value::map({{from.kind() == value_kind::map ? "map" : "array", value::array(items)}});
}

}  // namespace moldau::schema
