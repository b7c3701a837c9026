#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "core/schema/findings.hpp"
#include "core/schema/formats/json_document.hpp"

namespace moldau::schema::json {

using connect::value;
using connect::value_kind;

namespace {

constexpr std::size_t validation_steps_max = 10'000'000;

class validator {
 public:
  explicit validator(const document& of) : document_(of) {}

  void check(const node& schema, const value& json, std::string_view name = {}) {
    const findings::place here(found, name);
    found.budget.spend(schema.json->map_size() + schema["enum"].items().size());
    if (found.budget.is_exhausted()) return;
    for (const std::string_view keyword :
         {"unevaluatedProperties", "unevaluatedItems", "$dynamicRef", "$recursiveRef"}) {
      if (schema.has(keyword)) failure = error{errc::invalid_argument, fmt::format("\"{}\" can't be checked", keyword)};
    }
    if ((allowed_types(schema) & type_of(json)) == 0) return found.add("the schema allows no value of this type");
    if (schema.has("$ref")) {
      if (const auto target = usable(document_.resolve(schema))) check(*target, json);
    }
    check_choices(schema, json);
    check_combinations(schema, json);
    if (const auto number = number_of(json)) check_number(schema, json, *number);
    if (json.kind() == value_kind::string) check_string(schema, json.text());
    if (json.kind() == value_kind::array) check_array(schema, json.items());
    if (json.kind() == value_kind::map) check_object(schema, json);
  }

  findings found{validation_steps_max};
  /// The schema's fault; "not" must not turn it into a success.
  std::optional<error> failure;

 private:
  template <typename T>
  std::optional<T> usable(result<T> outcome) {
    if (outcome) return *std::move(outcome);
    failure = std::move(outcome).error();
    return std::nullopt;
  }

  bool accepts(const node& schema, const value& json) {
    return found.passes([&] { check(schema, json); });
  }

  void require(bool holds, std::string_view keyword) {
    if (!holds) found.add(fmt::format("the value violates \"{}\"", keyword));
  }

  void check_count(const node& schema, std::string_view least, std::string_view most, std::size_t count) {
    require(static_cast<long double>(count) >= number_of(schema[least]).value_or(0), least);
    require(static_cast<long double>(count) <= number_of(schema[most]).value_or(count), most);
  }

  void check_choices(const node& schema, const value& json) {
    if (!schema.has("const") && !schema.has("enum")) return;
    const std::string text = comparable_text(json);
    const auto is_equal = [&](const value& other) { return comparable_text(other) == text; };
    if (schema.has("const")) require(is_equal(schema["const"]), "const");
    if (schema.has("enum")) require(std::ranges::any_of(schema["enum"].items(), is_equal), "enum");
  }

  void check_combinations(const node& schema, const value& json) {
    const auto is_accepted = [&](const value& branch) { return accepts(schema.at(branch), json); };
    for (const value& each : schema["allOf"].items()) check(schema.at(each), json);
    if (schema.has("anyOf")) require(std::ranges::any_of(schema["anyOf"].items(), is_accepted), "anyOf");
    if (schema.has("oneOf")) require(std::ranges::count_if(schema["oneOf"].items(), is_accepted) == 1, "oneOf");
    if (schema.has("not")) require(!is_accepted(schema["not"]), "not");
    if (schema.has("if")) check(schema.child(is_accepted(schema["if"]) ? "then" : "else"), json);
  }

  void check_number(const node& schema, const value& json, long double number) {
    require(bound{number} >= bound_of(schema, false), "minimum");
    require(bound{-number} >= bound_of(schema, true), "maximum");
    if (number_of(schema["multipleOf"]) > 0) require(is_multiple(json, schema["multipleOf"]), "multipleOf");
  }

  void check_string(const node& schema, std::string_view text) {
    const auto characters = std::ranges::count_if(text, [](unsigned char each) { return (each & 0xc0U) != 0x80; });
    check_count(schema, "minLength", "maxLength", static_cast<std::size_t>(characters));
    if (schema.has("pattern"))
      require(usable(document_.matches(schema["pattern"].text(), text)).value_or(true), "pattern");
  }

  void check_array(const node& schema, std::span<const value> items) {
    check_count(schema, "minItems", "maxItems", items.size());
    std::set<std::string> seen;
    for (std::size_t i = 0; i < items.size() && !found.budget.is_exhausted(); ++i) {
      check(item_schema(schema, i), items[i], std::to_string(i));
      if (schema["uniqueItems"].boolean()) require(seen.insert(comparable_text(items[i])).second, "uniqueItems");
    }
    if (!schema.has("contains")) return;
    const auto count =
        std::ranges::count_if(items, [&](const value& each) { return accepts(schema.child("contains"), each); });
    require(count > 0 || schema.has("minContains"), "contains");
    check_count(schema, "minContains", "maxContains", static_cast<std::size_t>(count));
  }

  void check_object(const node& schema, const value& json) {
    check_count(schema, "minProperties", "maxProperties", json.map_size());
    std::set<std::string_view> names;
    for (std::size_t i = 0; i < json.map_size(); ++i) names.insert(json.map_key(i).text());
    const auto require_all = [&](const value& required) {
      found.budget.spend(required.items().size());
      for (const value& each : required.items()) {
        if (!names.contains(each.text())) found.add(fmt::format("the property \"{}\" is missing", each.text()));
      }
    };
    require_all(schema["required"]);
    for (std::size_t i = 0; i < json.map_size() && !found.budget.is_exhausted(); ++i) {
      const std::string_view name = json.map_key(i).text();
      for (const node& each : usable(document_.property_schemas(schema, name)).value_or(std::vector<node>())) {
        check(each, json.map_value(i), name);
      }
      if (schema.has("propertyNames")) check(schema.child("propertyNames"), json.map_key(i), name);
      for (const std::string_view keyword : {"dependencies", "dependentRequired", "dependentSchemas"}) {
        const value* const more = document_.member(schema[keyword], name);
        if (more != nullptr) more->kind() == value_kind::array ? require_all(*more) : check(schema.at(*more), json);
      }
    }
  }

  const document& document_;
};

}  // namespace

result<void> validate(const document& schema, const value& json) {
  return validate(schema, schema.root(), json);
}

result<void> validate(const document& schema, const node& part, const value& json) {
  validator walk(schema);
  walk.check(part, json);
  if (walk.failure) return std::unexpected(*walk.failure);
  const std::vector<std::string> reasons = walk.found.take();
  return reasons.empty() ? result<void>() : invalid_data("the JSON doesn't fit its schema " + reasons.front());
}

}  // namespace moldau::schema::json
