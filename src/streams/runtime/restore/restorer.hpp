#pragma once

#include <chrono>
#include <cstdint>
#include <stop_token>
#include <string>
#include <utility>

#include "core/rt/task.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/live/task_set.hpp"

namespace moldau::streams {

/// Reads stores back from their changelogs, for the `restoring` tasks of one stream thread.
class restorer {
 public:
  /// `stop` cancels the requests.
  restorer(thread_services& with, task_set& tasks, client::consumer reader, std::stop_token stop)
      : with_(with), tasks_(tasks), consumer_(std::move(reader)), stop_(std::move(stop)) {}

  [[nodiscard]] client::consumer& consumer() { return consumer_; }
  /// Reads on, and waits for `timeout` at most. Errors: the application must stop.
  rt::task<result<void>> read(std::chrono::milliseconds timeout);
  /// Tells `on_restore` how far a store is. If that throws, the task fails.
  void report(live_task& task, const std::string& store) const;

 private:
  rt::task<result<void>> assign();
  rt::task<result<void>> poll(std::chrono::milliseconds timeout);
  /// Rebuilds the tasks whose changelogs no longer have the records that they need next.
  rt::task<result<void>> rebuild_cut_off(error why);

  thread_services& with_;
  task_set& tasks_;
  client::consumer consumer_;
  std::stop_token stop_;
  /// The `restoring_version` that the consumer's assignment was made for.
  std::uint64_t assigned_version_ = 0;
  bool is_assigned_ = false;
};

}  // namespace moldau::streams
