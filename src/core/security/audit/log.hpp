#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/security/audit/event.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::audit {

struct log_options {
  /// Empty: there is no audit log.
  std::string directory = {};
  std::int64_t file_max_bytes = 64 * 1024 * 1024;
  /// Of each kind, with the current one.
  std::int32_t files_max = 5;
  /// The topics whose allowed reads and writes are logged: names, and prefixes that end with '*'.
  std::vector<std::string> topics = {};
};

/// A process's audit log: `failures.jsonl`, and a file for each kind of success.
///
/// Each file has its own queue and rotation, so a client without rights can't displace a change. A worker of the log's
/// own writes the queues, and retries after errors. An event that finds its queue full is dropped, and a later line of
/// that file says how many were. Only a change that may have had an effect exceeds the limit, unless the disk is
/// stalled.
class log {
 public:
  static constexpr std::size_t change_queue_bytes = 4 * 1024 * 1024;
  static constexpr std::size_t other_queue_bytes = 1024 * 1024;

  /// Null without a directory. It blocks, so call it at start-up. `home` is a host's world, and `registry` outlives the
  /// log. Errors: `invalid_config`, if the directory can't be written or another process uses it.
  [[nodiscard]] static result<std::unique_ptr<log>> open(rt::world& home, const log_options& options,
                                                         base::metrics& registry);
  struct state;
  explicit log(std::shared_ptr<state> opened);
  ~log();

  /// Any core may call it, and it never waits for the disk. `describe` adds the details, unless the event is dropped.
  void write(const rt::world& here, event_kind kind, outcome how, const origin& from,
             const std::function<void(json_line&)>& describe);
  /// Waits, for a few seconds at most, while changes exceed their queue's limit. Call it before a large change.
  [[nodiscard]] rt::task<void> wait_for_room(rt::world& here);
  [[nodiscard]] bool logs_access_to(std::string_view topic) const;

  /// Writes the queued events, for at most a few seconds. Call it on `home`, after the last `write`.
  [[nodiscard]] rt::task<void> close();
  /// Whether `close` has left the worker in a call that doesn't return. The process must then end with `_Exit`.
  [[nodiscard]] bool is_stuck() const;

 private:
  std::shared_ptr<state> state_;
};

}  // namespace moldau::security::audit
