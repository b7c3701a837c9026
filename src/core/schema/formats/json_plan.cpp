#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/json_document.hpp"
#include "core/schema/formats/text_budget.hpp"
#include "core/schema/limits.hpp"
#include "core/values/json.hpp"

namespace moldau::schema::json {

using connect::schema_parts;
using connect::schema_type;
using connect::value;
using connect::value_kind;

namespace {

constexpr type_set scalar_types = boolean_type | number_types | string_type;
/// The sets of types that one Connect type can hold.
constexpr std::array type_groups = {boolean_type, number_types, string_type, array_type, object_type};

std::ptrdiff_t group_count(type_set types) {
  return std::ranges::count_if(type_groups, [&](type_set group) { return (types & group) != 0; });
}

/// Some generators describe text without saying "type".
bool has_text_keywords(const node& schema) {
  constexpr std::string_view formats[] = {"date", "date-time", "time", "duration", "email", "uri", "uuid"};
  return schema.has("pattern") || schema.has("minLength") || schema.has("maxLength") ||
         std::ranges::count(formats, schema["format"].text()) > 0;
}

class json_planner {
 public:
  explicit json_planner(const document& of) : document_(of) {}

  /// `outer` are the types that the schemas around this one leave.
  result<connect_plan> plan(const node& schema, bool is_optional, type_set outer = all_types) {
    const walk_budget::level level(budget_);
    if (budget_.is_exhausted()) return too_complex_for_connect();
    const type_set own = allowed_types(schema) & outer;
    if (schema.has("$ref") && !schema.has("properties")) {
      MOLDAU_TRY_ASSIGN(const node target, document_.resolve(schema));
      // Generators put the type of a nullable reference beside it, so only a target without a type is narrowed.
      return plan(target, is_optional, possible_types(target) == all_types ? own : outer);
    }
    const auto branches = schema[schema.has("oneOf") ? "oneOf" : "anyOf"].items();
    if (!branches.empty() && !schema.has("properties")) {
      std::vector<node> others;
      for (const value& each : branches) {
        if (allowed_types(schema.at(each)) != null_type) others.push_back(schema.at(each));
      }
      is_optional |= others.size() < branches.size();
      if (others.size() == 1) return plan(others.front(), is_optional, own);
      const bool is_one_scalar = group_count(own) == 1 && (own & scalar_types) != 0;
      if (!is_one_scalar) return plan_branches(others, is_optional, own);
    }
    type_set types = possible_types(schema) & outer;
    if (types == all_types && has_text_keywords(schema)) types = string_type | null_type;
    is_optional |= (types & null_type) != 0;
    types &= ~null_type;
    const bool is_type_list = group_count(types) > 1 && (types & scalar_types) != 0 &&
                              (types | null_type) != all_types && !schema.has("properties") &&
                              schema["connect.type"].is_null();
    return is_type_list ? plan_type_list(schema, is_optional, types) : plan_single(schema, is_optional, types);
  }

 private:
  /// Also through `$ref`, `allOf`, `anyOf` and `oneOf`.
  type_set possible_types(const node& schema) {
    const walk_budget::level level(types_budget_);
    type_set out = allowed_types(schema);
    if (types_budget_.is_exhausted()) return out;
    if (schema.has("$ref")) {
      if (const auto target = document_.resolve(schema)) out &= possible_types(*target);
    }
    for (const value& each : schema["allOf"].items()) out &= possible_types(schema.at(each));
    for (const std::string_view keyword : {"anyOf", "oneOf"}) {
      type_set any = schema[keyword].items().empty() ? all_types : 0;
      for (const value& each : schema[keyword].items()) any |= possible_types(schema.at(each));
      out &= any;
    }
    return out;
  }

  static connect_plan union_of(std::vector<connect_plan> branches, bool is_optional) {
    connect_plan out{.children = std::move(branches)};
    schema_parts parts{.type = schema_type::structure, .name = std::string(union_struct_name)};
    parts.is_optional = is_optional;
    for (const connect_plan& each : out.children) {
      parts.fields.emplace_back(fmt::format("{}.field.{}", union_struct_name, parts.fields.size()), each.shape);
      out.needs_text |= each.needs_text;
    }
    out.shape = connect::schema(parts);
    return out;
  }

  result<connect_plan> plan_branches(const std::vector<node>& branches, bool is_optional, type_set outer) {
    std::vector<connect_plan> plans;
    for (const node& each : branches) {
      MOLDAU_TRY_ASSIGN(plans.emplace_back(), plan(each, true, outer));
      plans.back().branch = each;
    }
    return union_of(std::move(plans), is_optional);
  }

  result<connect_plan> plan_type_list(const node& schema, bool is_optional, type_set types) {
    std::vector<connect_plan> plans;
    for (const type_set group : type_groups) {
      if ((types & group) == 0) continue;
      MOLDAU_TRY_ASSIGN(plans.emplace_back(), plan_single(schema, true, types & group));
      plans.back().branch = schema;
    }
    connect_plan out = union_of(std::move(plans), is_optional);
    MOLDAU_TRY(finish_shape(schema, types, out));
    return out;
  }

