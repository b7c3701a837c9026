#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"
#include "moldau/schema/definition.hpp"

namespace moldau::schema::avro {

enum class kind : std::uint8_t {
  null,
  boolean,
  int32,
  int64,
  float32,
  float64,
  bytes,
  string,
  record,
  enumeration,
  fixed,
  array,
  map,
  union_of,
};

struct type;

struct field {
  /// Text; a value, so that decoded records share it.
  connect::value name;
  const avro::type* type = nullptr;
  std::optional<connect::value> default_json = {};
  std::vector<std::string> aliases = {};
  /// Members of its JSON object that have no place above, such as "doc".
  connect::value properties = {};
};

struct type {
  avro::kind kind = kind::null;
  /// The full name of a record, enum or fixed.
  std::string name = {};
  std::vector<std::string> aliases = {};
  std::vector<field> fields = {};
  std::vector<std::string> symbols = {};
  /// Positions of fields or symbols by name, and of branches by label.
  std::map<std::string, std::size_t, std::less<>> positions = {};
  std::vector<const type*> branches = {};
  /// Of an array or a map.
  const type* items = nullptr;
  /// Of a fixed.
  std::size_t size_bytes = 0;
  /// Set for a decimal. Precision 0 is unlimited.
  std::optional<std::int32_t> scale = {};
  std::int32_t precision = 0;
  /// Members of its JSON object that have no place above, such as "doc" and "logicalType".
  connect::value properties = {};
  /// Defined by a referenced schema.
  bool is_imported = false;

  /// The full name, or else "int", "array" and so on.
  [[nodiscard]] std::string_view label() const;
  /// The label without a namespace.
  [[nodiscard]] std::string_view short_label() const;
  [[nodiscard]] std::optional<std::size_t> position_of(std::string_view member) const;
  /// Whether a union has at most one branch beside null.
  [[nodiscard]] bool is_simple_union() const { return branches.size() - positions.count("null") <= 1; }
};

/// Whether it may name a field, a symbol or, without its namespace, a type.
[[nodiscard]] bool is_valid_name(std::string_view name);

/// A parsed Avro schema, which owns its types. Immutable.
class type_tree {
 public:
  /// Defaults aren't checked here, because registries hold schemas with wrong ones: see `check_defaults`.
  /// Errors: `invalid_argument`, `message_too_large`.
  [[nodiscard]] static result<std::unique_ptr<const type_tree>> parse(std::string_view text,
                                                                      std::span<const dependency> dependencies = {});

  [[nodiscard]] const type& root() const { return *root_; }
  /// The schema without white space and with members in the order of Avro's Java library. It keeps docs, defaults and
  /// other properties; `normalize` sorts the latter.
  [[nodiscard]] std::string print(bool normalize) const;
  /// The same with the definitions of referenced types. Errors: `invalid_argument` if it is nested too deeply.
  [[nodiscard]] result<std::string> print_resolved(bool normalize) const;
  /// Errors: `invalid_argument` for a field whose default doesn't fit its type.
  [[nodiscard]] result<void> check_defaults() const;

 private:
  class parser;

  std::deque<type> types_;
  const type* root_ = nullptr;
};

}  // namespace moldau::schema::avro
