#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "core/config/broker_config.hpp"
#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/tiering/async_store.hpp"
#include "testing/sim/host.hpp"

namespace moldau::broker {
class node;
}  // namespace moldau::broker

namespace moldau::scenarios {

/// A whole broker as the program of a simulated host: what `moldau start` does, with its end in the scenario's hands.
class broker_process {
 public:
  /// `properties` is the text of a server.properties file.
  broker_process(testing::sim::host& on, const std::string& properties);
  broker_process(const broker_process&) = delete;
  broker_process& operator=(const broker_process&) = delete;

  [[nodiscard]] testing::sim::host& host() { return host_; }
  void start();
  /// A new process over the disk as it is; one that still runs is killed.
  void restart();
  /// The properties of the next process.
  void reconfigure(const std::string& properties);
  /// For properties that switch tiered storage on.
  using store_maker = std::function<std::unique_ptr<tiering::async_store>(rt::world&)>;
  void set_object_store(store_maker connect) { connect_store_ = std::move(connect); }
  /// Asks for a clean stop, as SIGTERM does. The process exits by itself.
  void stop();

  /// While it is ready.
  [[nodiscard]] broker::node* node() const { return node_; }
  /// Its listeners answer, and it hasn't been asked to stop.
  [[nodiscard]] bool ready() const { return host_.running() && ready_ && !stop_wanted_; }
  /// Why it stopped or didn't start by itself; nothing if it didn't.
  [[nodiscard]] const std::optional<error>& failure() const { return failure_; }

 private:
  rt::task<void> run(testing::sim::host& on);

  testing::sim::host& host_;
  std::shared_ptr<const config::broker_config> config_;
  store_maker connect_store_;
  rt::event* wake_ = nullptr;
  broker::node* node_ = nullptr;
  bool was_started_ = false;
  bool ready_ = false;
  bool stop_wanted_ = false;
  std::optional<error> failure_;
};

}  // namespace moldau::scenarios
