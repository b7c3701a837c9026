#pragma once

#include <optional>

#include "cdc/core/basics.hpp"
#include "core/values/java_pattern.hpp"

namespace moldau::connectors::cdc {

/// Regular expressions separated by commas. Each must match a whole name, without regard to case.
class pattern_list {
 public:
  /// A comma inside brackets of any kind, or after a backslash, belongs to the expression.
  [[nodiscard]] static result<pattern_list> compile(std::string_view text);

  [[nodiscard]] bool empty() const { return patterns_.empty(); }
  [[nodiscard]] const std::vector<values::java_pattern>& patterns() const { return patterns_; }
  /// The index of the first expression that matches. Errors: a match exceeded its limits.
  [[nodiscard]] result<std::optional<std::size_t>> find(std::string_view name) const;
  [[nodiscard]] result<bool> matches(std::string_view name) const;

 private:
  std::vector<values::java_pattern> patterns_;
};

/// A pair of settings such as `table.include.list` and `table.exclude.list`.
struct name_filter {
  pattern_list included;
  pattern_list excluded;

  [[nodiscard]] result<bool> admits(std::string_view name) const;
};

}  // namespace moldau::connectors::cdc
