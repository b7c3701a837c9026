#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

namespace moldau::connectors {

/// Finds different names that a lossy mapping turns into one, such as two tables that get the same topic.
class name_collisions {
 public:
  /// Notes that `source` becomes `target`. Returns another source of that target, once for each colliding source.
  [[nodiscard]] std::optional<std::string> add(const std::string& source, const std::string& target) {
    if (sources_.size() >= targets_max) sources_.clear();
    std::set<std::string>& known = sources_[target];
    if (!known.insert(source).second || known.size() == 1) return std::nullopt;
    return *known.begin() == source ? *known.rbegin() : *known.begin();
  }

 private:
  /// Bounds the memory where names come and go.
  static constexpr std::size_t targets_max = 100'000;

  std::map<std::string, std::set<std::string>> sources_;
};

}  // namespace moldau::connectors
