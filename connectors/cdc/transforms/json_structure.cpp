#include "cdc/transforms/json_structure.hpp"

#include "core/values/json.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr int expansion_depth_max = 100;

using json_samples = std::vector<const value*>;

class json_expander {
 public:
  explicit json_expander(const json_expansion& how) : how_(how) {}

  /// One schema for all values at one path of the document. None if they are left out.
  result<schema> infer(json_samples samples, const std::string& name, int depth) const {
    if (depth > expansion_depth_max) return bad_data("it is nested too deeply");
    std::erase_if(samples, [](const value* one) { return one->is_null(); });
    if (samples.empty()) return how_.keeps_nulls ? schema::bytes().optional() : schema();
    const auto all_are = [&](auto... kinds) {
      return std::ranges::all_of(samples, [&](const value* one) { return ((one->kind() == kinds) || ...); });
    };
    if (all_are(value_kind::map)) return infer_structure(samples, name, depth);
    if (all_are(value_kind::array)) return infer_array(samples, name, depth);
    if (all_are(value_kind::string)) return schema::string().optional();
    if (all_are(value_kind::boolean)) return schema::boolean().optional();
    const auto are_within = [&](std::int64_t least, std::int64_t most) {
      return std::ranges::all_of(samples,
                                 [&](const value* one) { return one->integer() >= least && one->integer() <= most; });
    };
    if (all_are(value_kind::int64))
      return (are_within(INT32_MIN, INT32_MAX) ? schema::int32() : schema::int64()).optional();
    constexpr std::int64_t exact_max = std::int64_t{1} << 53U;
    if (all_are(value_kind::int64, value_kind::float64) && are_within(-exact_max, exact_max)) {
      return schema::float64().optional();
    }
    return bad_data(name + " has values of different types, or a number with too many digits");
  }

  [[nodiscard]] value convert(const value& from, const schema& type) const {
    if (from.is_null()) return from;
    if (type.type() == schema_type::int32) return static_cast<std::int32_t>(from.integer());
    if (type.type() == schema_type::float64) return from.number();
    std::vector<value> parts;
    if (type.type() == schema_type::array) {
      for (const value& item : from.items()) parts.push_back(convert(item, type.items()));
      return value::array(parts);
    }
    if (type.type() != schema_type::structure) return from;
    parts.resize(type.field_count());
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      const auto index = type.index_of(adjusted_name(from.map_key(i).text(), how_.names, false));
      if (index) parts[*index] = convert(from.map_value(i), type.field_type(*index));
    }
    return value::structure(type, parts);
  }

 private:
  result<schema> infer_structure(const json_samples& objects, const std::string& name, int depth) const {
    std::vector<std::string_view> order;
    std::map<std::string_view, json_samples> members;
    for (const value* const object : objects) {
      for (std::size_t i = 0; i < object->map_size(); ++i) {
        json_samples& samples = members[object->map_key(i).text()];
        if (samples.empty()) order.push_back(object->map_key(i).text());
        samples.push_back(&object->map_value(i));
      }
    }
    schema_parts out{.type = schema_type::structure, .is_optional = true, .name = name};
    std::map<std::string, std::string_view> names;
    for (const std::string_view member : order) {
      std::string field = adjusted_name(member, how_.names, false);
      if (!names.emplace(field, member).second) return bad_data("two members would be called " + field);
      MOLDAU_TRY_ASSIGN(schema type, infer(members[member], join({name, field}, "."), depth + 1));
      if (type) out.fields.emplace_back(std::move(field), std::move(type));
    }
    return schema(out);
  }

  result<schema> infer_array(const json_samples& arrays, const std::string& name, int depth) const {
    json_samples items;
    for (const value* const array : arrays) {
      for (const value& item : array->items()) items.push_back(&item);
    }
    if (items.empty())
      return how_.keeps_empty_arrays ? schema::array(schema::string().optional()).optional() : schema();
    MOLDAU_TRY_ASSIGN(schema type, infer(items, name, depth + 1));
    if (!type) return bad_data(name + " has items whose type is unknown");
    // Debezium makes the items required if it has to merge their schemas.
    const auto has_members = [&](const value* one) { return one->map_size() == items[0]->map_size(); };
    if (type.type() == schema_type::structure && std::ranges::none_of(items, &value::is_null) &&
        !std::ranges::all_of(items, has_members)) {
      type = type.optional(false);
    }
    return schema::array(type).optional();
  }

  const json_expansion& how_;
};

}  // namespace

result<connect::typed_value> expand_json(std::string_view text, const std::string& name, const json_expansion& how) {
  MOLDAU_TRY_ASSIGN(const value document, values::parse_json(text));
  if (document.kind() != value_kind::map && document.kind() != value_kind::array) {
    return bad_data("it is neither an object nor an array");
  }
  const json_expander expander(how);
  MOLDAU_TRY_ASSIGN(const schema type, expander.infer({&document}, name, 0));
  if (!type) return bad_data("it is an empty array");
  return connect::typed_value{type, expander.convert(document, type)};
}

}  // namespace moldau::connectors::cdc
