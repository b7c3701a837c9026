#pragma once

#include <cstddef>
#include <string_view>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

/// The limits that docs/reference/broker.md states.
namespace moldau::schema {

inline constexpr std::size_t schema_bytes_max = std::size_t{1} << 20U;
/// Levels of brackets in a schema's text.
inline constexpr int schema_depth_max = 100;
/// Schemas that one schema uses, directly or not, and their bytes together.
inline constexpr std::size_t dependencies_max = 200;
inline constexpr std::size_t dependency_bytes_max = 8 * schema_bytes_max;
/// These apply to a schema together with its dependencies, and bound the memory that parsing takes.
inline constexpr std::size_t schema_values_max = 400'000;
inline constexpr std::size_t schema_tokens_max = 150'000;
/// Each name inside a namespace holds a copy of that namespace.
inline constexpr std::size_t full_names_bytes_max = 8 * schema_bytes_max;
/// Of a regular expression in a JSON Schema. A Unicode class such as \pL takes about 30 kB when it is parsed.
inline constexpr std::size_t pattern_bytes_max = std::size_t{16} << 10U;
inline constexpr std::size_t pattern_unicode_classes_max = 200;
/// Levels of a record's data, and of types that are reached through names.
inline constexpr int data_depth_max = 200;
/// Steps of one compatibility check. Names let a small schema describe a huge tree.
inline constexpr std::size_t check_steps_max = 1'000'000;
/// Types in a Connect schema, counting each use.
inline constexpr std::size_t connect_types_max = 50'000;

/// Errors: `message_too_large`.
[[nodiscard]] result<void> check_schema_size(std::string_view text);

/// An upper bound for the values in a text, which needn't be valid JSON.
[[nodiscard]] std::size_t count_json_values(std::string_view text);

/// Checks size and depth first. Errors: `message_too_large`, `invalid_argument`.
[[nodiscard]] result<connect::value> parse_schema_json(std::string_view text);

/// Bounds a recursive walk in depth and in steps.
class walk_budget {
 public:
  class level {
   public:
    explicit level(walk_budget& of) : of_(of) {
      ++of_.depth_;
      of_.spend(1);
      if (of_.depth_ > data_depth_max) of_.is_exhausted_ = true;
    }
    level(const level&) = delete;
    level& operator=(const level&) = delete;
    ~level() { --of_.depth_; }

   private:
    walk_budget& of_;
  };

  explicit walk_budget(std::size_t steps) : steps_left_(steps) {}

  void spend(std::size_t steps) {
    if (steps > steps_left_) is_exhausted_ = true;
    steps_left_ = is_exhausted_ ? 0 : steps_left_ - steps;
  }
  /// Stays true once it is.
  [[nodiscard]] bool is_exhausted() const { return is_exhausted_; }

 private:
  std::size_t steps_left_;
  int depth_ = 0;
  bool is_exhausted_ = false;
};

/// The error for a schema that can't be used.
[[nodiscard]] inline std::unexpected<error> invalid_schema(std::string why) {
  return fail(errc::invalid_argument, std::move(why));
}
[[nodiscard]] std::unexpected<error> too_many_full_names();
/// The error for data that doesn't fit its schema.
[[nodiscard]] inline std::unexpected<error> invalid_data(std::string why) {
  return fail(errc::malformed, std::move(why));
}
/// Adds the field's name to an error.
[[nodiscard]] std::unexpected<error> in_field(std::string_view name, const error& why);

}  // namespace moldau::schema
