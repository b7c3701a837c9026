#pragma once

#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "moldau/connect/connector.hpp"
#include "moldau/connect/transform.hpp"

namespace moldau::connect {

/// A transform of a record's key or value: `…$Key` or `…$Value`. Its configuration is the same for both.
class part_transform : public transform {
 public:
  result<std::optional<record>> apply(record in) final {
    auto out = change({is_key_ ? in.key_schema : in.value_schema, is_key_ ? in.key : in.value}, in);
    if (!out) return std::unexpected(std::move(out).error());
    (is_key_ ? in.key_schema : in.value_schema) = std::move(out->schema);
    (is_key_ ? in.key : in.value) = std::move(out->value);
    return in;
  }

 protected:
  /// Gives the part's new value; may change the rest of the record, too.
  [[nodiscard]] virtual result<typed_value> change(typed_value part, record& whole) = 0;

  bool is_key_ = false;
};

[[nodiscard]] inline std::unexpected<error> duplicate_field(std::string_view name) {
  return bad_data("Two fields would have the name " + std::string(name));
}

template <typename Transform>
class of_key : public Transform {
 public:
  of_key() { this->is_key_ = true; }
};

/// Caches the schema that a transform makes of each input schema, so that converters see the same object every time.
class schema_memory {
 public:
  /// `make` returns `result<schema_parts>`. Errors: those of `make`, and `bad_data` for two fields of one name.
  template <typename Make>
  [[nodiscard]] result<schema> get(const schema& from, Make make) {
    if (const auto found = made_.find(from.raw()); found != made_.end()) return found->second.second;
    MOLDAU_TRY_ASSIGN(const schema_parts parts, result<schema_parts>(make()));
    std::set<std::string_view> names;
    for (const auto& [name, type] : parts.fields) {
      if (!names.insert(name).second) return duplicate_field(name);
    }
    if (made_.size() >= 64) made_.clear();
    return made_.emplace(from.raw(), std::pair(from, schema(parts))).first->second.second;
  }

 private:
  std::unordered_map<abi::schema*, std::pair<schema, schema>> made_;
};

/// Transforms find a field by its position in the schema. Errors: `bad_data` if the value has other fields.
[[nodiscard]] inline result<void> check_structure(const schema& type, const value& of) {
  const schema& own = of.type();
  if (own && own.is(type)) return {};
  bool is_same = own && type.type() == schema_type::structure && own.field_count() == type.field_count();
  for (std::size_t i = 0; is_same && i < type.field_count(); ++i) is_same = own.field_name(i) == type.field_name(i);
  if (is_same) return {};
  return bad_data("The value doesn't have the fields of its schema");
}

/// Errors: `bad_data` unless `part` is a structure with a schema, or a map without one.
[[nodiscard]] inline result<void> need_fields(const typed_value& part) {
  const value_kind kind = part.value.kind();
  if (part.schema && kind == value_kind::structure) return check_structure(part.schema, part.value);
  if (!part.schema && kind == value_kind::map) return {};
  return bad_data(part.schema ? "Only Struct objects supported here"
                              : "Only Map objects supported in absence of schema");
}

[[nodiscard]] inline std::vector<value::entry> entries_of(const value& map) {
  std::vector<value::entry> entries;
  entries.reserve(map.map_size());
  for (std::size_t i = 0; i < map.map_size(); ++i) entries.emplace_back(map.map_key(i), map.map_value(i));
  return entries;
}

/// Java's `Map.put`.
inline void put_entry(std::vector<value::entry>& entries, std::string_view name, value content) {
  value key(name);
  const auto found = std::ranges::find(entries, key, &value::entry::first);
  if (found == entries.end()) {
    entries.emplace_back(std::move(key), std::move(content));
  } else {
    found->second = std::move(content);
  }
}

/// A `config_key::check` for lists that need an item.
[[nodiscard]] inline std::string check_not_empty(std::string_view list) {
  return detail::trim(list).empty() ? "it must not be empty" : "";
}

/// A structure's schema without its fields, as Kafka's transforms rebuild it: "optional" and the default are gone.
[[nodiscard]] inline schema_parts basics_of(const schema& from) {
  return {.type = schema_type::structure,
          .name = std::string(from.name()),
          .doc = std::string(from.doc()),
          .version = from.version(),
          .parameters = from.parts().parameters};
}

/// A field's value; its default where it is null and `replaces_null` says so.
[[nodiscard]] inline value field_value(const value& of, std::size_t index, bool replaces_null) {
  const value& field = of.items()[index];
  if (!field.is_null() || !replaces_null) return field;
  return of.type().field_type(index).default_value().value_or(value());
}

[[nodiscard]] inline config_key replace_null_key() {
  return {.name = "replace.null.with.default",
          .type = config_type::boolean,
          .default_value = "false",
          .doc = "Whether null fields that have a default become that."};
}

}  // namespace moldau::connect
