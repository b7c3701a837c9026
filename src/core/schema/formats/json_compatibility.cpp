#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <set>
#include <tuple>

#include "core/schema/findings.hpp"
#include "core/schema/formats/json_document.hpp"

namespace moldau::schema::json {

using connect::value;

namespace {

/// A reader's use of these must equal the writer's.
constexpr std::string_view opaque_keywords[] = {"not",
                                                "if",
                                                "then",
                                                "else",
                                                "contains",
                                                "minContains",
                                                "maxContains",
                                                "propertyNames",
                                                "dependencies",
                                                "dependentRequired",
                                                "dependentSchemas",
                                                "unevaluatedItems",
                                                "unevaluatedProperties",
                                                "$dynamicRef",
                                                "$recursiveRef"};
constexpr std::string_view compared_keywords[] = {"$ref",
                                                  "allOf",
                                                  "anyOf",
                                                  "oneOf",
                                                  "type",
                                                  "enum",
                                                  "const",
                                                  "minimum",
                                                  "maximum",
                                                  "minLength",
                                                  "maxLength",
                                                  "pattern",
                                                  "multipleOf",
                                                  "minItems",
                                                  "maxItems",
                                                  "items",
                                                  "exclusiveMinimum",
                                                  "exclusiveMaximum",
                                                  "uniqueItems",
                                                  "prefixItems",
                                                  "required",
                                                  "properties",
                                                  "patternProperties",
                                                  "additionalProperties",
                                                  "minProperties",
                                                  "maxProperties"};

std::size_t constraint_count(const node& schema) {
  const auto is_used = [&](std::string_view keyword) { return schema.has(keyword); };
  return static_cast<std::size_t>(std::ranges::count_if(opaque_keywords, is_used) +
                                  std::ranges::count_if(compared_keywords, is_used));
}

std::span<const value> alternatives_of(const node& schema) {
  return schema[schema.has("oneOf") ? "oneOf" : "anyOf"].items();
}

std::optional<std::set<std::string>> choices_of(const node& schema) {
  if (schema.has("const")) return std::set{comparable_text(schema["const"])};
  if (!schema.has("enum")) return std::nullopt;
  std::set<std::string> out;
  for (const value& each : schema["enum"].items()) out.insert(comparable_text(each));
  return out;
}

/// Checks that each constraint of the reader follows from the writer's. In doubt it reports an incompatibility.
class subset_check {
 public:
  subset_check(const document& readers, const document& writers) : readers_(readers), writers_(writers) {}

  /// Only the writer's values of `types` count.
  void check(const node& reader, const node& writer, std::string_view name = {}, type_set types = all_types) {
    const findings::place here(found, name);
    found.budget.spend((reader.json->map_size() + writer.json->map_size() + reader["enum"].items().size() +
                        writer["enum"].items().size()) /
                       4);
    if (found.budget.is_exhausted()) return;
    types &= allowed_types(writer);
    if (types == 0 || (!reader.is_false() && constraint_count(reader) == 0)) return;
    // A recursive schema meets the same pair again.
    const auto [entry, is_new] = in_progress_.emplace(reader.json, writer.json, types);
    if (!is_new) return;
    compare(reader, writer, types);
    in_progress_.erase(entry);
  }

  findings found;

 private:
  bool accepts(const node& reader, const node& writer, type_set types) {
    return found.passes([&] { check(reader, writer, {}, types); });
  }

  std::optional<node> target_of(const document& in, const node& from) {
    const auto target = in.resolve(from);
    if (!target) found.add(target.error().message);
    return target ? std::optional(*target) : std::nullopt;
  }

  void compare(const node& reader, const node& writer, type_set types) {
    // A writer's values satisfy each of these parts, so one that the reader covers is enough.
    std::vector<node> parts;
    for (const value& each : writer["allOf"].items()) parts.push_back(writer.at(each));
    if (writer.has("$ref")) {
      if (const auto target = target_of(writers_, writer)) parts.push_back(*target);
    }
    if (constraint_count(writer) == 1) {
      if (parts.size() == 1) return check(reader, parts.front(), {}, types);
      for (const value& each : alternatives_of(writer)) check(reader, writer.at(each), {}, types);
      if (!alternatives_of(writer).empty()) return;
    }
    if (std::ranges::any_of(parts, [&](const node& each) { return accepts(reader, each, types); })) return;
    if (reader.has("$ref")) {
      if (const auto target = target_of(readers_, reader)) check(*target, writer, {}, types);
    }
    for (const value& each : reader["allOf"].items()) check(reader.at(each), writer, {}, types);
    for (const std::string_view keyword : {"oneOf", "anyOf"}) {
      if (reader.has(keyword)) compare_alternatives(reader, keyword, writer, types);
    }
    compare_keywords(reader, writer, types);
  }

  void compare_alternatives(const node& reader, std::string_view keyword, const node& writer, type_set types) {
    const auto branches = reader[keyword].items();
    const auto is_covered = [&](const node& written, type_set its_types) {
      return std::ranges::any_of(branches,
                                 [&](const value& each) { return accepts(reader.at(each), written, its_types); });
    };
    const auto own = writer[keyword].items().empty() ? alternatives_of(writer) : writer[keyword].items();
    if (!own.empty() && std::ranges::all_of(own, [&](const value& each) { return is_covered(writer.at(each), types); }))
      return;
    for (type_set one = 1; one < all_types; one <<= 1U) {
      if ((types & one) == 0 || is_covered(writer, one)) continue;
      // The branch of the same type has the most telling reasons.
      const auto similar = std::ranges::find_if(
          branches, [&](const value& each) { return (allowed_types(reader.at(each)) & one) != 0; });
      if (similar != branches.end()) check(reader.at(*similar), writer, {}, one);
      return found.add(fmt::format("no branch of the reader's \"{}\" takes all of the writer's values", keyword));
    }
  }

