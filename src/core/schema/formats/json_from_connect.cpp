#include <algorithm>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/json_document.hpp"
#include "core/schema/limits.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::schema {

using connect::schema_type;
using connect::value;
using connect::value_kind;

namespace {

bool is_json_object(const connect::schema& map) {
  return map.keys().type() == schema_type::string && !map.keys().is_optional();
}

bool has_decimals(const value& of) {
  for (std::size_t i = 0; i < of.map_size(); ++i) {
    if (has_decimals(of.map_key(i)) || has_decimals(of.map_value(i))) return true;
  }
  return of.kind() == value_kind::decimal || std::ranges::any_of(of.items(), has_decimals);
}

class json_schema_writer {
 public:
  explicit json_schema_writer(const connect_options& options) : options_(options) {}

  result<json_members> write(const connect::schema& shape) {
    const walk_budget::level level(budget_);
    if (budget_.is_exhausted()) return too_complex_for_connect();
    if (json::is_any_json(shape)) return json_members();
    const bool is_union = json::is_union(shape);
    std::vector<value> branches;
    if (shape.is_optional()) branches.push_back(value::map({{"type", "null"}}));
    for (std::size_t i = 0; is_union && i < shape.field_count(); ++i) {
      MOLDAU_TRY_ASSIGN(const json_members branch, write(shape.field_type(i).optional(false)));
      branches.push_back(value::map(branch));
    }
    if (!is_union) {
      MOLDAU_TRY_ASSIGN(json_members plain, write_type(shape));
      MOLDAU_TRY(add_metadata(plain, shape));
      if (!shape.is_optional()) return plain;
      branches.push_back(value::map(plain));
    }
    return json_members{{"oneOf", value::array(branches)}};
  }

 private:
  result<json_members> write_type(const connect::schema& shape) {
    const auto typed = [](std::string_view type, std::string_view hint) {
      return json_members{{"type", type}, {"connect.type", hint}};
    };
    switch (shape.type()) {
      case schema_type::boolean:
        return json_members{{"type", "boolean"}};
      case schema_type::string:
        return json_members{{"type", "string"}};
      case schema_type::int8:
        return typed("integer", "int8");
      case schema_type::int16:
        return typed("integer", "int16");
      case schema_type::int32:
        return typed("integer", "int32");
      case schema_type::int64:
        return typed("integer", "int64");
      case schema_type::float32:
        return typed("number", "float32");
      case schema_type::float64:
        return typed("number", "float64");
      case schema_type::bytes:
        return typed(
            kind_of_values(shape) == value_kind::decimal && options_.has_numeric_decimals ? "number" : "string",
            "bytes");
      case schema_type::structure:
        return write_object(shape);
      default:
        break;
    }
    const bool has_entries = shape.type() == schema_type::map && !is_json_object(shape);
    MOLDAU_TRY_ASSIGN(
        const json_members items,
        write(has_entries ? connect::schema::structure().field("key", shape.keys()).field("value", shape.items())
                          : shape.items()));
    if (shape.type() == schema_type::array) return json_members{{"type", "array"}, {"items", value::map(items)}};
    json_members out = typed(has_entries ? "array" : "object", "map");
    out.emplace_back(has_entries ? "items" : "additionalProperties", value::map(items));
    return out;
  }

  result<json_members> write_object(const connect::schema& shape) {
    json_members properties;
    for (std::size_t i = 0; i < shape.field_count(); ++i) {
      MOLDAU_TRY_ASSIGN(json_members its, write(shape.field_type(i)));
      its.emplace_back("connect.index", static_cast<std::int64_t>(i));
      properties.emplace_back(shape.field_name(i), value::map(its));
    }
    json_members out = {{"type", "object"}, {"properties", value::map(properties)}};
    if (!options_.has_open_objects) out.emplace_back("additionalProperties", false);
    return out;
  }

  result<void> add_metadata(json_members& to, const connect::schema& shape) const {
    if (!shape.name().empty()) to.emplace_back("title", shape.name());
    if (!shape.doc().empty()) to.emplace_back("description", shape.doc());
    if (shape.version()) to.emplace_back("connect.version", *shape.version());
    if (!shape.parameters().empty()) to.emplace_back("connect.parameters", parameters_json(shape));
    if (const value instead = shape.default_value().value_or(value()); !instead.is_null()) {
      std::string text;
      MOLDAU_TRY(json::from_connect(shape, instead, options_, text));
      MOLDAU_TRY_ASSIGN(value written,
                        values::parse_json(text, has_decimals(instead) ? values::json_fractions::decimal
                                                                       : values::json_fractions::float64));
      to.emplace_back("default", std::move(written));
    }
    return {};
  }

  const connect_options& options_;
  walk_budget budget_{connect_types_max};
};

/// The position of the first field that isn't null, or else the number of fields.
std::size_t chosen_branch(const value& of) {
  return static_cast<std::size_t>(std::ranges::find_if_not(of.items(), &value::is_null) - of.items().begin());
}

class json_text_writer {
 public:
  json_text_writer(const connect_options& options, std::string& to) : options_(options), to_(to) {}

