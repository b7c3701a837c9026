#pragma once

#include <set>
#include <string>
#include <vector>

#include "data/java_pattern.hpp"

namespace moldau::backup {

/// The topics that `--topic` and `--exclude` select.
class topic_choice {
 public:
  /// Without names, all topics that no pattern matches. Errors: `invalid_argument` for a bad pattern, or for one that
  /// matches a named topic.
  [[nodiscard]] static result<topic_choice> make(const std::vector<std::string>& names,
                                                 const std::vector<std::string>& excluded);

  /// Errors: `invalid_argument` if a match exceeds its limits.
  [[nodiscard]] result<bool> includes(const std::string& topic) const;

 private:
  std::set<std::string> names_;
  std::vector<data::java_pattern> excluded_;
};

}  // namespace moldau::backup