  void require(bool holds, std::string_view keyword) {
    if (!holds) found.add(fmt::format("the reader's \"{}\" is stricter than the writer's", keyword));
  }

  void compare_counts(const node& reader, const node& writer, std::string_view least, std::string_view most) {
    constexpr long double unlimited = std::numeric_limits<long double>::infinity();
    require(number_of(reader[least]).value_or(0) <= number_of(writer[least]).value_or(0), least);
    require(number_of(reader[most]).value_or(unlimited) >= number_of(writer[most]).value_or(unlimited), most);
  }

  void compare_keywords(const node& reader, const node& writer, type_set types) {
    if (reader.is_false()) return found.add("the reader allows nothing here, but the writer does");
    if ((types & ~allowed_types(reader)) != 0) return require(false, "type");
    const auto require_same = [&](std::string_view keyword) {
      if (reader.has(keyword)) require(comparable_text(reader[keyword]) == comparable_text(writer[keyword]), keyword);
    };
    if (const auto allowed = choices_of(reader); allowed && types != null_type) {
      const auto written = choices_of(writer);
      require(written && std::ranges::includes(*allowed, *written), "enum");
    }
    for (const std::string_view keyword : opaque_keywords) require_same(keyword);
    if ((types & number_types) != 0) {
      require(bound_of(reader, false) <= bound_of(writer, false), "minimum");
      require(bound_of(reader, true) <= bound_of(writer, true), "maximum");
      if (number_of(reader["multipleOf"]) > 0) {
        require(writer.has("multipleOf") && is_multiple(writer["multipleOf"], reader["multipleOf"]), "multipleOf");
      }
    }
    if ((types & string_type) != 0) {
      compare_counts(reader, writer, "minLength", "maxLength");
      require_same("pattern");
    }
    if ((types & array_type) != 0) {
      compare_counts(reader, writer, "minItems", "maxItems");
      require(!reader["uniqueItems"].boolean() || writer["uniqueItems"].boolean(), "uniqueItems");
      for (std::size_t i = 0; i <= std::max(tuple_size(reader), tuple_size(writer)) && !found.budget.is_exhausted();
           ++i) {
        check(item_schema(reader, i), item_schema(writer, i), "items");
      }
    }
    if ((types & object_type) != 0) compare_objects(reader, writer);
  }

  void compare_objects(const node& reader, const node& writer) {
    compare_counts(reader, writer, "minProperties", "maxProperties");
    found.budget.spend(reader["required"].items().size() + writer["required"].items().size());
    std::set<std::string_view> names;
    for (const value& each : writer["required"].items()) names.insert(each.text());
    for (const value& each : reader["required"].items()) {
      const value* const property = readers_.member(reader["properties"], each.text());
      if (names.contains(each.text()) || (property != nullptr && property->find("default") != nullptr)) continue;
      found.add(fmt::format("only the reader requires \"{}\", and it has no default", each.text()));
    }
    for (const std::string_view name : member_names(reader["properties"], writer["properties"])) {
      if (!found.budget.is_exhausted()) compare_property(reader, writer, name);
    }
    const auto for_pattern = [](const document& in, const node& schema, std::string_view pattern) {
      const value* const own = in.member(schema["patternProperties"], pattern);
      return own != nullptr ? schema.at(*own) : schema.child("additionalProperties");
    };
    for (const std::string_view pattern : member_names(reader["patternProperties"], writer["patternProperties"])) {
      check(for_pattern(readers_, reader, pattern), for_pattern(writers_, writer, pattern), pattern);
    }
    check(reader.child("additionalProperties"), writer.child("additionalProperties"), "additionalProperties");
  }

  std::set<std::string_view> member_names(const value& first, const value& second) {
    found.budget.spend(first.map_size() + second.map_size());
    std::set<std::string_view> out;
    for (const value* object : {&first, &second}) {
      for (std::size_t i = 0; i < object->map_size(); ++i) out.insert(object->map_key(i).text());
    }
    return out;
  }

  void compare_property(const node& reader, const node& writer, std::string_view name) {
    found.budget.spend(reader["patternProperties"].map_size() + writer["patternProperties"].map_size());
    const auto read = readers_.property_schemas(reader, name);
    const auto written = writers_.property_schemas(writer, name);
    if (!read || !written) return found.add((read ? written.error() : read.error()).message);
    const bool is_open = written->front().json == &writer["additionalProperties"] && !written->front().is_false() &&
                         constraint_count(written->front()) == 0;
    for (const node& each : *read) {
      if (written->size() == 1 && !is_open) {
        check(each, written->front(), name);
      } else if (std::ranges::none_of(*written, [&](const node& other) { return accepts(each, other, all_types); })) {
        found.add(
            is_open ? fmt::format("the reader adds the property \"{}\" to an open object, whose data may hold anything "
                                  "under that name; an object with \"additionalProperties\": false can grow",
                                  name)
                    : fmt::format("the reader is stricter about the property \"{}\"", name));
      }
    }
  }

  const document& readers_;
  const document& writers_;
  std::set<std::tuple<const value*, const value*, type_set>> in_progress_;
};

}  // namespace

std::vector<std::string> incompatibilities(const document& reader, const document& writer) {
  subset_check walk(reader, writer);
  walk.check(reader.root(), writer.root());
  return walk.found.take();
}

}  // namespace moldau::schema::json