  result<void> write(const connect::schema& shape, const value& from) {
    if (!shape) return values::append_json(to_, from);
    if (from.is_null()) return write_null(shape);
    if (from.kind() != kind_of_values(shape)) {
      return invalid_data("the value doesn't have the type that its schema says");
    }
    if (json::is_any_json(shape)) return write_verbatim(from.text());
    switch (from.kind()) {
      case value_kind::structure:
        return json::is_union(from.type()) ? write_union(shape, from) : write_struct(from);
      case value_kind::array:
        return write_array(shape, from);
      case value_kind::map:
        return write_map(shape, from);
      case value_kind::decimal: {
        MOLDAU_TRY_ASSIGN(const value exact, rescaled(from, shape.scale()));
        return values::append_json(to_, options_.has_numeric_decimals ? exact : value::bytes(exact.bytes()));
      }
      default:
        return values::append_json(to_, from);
    }
  }

  bool has_union = false;

 private:
  result<void> write_null(const connect::schema& shape) {
    const value instead = shape.default_value().value_or(value());
    if (!instead.is_null() && (options_.replaces_null || !shape.is_optional())) return write(shape, instead);
    return shape.is_optional() ? values::append_json(to_, value()) : invalid_data("it is required, but null");
  }

  /// Printing the parsed text would change 1.50 to 1.5.
  result<void> write_verbatim(std::string_view text) {
    // Inside brackets, so that the parser accepts no byte-order mark and no zero byte.
    MOLDAU_TRY_ASSIGN(const value parsed, values::parse_json("[" + std::string(text) + "]"));
    if (parsed.items().size() != 1) return invalid_data("the text isn't one JSON value");
    to_ += text;
    return {};
  }

  result<void> write_field(const value& from, std::size_t index) {
    const auto written = write(from.type().field_type(index), from.items()[index]);
    return written ? result<void>() : in_field(from.type().field_name(index), written.error());
  }

  result<void> write_union(const connect::schema& shape, const value& from) {
    const auto nulls = static_cast<std::size_t>(std::ranges::count_if(from.items(), &value::is_null));
    if (nulls == from.items().size()) {
      return shape.is_optional() ? values::append_json(to_, value()) : invalid_data("a required union has no value");
    }
    if (nulls + 1 < from.items().size()) return invalid_data("a union has more than one value");
    has_union = true;
    return write_field(from, chosen_branch(from));
  }

  result<void> write_struct(const value& from) {
    to_ += '{';
    for (std::size_t i = 0; i < from.items().size(); ++i) {
      if (i > 0) to_ += ',';
      if (!connect::is_utf8(from.type().field_name(i))) return invalid_data("a field's name isn't UTF-8");
      values::append_json_string(to_, from.type().field_name(i));
      to_ += ':';
      MOLDAU_TRY(write_field(from, i));
    }
    to_ += '}';
    return {};
  }

  result<void> write_array(const connect::schema& shape, const value& from) {
    to_ += '[';
    for (std::size_t i = 0; i < from.items().size(); ++i) {
      if (i > 0) to_ += ',';
      MOLDAU_TRY(write(shape.items(), from.items()[i]));
    }
    to_ += ']';
    return {};
  }

  result<void> write_map(const connect::schema& shape, const value& from) {
    const bool is_object = is_json_object(shape);
    to_ += is_object ? '{' : '[';
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      if (i > 0) to_ += ',';
      if (!is_object) to_ += R"({"key":)";
      MOLDAU_TRY(write(is_object ? connect::schema::string() : shape.keys(), from.map_key(i)));
      to_ += is_object ? ":" : R"(,"value":)";
      MOLDAU_TRY(write(shape.items(), from.map_value(i)));
      if (!is_object) to_ += '}';
    }
    to_ += is_object ? '}' : ']';
    return {};
  }

  const connect_options& options_;
  std::string& to_;
};

bool have_same_branches(const connect::schema& a, const connect::schema& b) {
  if (a.field_count() != b.field_count()) return false;
  for (std::size_t i = 0; i < a.field_count(); ++i) {
    if (kind_of_values(a.field_type(i)) != kind_of_values(b.field_type(i))) return false;
  }
  return true;
}

}  // namespace

result<std::string> json_schema_text_for(const connect::schema& shape, const connect_options& options) {
  if (!shape) return "{}";
  MOLDAU_TRY_ASSIGN(const json_members members, json_schema_writer(options).write(shape));
  return values::to_json(value::map(members));
}

result<bool> json::from_connect(const connect::schema& shape, const value& from, const connect_options& options,
                                std::string& to) {
  json_text_writer writer(options, to);
  MOLDAU_TRY(writer.write(shape, from));
  return writer.has_union;
}

bool json::keeps_branches(const value& given, const value& read) {
  if (is_union(given.type())) {
    // A schema that somebody else registered may have other branches.
    if (!is_union(read.type()) || !have_same_branches(given.type(), read.type())) return true;
    const std::size_t before = chosen_branch(given);
    const std::size_t after = chosen_branch(read);
    if (std::max(before, after) == given.items().size()) return before == after;
    return before == after ? keeps_branches(given.items()[before], read.items()[after])
                           : given.items()[before] == read.items()[after];
  }
  for (std::size_t i = 0; i < given.items().size(); ++i) {
    const value* const other = given.type()              ? read.find(given.type().field_name(i))
                               : i < read.items().size() ? &read.items()[i]
                                                         : nullptr;
    if (other != nullptr && !keeps_branches(given.items()[i], *other)) return false;
  }
  for (std::size_t i = 0; i < std::min(given.map_size(), read.map_size()); ++i) {
    if (!keeps_branches(given.map_key(i), read.map_key(i))) return false;
    if (!keeps_branches(given.map_value(i), read.map_value(i))) return false;
  }
  return true;
}

}  // namespace moldau::schema
