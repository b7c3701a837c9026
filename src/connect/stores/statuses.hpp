#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "connect/tasks/environment.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"

namespace moldau::connect {

/// How a connector or a task is doing, as Kafka Connect keeps it.
struct status {
  /// RUNNING, PAUSED, STOPPED, FAILED, UNASSIGNED, RESTARTING.
  std::string state;
  std::string trace = {};
  std::string worker_id = {};
  std::int32_t generation = 0;
  std::string version = {};

  friend bool operator==(const status&, const status&) = default;
};

/// Statuses of all workers' connectors and tasks, and the topics that they use. Lives on its world's core; by itself it
/// keeps them in memory, as a standalone worker does.
class status_store {
 public:
  virtual ~status_store() = default;

  [[nodiscard]] virtual rt::task<result<void>> start() { co_return result<void>(); }
  virtual rt::task<void> stop() { co_return; }
  /// Waits until the statuses put so far are stored, or until the timeout.
  virtual rt::task<void> flush(rt::duration) { co_return; }

  /// Nothing: it is gone. Written in time, in order.
  virtual void put_connector(const std::string& name, std::optional<status> what) { set_connector(name, what); }
  virtual void put_task(const task_id& which, std::optional<status> what) { set_task(which, what); }
  virtual void add_topic(const task_id& user, const std::string& topic, std::int64_t) {
    set_topic(user.connector, topic, true);
  }
  virtual void forget_topic(const std::string& connector, const std::string& topic) {
    set_topic(connector, topic, false);
  }

  /// Null if nothing is known.
  [[nodiscard]] const status* connector(std::string_view name) const;
  [[nodiscard]] const status* task(const task_id& which) const;
  [[nodiscard]] std::map<std::int32_t, status> tasks_of(const std::string& connector) const;
  [[nodiscard]] std::set<std::string> topics_of(std::string_view connector) const;

 protected:
  void set_connector(const std::string& name, const std::optional<status>& what);
  void set_task(const task_id& which, const std::optional<status>& what);
  void set_topic(const std::string& connector, const std::string& topic, bool is_used);

 private:
  std::map<std::string, status, std::less<>> connectors_;
  std::map<task_id, status> tasks_;
  std::map<std::string, std::set<std::string>, std::less<>> topics_;
};

}  // namespace moldau::connect
