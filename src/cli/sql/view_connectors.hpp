#pragma once

#include <map>
#include <optional>
#include <string>

#include "cli/services/connect.hpp"

namespace moldau::cli {

/// A materialized view as its workers know it.
struct view_connector {
  std::string name;
  std::map<std::string, std::string> config = {};
  /// One of Connect's states, or STALLED. A connector without a task is UNASSIGNED.
  std::string state = {};
  /// The task's error, stall or note.
  std::string message = {};
};

/// The views of a group of workers, through its REST API.
class view_connectors {
 public:
  /// Both must outlive this object.
  view_connectors(const context& in, const connector_arguments& worker) : in_(in), worker_(worker) {}

  /// Refuses the workers of another cluster.
  [[nodiscard]] result<void> check_cluster(const std::string& cluster_id) const;
  /// By the views' names.
  [[nodiscard]] result<std::map<std::string, view_connector>> list() const;
  [[nodiscard]] result<std::optional<view_connector>> find(const std::string& view) const;
  /// Errors: also if `is_new`, and a connector has that name.
  [[nodiscard]] result<void> store(const view_connector& connector, bool is_new) const;
  [[nodiscard]] result<void> pause(const view_connector& connector) const;
  [[nodiscard]] result<void> remove(const view_connector& connector) const;

 private:
  [[nodiscard]] result<json> call(const std::string& verb, const std::string& target, const json& body = {}) const;

  const context& in_;
  const connector_arguments& worker_;
};

}  // namespace moldau::cli
