#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "admin/manifest/resources.hpp"

namespace moldau::manifest {

/// The topics that one setting of a connector names.
struct topic_use {
  /// `mention`: the setting is no known one, so its value may belong to another system.
  enum class access : std::uint8_t { read, write, mention };

  access type;
  std::string setting;
  /// A name, in which `*` stands for any text. For `topics.regex`, Java's expression.
  std::string pattern;
  /// The settings say nothing about the names, so only the worker can tell them.
  bool is_unknown = false;

  [[nodiscard]] bool is_regex() const { return setting == "topics.regex"; }
  /// True also for an expression that can't be evaluated.
  [[nodiscard]] bool may_match(const std::string& topic) const;
};

/// The topics that a connector may use, judged from its settings.
[[nodiscard]] std::vector<topic_use> list_topic_uses(const std::string& name, const copy::setting_values& config);

/// For each topic of the cluster that the files use without declaring it, the reason, such as "connector a writes it".
[[nodiscard]] std::map<std::string, std::string> find_used_topics(const resources& files, const resources& cluster);

}  // namespace moldau::manifest
