#pragma once

#include <map>

#include "core/values/java_pattern.hpp"
#include "mongodb/client/setting_table.hpp"

namespace moldau::connectors::mongodb {

/// Names a collection's topic by `topic.prefix`, `topic.suffix`, `topic.separator` and `topic.namespace.map`.
class topic_mapper {
 public:
  [[nodiscard]] static result<topic_mapper> from(const settings& with);

  /// Valid until the next call.
  [[nodiscard]] result<std::string_view> topic_of(std::string_view database, std::string_view collection);

 private:
  [[nodiscard]] result<std::string> expand(std::string_view pattern, const collection_id& id) const;
  [[nodiscard]] result<std::string> mapped_name(const collection_id& id) const;

  std::string prefix_;
  std::string suffix_;
  std::string separator_;
  /// With "*" too.
  std::map<std::string, std::string> by_name_;
  std::vector<std::pair<values::java_pattern, std::string>> by_pattern_;

  collection_id last_id_;
  std::string last_topic_;
};

}  // namespace moldau::connectors::mongodb