  result<connect_plan> plan_single(const node& schema, bool is_optional, type_set types) {
    connect_plan out{.types = types};
    schema_parts parts{.is_optional = is_optional,
                       .name = std::string(schema["title"].text()),
                       .doc = std::string(schema["description"].text()),
                       .version = read_count(schema["connect.version"])};
    read_parameters(schema["connect.parameters"], parts);
    MOLDAU_TRY(choose_type(schema, parts, out));
    MOLDAU_TRY_ASSIGN(out.shape, checked_shape(parts));
    out.needs_text = is_any_json(out.shape) || kind_of_values(out.shape) == value_kind::decimal ||
                     std::ranges::any_of(out.children, &connect_plan::needs_text);
    texts_.spend(parts);
    MOLDAU_TRY(finish_shape(schema, types, out));
    return out;
  }

  /// Adds the default. Equal uses of a schema share one shape: defaults hold their shapes, so comparing copies takes
  /// exponential time.
  result<void> finish_shape(const node& schema, type_set types, connect_plan& to) {
    const auto [shared, is_new] = shapes_.try_emplace({schema.json, types, to.shape.is_optional(), is_union(to.shape)});
    // Without that budget, the types of the members may differ from those of the first use.
    if (is_new || types_budget_.is_exhausted()) {
      add_default(schema, to);
      shared->second = to.shape;
    }
    to.shape = shared->second;
    texts_.spend(to.shape.default_value().value_or(value()));
    return texts_.check_schema();
  }

  /// A default that doesn't fit its type is left out.
  void add_default(const node& schema, connect_plan& to) const {
    const value& json = schema["default"];
    if (json.is_null()) return;
    const auto instead = to_connect(document_, to, json, values::to_json(json), {});
    if (instead) to.shape = to.shape.with_default(*instead);
  }

  result<void> choose_type(const node& schema, schema_parts& parts, connect_plan& to) {
    const type_set types = to.types;
    const std::string_view hint = schema["connect.type"].text();
    const bool is_plain = !schema.has("$ref") && !schema.has("allOf");
    // Otherwise another schema describes the items.
    const bool is_own_array = types == array_type && schema.has("type");
    if (hint == "bytes") {
      parts.type = schema_type::bytes;
    } else if (types == boolean_type || types == string_type) {
      parts.type = types == boolean_type ? schema_type::boolean : schema_type::string;
    } else if (types == integer_type) {
      parts.type = hint == "int8"    ? schema_type::int8
                   : hint == "int16" ? schema_type::int16
                   : hint == "int32" ? schema_type::int32
                                     : schema_type::int64;
    } else if (types != 0 && (types & ~number_types) == 0) {
      parts.type = hint == "float32" ? schema_type::float32 : schema_type::float64;
      to.keeps_digits = hint.empty();
    } else if (is_own_array && hint == "map") {
      MOLDAU_TRY_ASSIGN(to.children.emplace_back(), plan(schema.at(schema["items"]["properties"]["key"]), false));
      return add_items(schema_type::map, schema.at(schema["items"]["properties"]["value"]), parts, to);
    } else if (is_own_array && tuple_size(schema) == 0) {
      return add_items(schema_type::array, schema.child("items"), parts, to);
    } else if (is_plain && (types & object_type) != 0 && schema.has("properties")) {
      return add_properties(schema, parts, to);
    } else if (is_plain && types == object_type && schema.has("type") &&
               schema["additionalProperties"].kind() == value_kind::map) {
      to.children.push_back({.shape = connect::schema::string()});
      return add_items(schema_type::map, schema.child("additionalProperties"), parts, to);
    } else {
      parts.name = any_json_name;
    }
    return {};
  }

  result<void> add_items(schema_type container, const node& items, schema_parts& parts, connect_plan& to) {
    MOLDAU_TRY_ASSIGN(to.children.emplace_back(), plan(items, false));
    parts.type = container;
    parts.items = to.children.back().shape;
    if (container == schema_type::map) parts.keys = to.children.front().shape;
    return {};
  }

  result<void> add_properties(const node& schema, schema_parts& parts, connect_plan& to) {
    parts.type = schema_type::structure;
    // Only the branches of a union can be read under that name.
    if (parts.name == union_struct_name) parts.name.clear();
    std::set<std::string_view> required;
    for (const value& each : schema["required"].items()) required.insert(each.text());
    const value& all = schema["properties"];
    // A registry may have sorted the properties. Converters list none as required, and say by a null what is optional.
    std::vector<std::pair<std::int32_t, std::size_t>> order;
    for (std::size_t i = 0; i < all.map_size(); ++i) {
      order.emplace_back(read_count(all.map_value(i)["connect.index"]).value_or(INT32_MAX), i);
    }
    std::ranges::sort(order);
    for (const auto& [index, at] : order) {
      const std::string_view name = all.map_key(at).text();
      MOLDAU_TRY_ASSIGN(to.children.emplace_back(),
                        plan(schema.at(all.map_value(at)), index == INT32_MAX && !required.contains(name)));
      parts.fields.emplace_back(name, to.children.back().shape);
    }
    return {};
  }

  const document& document_;
  std::map<std::tuple<const value*, type_set, bool, bool>, connect::schema> shapes_;
  text_budget texts_;
  walk_budget budget_{connect_types_max};
  walk_budget types_budget_{check_steps_max};
};

}  // namespace

result<connect_plan> make_connect_plan(const document& schema) {
  MOLDAU_TRY_ASSIGN(connect_plan out, json_planner(schema).plan(schema.root(), false));
  // A whole record can do without a schema, so a list of types needs no union.
  const bool is_type_list =
      is_union(out.shape) && out.children.size() > 1 && out.children[0].branch.json == out.children[1].branch.json;
  if (is_type_list || out.shape.name() == any_json_name) return connect_plan();
  return out;
}

}  // namespace moldau::schema::json
