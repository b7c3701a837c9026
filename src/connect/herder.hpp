#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "connect/plugins.hpp"
#include "connect/references.hpp"
#include "connect/stores/configs.hpp"
#include "connect/stores/source_offsets.hpp"
#include "connect/stores/statuses.hpp"
#include "connect/tasks/sink.hpp"
#include "connect/tasks/source.hpp"
#include "connect/worker_config.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"

namespace moldau::connect {

/// What a worker is to run.
struct assignment {
  std::set<std::string> connectors;
  std::set<task_id> tasks;

  friend bool operator==(const assignment&, const assignment&) = default;
};

/// Runs a worker's share of connectors and tasks: compares what is configured and assigned with what runs, and takes
/// the steps between. One step at a time for each connector and each task; they don't wait for one another.
///
/// Lives on its world's core; plug-ins are called on worker threads, where they may block.
class herder final : public config_listener {
 public:
  struct options {
    rt::world& home;
    const worker_config& config;
    plugins& known;
    config_store& configs;
    status_store& statuses;
    source_offset_stores& offsets;
    /// Holds the ids of the topics that sinks read.
    offset_store& topic_ids;
    /// "host:port", as statuses name this worker.
    std::string worker_id;
    resolver resolve;
    /// Publishes a connector's task configurations. Default: into `configs`.
    std::function<rt::task<result<void>>(std::string, std::vector<properties>)> publish_tasks = {};
    /// For exactly-once sources: returns once the tasks of this version of a connector may start.
    std::function<rt::task<result<void>>(std::string, std::uint64_t)> admit_tasks = {};
  };

  explicit herder(options chosen);
  ~herder() override;

  /// Before anything runs, where the id isn't known earlier.
  void set_worker_id(std::string id) { in_.worker_id = std::move(id); }
  /// The stores have started.
  void start();
  /// Stops all that runs, and stores the last offsets.
  rt::task<void> stop();

  /// What is this worker's from now on; nothing: everything, as a standalone worker has it.
  void assign(std::optional<assignment> mine, std::int32_t generation);
  /// Stops these and returns when they have stopped.
  rt::task<void> give_up(assignment what);

  /// Returns once nothing is left to do for the connector, or after `longest`. Errors: why it couldn't start.
  rt::task<result<void>> settled(std::string connector, rt::duration longest);
  void restart_connector(const std::string& name);
  void restart_task(const task_id& which);

  /// Whether a task didn't stop in time: its thread was left alone, and may never end.
  [[nodiscard]] bool has_stuck_tasks() const { return has_stuck_tasks_; }

  /// Whether the task is one of this worker's.
  [[nodiscard]] bool runs(const task_id& which) const { return owns(which); }

  [[nodiscard]] bool runs_connector(const std::string& name) const { return owns(name); }

  struct running_task {
    task_id id;
    abi::plugin_kind kind;
    std::shared_ptr<const task_counts> counts;
  };
  /// For metrics.
  [[nodiscard]] std::vector<running_task> running_tasks() const;
  [[nodiscard]] std::size_t running_connectors() const;

  // config_listener
  void connector_changed(const std::string& name) override;
  void tasks_changed(const std::string& name) override;
  void target_changed(const std::string& name) override;
  void restart_asked(const restart_request& which) override;
  void level_changed(const std::string& logger, const std::string& level) override;

 private:
  enum class slot_state : std::uint8_t;
  struct connector_slot;
  struct task_slot;

  [[nodiscard]] bool owns(const std::string& connector) const {
    return !mine_ || mine_->connectors.contains(connector);
  }
  [[nodiscard]] bool owns(const task_id& which) const { return !mine_ || mine_->tasks.contains(which); }

  void look_at(const std::string& connector);
  void look_at(const task_id& which);
  void look_at_all();
  rt::task<void> tend(connector_slot& slot);
  rt::task<void> settle(connector_slot& slot);
  rt::task<void> start_connector(connector_slot& slot, configured_connector as);
  rt::task<void> stop_connector(connector_slot& slot);
  rt::task<result<void>> make_tasks(connector_slot& slot);
  rt::task<void> tend(task_slot& slot);
  rt::task<void> settle(task_slot& slot);
  rt::task<void> start_task(task_slot& slot, const configured_connector& as);
  /// Gives a task's thread the calls of kept_settings.hpp.
  void connect_kept_settings(environment& env);
  [[nodiscard]] rt::task<result<void>> keep_settings(const plugin& type, std::string connector, bool has_offsets);
  /// Gives a task's thread access to `options::topic_ids`.
  void connect_topic_ids(environment& env);
  /// Gives an exactly-once task's thread the calls that it makes before it reads.
  void connect_transactions(environment& env, const task_slot& slot);
  /// Wraps a call, so that any thread can have it run on the core.
  [[nodiscard]] std::function<std::future<result<void>>()> on_core(std::function<rt::task<result<void>>()> call);
  rt::task<void> stop_task(task_slot& slot);
  rt::task<void> store_offsets(task_slot& slot);
  rt::task<void> commit_regularly();

  void tell(const std::string& connector, std::string_view state, std::string trace, std::string version);
  void tell(const task_id& which, std::string_view state, std::string trace, std::string version);

  options in_;
  base::logger log_;
  std::optional<assignment> mine_;
  std::int32_t generation_ = 0;
  std::map<std::string, std::unique_ptr<connector_slot>> connectors_;
  std::map<task_id, std::unique_ptr<task_slot>> tasks_;
  rt::gate running_;
  /// Somebody has finished a step.
  rt::event changed_;
  bool is_stopping_ = false;
  bool has_stuck_tasks_ = false;
  std::unique_ptr<rt::timer> commit_timer_;
  std::unique_ptr<rt::timer> trim_timer_;
  /// Gone with this object: what threads that were left alone still say is dropped.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace moldau::connect
