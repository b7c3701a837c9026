#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/schema/formats/parsed_schema.hpp"

namespace re2 {
class RE2;
}

/// JSON Schema, drafts 4 to 2020-12.
namespace moldau::schema::json {

/// A schema inside a document: an object, or a boolean. An absent one is null, and accepts everything.
struct node {
  const connect::value* json = nullptr;
  /// The document that holds it, against which its `$ref` is resolved.
  const connect::value* root = nullptr;

  [[nodiscard]] const connect::value& operator[](std::string_view keyword) const { return (*json)[keyword]; }
  [[nodiscard]] bool has(std::string_view keyword) const { return json->find(keyword) != nullptr; }
  /// `part` must lie inside the document.
  [[nodiscard]] node at(const connect::value& part) const { return {.json = &part, .root = root}; }
  [[nodiscard]] node child(std::string_view keyword) const { return at((*json)[keyword]); }
  [[nodiscard]] bool is_false() const { return *json == connect::value(false); }
};

/// A set of JSON's types, as bits.
using type_set = unsigned;
inline constexpr type_set null_type = 1, boolean_type = 2, integer_type = 4, fraction_type = 8, string_type = 16,
                          array_type = 32, object_type = 64, number_types = integer_type | fraction_type,
                          all_types = 127;

[[nodiscard]] type_set type_of(const connect::value& json);
/// The types that `type`, `enum` and `const` leave.
[[nodiscard]] type_set allowed_types(const node& schema);
[[nodiscard]] std::optional<long double> number_of(const connect::value& json);
/// Equal texts mean equal JSON: the order of members doesn't count, and 1.0 is 1.
[[nodiscard]] std::string comparable_text(const connect::value& json);
[[nodiscard]] bool is_multiple(const connect::value& number, const connect::value& factor);

/// A lower bound; an upper one is negated.
struct bound {
  long double limit;
  bool is_exclusive = false;

  friend auto operator<=>(const bound&, const bound&) = default;
};
/// The tighter of `minimum` and `exclusiveMinimum`, or of the maxima.
[[nodiscard]] bound bound_of(const node& schema, bool is_upper);

/// The schema of an array's item at that position.
[[nodiscard]] node item_schema(const node& schema, std::size_t index);
/// The number of positions that have a schema of their own.
[[nodiscard]] std::size_t tuple_size(const node& schema);

/// A schema with those that it refers to.
class document {
 public:
  document();
  ~document();
  [[nodiscard]] static result<std::unique_ptr<document>> parse(std::string_view text,
                                                               std::span<const dependency> dependencies);

  [[nodiscard]] node root() const { return {.json = &root_, .root = &root_}; }
  /// The target of the node's `$ref`. Nothing is fetched.
  [[nodiscard]] result<node> resolve(const node& from) const;
  /// Whether the keywords have the right types, and each `$ref` has a target.
  [[nodiscard]] result<void> check() const;
  /// Errors: RE2 can't run the pattern.
  [[nodiscard]] result<bool> matches(std::string_view pattern, std::string_view text) const;
  /// An object's member, found through an index; null if there is none.
  [[nodiscard]] const connect::value* member(const connect::value& object, std::string_view name) const;
  /// The schemas that apply to an object's property.
  [[nodiscard]] result<std::vector<node>> property_schemas(const node& schema, std::string_view name) const;

 private:
  result<void> check(const node& schema) const;
  void index_identifiers(const connect::value& part, const connect::value& root);

  connect::value root_;
  std::map<std::string, connect::value, std::less<>> dependencies_;
  /// By `$id`, and by document and "#anchor".
  std::map<std::pair<const connect::value*, std::string>, node> identified_;
  mutable std::map<std::string, std::unique_ptr<re2::RE2>, std::less<>> patterns_;
  mutable std::map<const connect::value*, std::map<std::string_view, const connect::value*>> indexes_;
};

/// Errors: `malformed`, with the first reason.
[[nodiscard]] result<void> validate(const document& schema, const connect::value& json);
/// Against a part of the document. Errors: also `invalid_argument` for a keyword that can't be checked.
[[nodiscard]] result<void> validate(const document& schema, const node& part, const connect::value& json);
[[nodiscard]] std::vector<std::string> incompatibilities(const document& reader, const document& writer);

/// A part of a document with the Connect schema of its values.
struct connect_plan {
  connect::schema shape = {};
  /// Set for a branch of a union.
  node branch = {};
  type_set types = all_types;
  /// The schema says "number" and names no float, so rounding would change the value.
  bool keeps_digits = false;
  /// The value, or one inside it, is read from its original text.
  bool needs_text = false;
  /// A struct's fields, a union's branches, an array's item, or a map's key and value.
  std::vector<connect_plan> children = {};
};

/// The plan has no shape if the document doesn't describe one.
[[nodiscard]] result<connect_plan> make_connect_plan(const document& schema);
/// `text` is the original of `json`. An undeclared property is an error, unless `has_undeclared` is given and gets set.
[[nodiscard]] result<connect::value> to_connect(const document& schema, const connect_plan& plan,
                                                const connect::value& json, std::string_view text,
                                                const connect_options& options, bool* has_undeclared = nullptr);
/// Appends the JSON text. Returns whether it holds the value of a union.
[[nodiscard]] result<bool> from_connect(const connect::schema& shape, const connect::value& from,
                                        const connect_options& options, std::string& to);
/// Whether the unions in `given` have their values in the same branches after being written and read.
[[nodiscard]] bool keeps_branches(const connect::value& given, const connect::value& read);

inline constexpr std::string_view union_struct_name = "io.confluent.connect.json.OneOf";
/// The name of a string that holds JSON which has no fixed shape.
inline constexpr std::string_view any_json_name = "moldau.data.Json";

[[nodiscard]] inline bool is_union(const connect::schema& shape) {
  return shape && shape.type() == connect::schema_type::structure && shape.name() == union_struct_name;
}
[[nodiscard]] inline bool is_any_json(const connect::schema& shape) {
  return shape.type() == connect::schema_type::string && shape.name() == any_json_name;
}

}  // namespace moldau::schema::json
