#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "cdc/core/options.hpp"
#include "core/values/java_pattern.hpp"
#include "moldau/connect/transform.hpp"

namespace moldau::connectors::cdc {

/// Debezium's ByLogicalTableRouter: sends the changes of several tables, such as shards, to one topic. Their schemas
/// are named after that topic, and their keys get a field that tells the tables apart.
class table_router final : public connect::transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<std::optional<record>> apply(record in) override;

 private:
  struct route {
    /// Empty: the records stay as they are.
    std::string topic;
    /// The value of the key's new field.
    value table;
    /// The last schema of each kind, and its replacement.
    std::pair<schema, schema> key;
    std::pair<schema, schema> envelope;
  };

  [[nodiscard]] result<route*> find_route(const std::string& topic);
  [[nodiscard]] result<void> change_key(route& to, record& one) const;
  void rename_envelope(route& to, record& one) const;

  settings settings_;
  values::java_pattern topics_;
  std::optional<values::java_pattern> tables_;
  /// Empty: keys get no new field.
  std::string key_field_;
  name_adjustment schema_names_ = name_adjustment::none;
  /// By the original topic.
  std::map<std::string, route> routes_;
};

}  // namespace moldau::connectors::cdc
