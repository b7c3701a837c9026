#pragma once

#include <cstdint>
#include <memory>

#include "moldau/client/admin.hpp"
#include "streams/runtime/live/task_set.hpp"
#include "streams/runtime/services/thread_services.hpp"

namespace moldau::streams {

/// Hurries a thread when an input partition of another thread gets a record. That record may have to wait for the
/// watermarks of this thread's quiet partitions. Asking the brokers is much cheaper than writing those all the time.
class traffic_watcher {
 public:
  /// The arguments must outlive all calls. `admin` must call back on the thread.
  traffic_watcher(thread_services& with, task_set& tasks, client::admin& admin)
      : with_(with), tasks_(tasks), admin_(admin) {}

  /// Takes the last answer, and asks again if it is time to. It never waits.
  void check();

 private:
  /// Shared with the callback, which may outlive this object.
  struct request_state {
    bool is_pending = false;
    std::int64_t sum_of_ends = 0;
  };

  thread_services& with_;
  task_set& tasks_;
  client::admin& admin_;
  std::shared_ptr<request_state> request_ = std::make_shared<request_state>();
  std::int64_t known_sum_of_ends_ = 0;
  rt::time_point next_request_{};
};

}  // namespace moldau::streams
