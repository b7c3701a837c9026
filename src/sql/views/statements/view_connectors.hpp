#pragma once

#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::views {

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
  /// Sends a request, and returns the response's body. It fails for a status other than success.
  using caller = std::function<result<nlohmann::json>(const std::string& verb, const std::string& target,
                                                      const nlohmann::json& body)>;

  /// `address` names the workers in messages.
  view_connectors(std::string address, caller send) : address_(std::move(address)), send_(std::move(send)) {}

  /// Refuses the workers of another cluster.
  [[nodiscard]] result<void> check_cluster(const std::string& cluster_id) const;
  /// By the views' names.
  [[nodiscard]] result<std::map<std::string, view_connector>> list() const;
  [[nodiscard]] result<std::optional<view_connector>> find(const std::string& view) const;
  /// Errors: also if `is_new`, and a connector has that name.
  [[nodiscard]] result<void> store(const view_connector& connector, bool is_new) const;
  /// The names of the connectors whose `topics` include this one.
  [[nodiscard]] result<std::vector<std::string>> list_sinks(const std::string& topic) const;
  [[nodiscard]] result<void> restart(const view_connector& connector) const;
  [[nodiscard]] result<void> pause(const view_connector& connector) const;
  [[nodiscard]] result<void> remove(const view_connector& connector) const;

 private:
  [[nodiscard]] result<nlohmann::json> call(const std::string& verb, const std::string& target,
                                            const nlohmann::json& body = {}) const {
    return send_(verb, target, body);
  }

  std::string address_;
  caller send_;
};

}  // namespace moldau::views
