#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/core/result.hpp"

namespace moldau::connect {

/// What somebody wants of a connector.
enum class target_state : unsigned char { started, paused, stopped };
[[nodiscard]] std::string_view name(target_state state);
[[nodiscard]] std::optional<target_state> parse_target_state(std::string_view text);

/// A connector as it was configured.
struct configured_connector {
  properties config = {};
  target_state target = target_state::started;
  /// What its tasks run with, once the connector has said it.
  std::vector<properties> tasks = {};
  /// Whether all of the tasks' configurations are known; else they have to be made again.
  bool is_complete = true;
  /// Counts changes of `config`, and of `tasks`.
  std::uint64_t config_version = 0;
  std::uint64_t tasks_version = 0;
  /// The `config_version` that the tasks were made for.
  std::uint64_t tasks_made_for = 0;
};

struct restart_request {
  std::string connector;
  bool include_tasks = false;
  bool only_failed = false;
};

/// Told of every change, whoever made it, on the store's own core.
class config_listener {
 public:
  virtual ~config_listener() = default;
  /// The connector came, went or changed.
  virtual void connector_changed(const std::string& name) = 0;
  virtual void tasks_changed(const std::string& name) = 0;
  virtual void target_changed(const std::string& name) = 0;
  virtual void restart_asked(const restart_request& which) = 0;
  virtual void level_changed(const std::string& logger, const std::string& level) = 0;
};

/// The configurations of a cluster of workers. Lives on its world's core. What a call writes is in `connectors` once it
/// is ready, and the listener has been told.
class config_store {
 public:
  virtual ~config_store() = default;

  [[nodiscard]] virtual rt::task<result<void>> start(config_listener& to) = 0;
  [[nodiscard]] virtual rt::task<result<void>> put_connector(std::string name, properties config,
                                                             std::optional<target_state> target) = 0;
  [[nodiscard]] virtual rt::task<result<void>> remove_connector(std::string name) = 0;
  [[nodiscard]] virtual rt::task<result<void>> put_tasks(std::string name, std::vector<properties> tasks) = 0;
  [[nodiscard]] virtual rt::task<result<void>> put_target(std::string name, target_state target) = 0;
  [[nodiscard]] virtual rt::task<result<void>> ask_restart(restart_request which) = 0;
  [[nodiscard]] virtual rt::task<result<void>> put_level(std::string logger, std::string level) = 0;
  virtual rt::task<void> stop() = 0;

  [[nodiscard]] const std::map<std::string, configured_connector, std::less<>>& connectors() const {
    return connectors_;
  }
  /// Null if there is none.
  [[nodiscard]] const configured_connector* find(std::string_view name) const {
    const auto found = connectors_.find(name);
    return found == connectors_.end() ? nullptr : &found->second;
  }

 protected:
  // How a change is taken over; they tell the listener.
  void set_connector(const std::string& name, properties config);
  void drop_connector(const std::string& name);
  void set_tasks(const std::string& name, std::vector<properties> tasks);
  void set_target(const std::string& name, target_state target);

  config_listener* listener_ = nullptr;
  std::map<std::string, configured_connector, std::less<>> connectors_;
  /// Of connectors that aren't there yet.
  std::map<std::string, target_state, std::less<>> targets_;
  std::uint64_t versions_ = 0;
};

/// A standalone worker's: in memory, as in Kafka.
class memory_config_store final : public config_store {
 public:
  rt::task<result<void>> start(config_listener& to) override;
  rt::task<result<void>> put_connector(std::string name, properties config,
                                       std::optional<target_state> target) override;
  rt::task<result<void>> remove_connector(std::string name) override;
  rt::task<result<void>> put_tasks(std::string name, std::vector<properties> tasks) override;
  rt::task<result<void>> put_target(std::string name, target_state target) override;
  rt::task<result<void>> ask_restart(restart_request which) override;
  rt::task<result<void>> put_level(std::string logger, std::string level) override;
  rt::task<void> stop() override;
};

}  // namespace moldau::connect
