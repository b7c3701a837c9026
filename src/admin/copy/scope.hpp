#pragma once

#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/values/java_pattern.hpp"

namespace moldau::copy {

/// The filters of a copy. Without names and patterns, it takes all topics. The members' names are a stored format.
struct scope {
  std::vector<std::string> topics = {};
  std::vector<std::string> patterns = {};
  std::vector<std::string> excluded = {};
  bool has_groups = true;
  bool has_acls = true;
  /// Patterns. Without any that choose, it takes all groups.
  std::vector<std::string> groups = {};
  std::vector<std::string> excluded_groups = {};
  /// Patterns of principals whose grants are left out. Their denials are copied.
  std::vector<std::string> excluded_principals = {};

  friend bool operator==(const scope&, const scope&) = default;
};

/// The filters of the way back. A choice of topics, groups or principals in `given` replaces the first direction's
/// filters of that kind. An exclusion of topics or groups adds to them.
[[nodiscard]] scope inherit_scope(scope given, const scope& first_direction);
/// "--exclude 'scratch-.*' --no-acls"
[[nodiscard]] std::string describe_scope(const scope& of);

/// Chooses topics, groups or principals by name. The default takes all. As in MirrorMaker, a pattern may be a list
/// with commas.
class name_filter {
 public:
  /// For topics. Errors: `invalid_argument` for a bad pattern, or for one that excludes a named topic.
  [[nodiscard]] static result<name_filter> make(const scope& of);
  /// The same, but a named topic is taken although a pattern excludes it.
  [[nodiscard]] static result<name_filter> make_preferring_names(const scope& of);
  [[nodiscard]] static result<name_filter> of_groups(const scope& of) {
    return make({.patterns = of.groups, .excluded = of.excluded_groups});
  }
  /// A pattern without a colon also matches the name behind "User:".
  [[nodiscard]] static result<name_filter> of_principals(const scope& of);

  /// Leaves out the names that begin with this, unless they are named.
  void exclude_prefix(std::string prefix) { excluded_prefix_ = std::move(prefix); }
  /// Errors: `invalid_argument` if a match exceeds its limits.
  [[nodiscard]] result<bool> includes(const std::string& name) const;
  [[nodiscard]] const std::set<std::string>& names() const { return names_; }
  [[nodiscard]] bool has_only_names() const { return !names_.empty() && patterns_.empty(); }
  /// A line for each pattern that matches none of the names. `kind` is such as "topic of the source".
  [[nodiscard]] std::vector<std::string> report_unmatched(const std::set<std::string>& names,
                                                          std::string_view kind) const;

 private:
  /// Each with its text as the user wrote it.
  using pattern_list = std::vector<std::pair<std::string, values::java_pattern>>;

  static result<pattern_list> compile(const std::vector<std::string>& lists, bool are_principals = false);
  static result<bool> matches_any(const pattern_list& patterns, const std::string& name);

  std::set<std::string> names_;
  pattern_list patterns_;
  pattern_list excluded_;
  std::string excluded_prefix_;
};

}  // namespace moldau::copy
