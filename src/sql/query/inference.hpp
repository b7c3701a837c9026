#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/logical_types.hpp"
#include "sql/query/column.hpp"

namespace moldau::sql {

inline constexpr std::int64_t seconds_per_day = 86'400;

[[nodiscard]] inline bool has_fields(const connect::value& one) {
  return one.kind() == connect::value_kind::structure || one.kind() == connect::value_kind::map;
}

/// The kind that holds this time; nothing if `logical` is no date, time or duration.
[[nodiscard]] std::optional<type_kind> time_kind_of(values::logical_kind logical, const values::exact_time& time = {});

/// The kind that holds the values of both; in the worst case JSON.
[[nodiscard]] type_kind common_kind(type_kind a, type_kind b);

/// Finds a type that holds all the given values exactly, and has the fields of all the given schemas.
class type_inference {
 public:
  /// Objects with more different names are dictionaries rather than rows, and become JSON.
  static constexpr std::size_t fields_max = 2000;

  /// The defaults of later schemas replace those of earlier ones.
  void add_schema(const connect::schema& schema);
  /// The rows are a captured table's, whose defaults say nothing about its older rows.
  void mark_captured() { is_captured_ = true; }
  /// `schema` may be none.
  void add(const connect::schema& schema, const connect::value& value);

  /// A structure's fields avoid the names in `taken`.
  [[nodiscard]] column to_column(unique_names taken = {}) const;

 private:
  /// Returns whether the type now has that kind.
  bool widen(type_kind kind);
  void add_value(const connect::schema& schema, const connect::value& value);
  void add_number(const connect::value& number);
  void add_mixed(const connect::value& value);
  void describe_mixed(column& out) const;
  void add_entries(const connect::schema& schema, const connect::value& map);
  type_inference& child(std::string_view field);
  void choose_number_type(column& out) const;
  [[nodiscard]] column make_column(unique_names taken, bool is_captured) const;

  std::optional<type_kind> kind_;
  int depth_ = 0;
  std::string field_;
  connect::typed_value default_value_;
  connect::schema last_schema_;
  std::vector<type_inference> children_;
  std::map<std::string, std::size_t, std::less<>> child_indexes_;

  /// The most digits before the point: in the values, and in the schemas or in any 64-bit integer.
  std::int64_t whole_digits_ = 0;
  std::int64_t declared_whole_digits_ = 20;
  std::int64_t scale_ = 0;
  bool fits_double_ = true;
  bool is_declared_decimal_ = false;
  /// Whether all times are between 1677 and 2262.
  bool fits_nanoseconds_ = true;
  /// A schema has this field, but leaves its type open.
  bool is_open_ = false;
  bool is_required_ = false;
  bool is_header_ = false;
  bool is_captured_ = false;
  /// The kinds of values that the field has had beside text.
  bool has_numbers_ = false;
  bool has_others_ = false;
  bool has_booleans_ = false;
  text_census texts_;
};

}  // namespace moldau::sql
