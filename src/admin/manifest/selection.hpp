#pragma once

#include <set>
#include <string>
#include <vector>

#include "admin/manifest/resources.hpp"

namespace moldau::manifest {

/// Chooses resources by their names, or by the shell's wildcards. The default chooses none.
struct selection {
  std::vector<resource_id> patterns = {};
  std::set<resource_id> names = {};

  /// Reads scopes such as "topic:shop-*". Errors: `invalid_argument`.
  [[nodiscard]] static result<selection> parse(const std::vector<std::string>& scopes);

  [[nodiscard]] bool includes(kind type, const std::string& name) const;
  [[nodiscard]] bool is_empty() const { return patterns.empty() && names.empty(); }
  [[nodiscard]] bool has_kind(kind type) const;
  /// A warning for each pattern that matches none of these.
  [[nodiscard]] std::vector<std::string> report_unmatched(const std::set<resource_id>& existing) const;
};

/// A user matches by its name in the files, unless the pattern begins with "CN=".
[[nodiscard]] bool matches_pattern(const resource_id& pattern, const resource_id& id);

[[nodiscard]] std::set<resource_id> list_ids(const resources& all);

}  // namespace moldau::manifest
