#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "connect/worker_config.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::connect {

/// A compacted topic that all workers write, and that each has read whole: a table that they share. Only committed
/// records count. Lives on its world's core.
class topic_log {
 public:
  struct options {
    rt::world& home;
    const worker_config& config;
    client::admin& admin;
    /// "config", "offset" or "status": whose `….storage.*` properties say what the topic is like.
    std::string role;
    /// -1: the broker's default.
    std::int32_t partitions = 1;
    /// Whether another number than that is refused.
    bool must_match = false;
    /// For a connector's own topic. Default: the worker's topic for this role, in the worker's cluster.
    std::string topic = {};
    std::optional<client::client_options> cluster = {};
  };
  using reader = std::function<void(std::string_view key, std::optional<std::string_view> content)>;

  struct entry {
    std::string key;
    /// Nothing: a tombstone.
    std::optional<std::string> content;
  };
  enum class log_end : std::uint8_t {
    stable,          ///< Up to the first open transaction.
    high_watermark,  ///< Waits until the open transactions have ended: committed records may lie behind them.
  };

  topic_log(options chosen, reader apply);

  /// Makes the topic if it is missing, and returns once its stable part has been applied.
  /// Errors: `errc::invalid_config` for a topic that isn't compacted.
  rt::task<result<void>> start();
  /// Returns once all that is in the topic now has been applied. Errors: `timed_out`.
  rt::task<result<void>> read_to_end(rt::duration longest = std::chrono::seconds(30),
                                     log_end end = log_end::high_watermark);
  /// Ready when the brokers have it; nothing is a tombstone. It is applied when it has been read back.
  rt::task<result<void>> write(std::string key, std::optional<std::string> content);
  rt::task<void> stop();

  /// The offset behind the last record that was applied, of partition 0; -1 if there was none.
  [[nodiscard]] std::int64_t position() const { return applied_end_; }
  [[nodiscard]] const std::string& topic() const { return topic_; }

 private:
  rt::task<result<void>> make_topic();
  rt::task<result<void>> check_compaction();
  rt::task<void> read();
  rt::task<result<bool>> has_reached(const std::map<topic_partition, moldau::offset>& ends);

  options in_;
  reader apply_;
  std::string topic_;
  std::optional<client::consumer> consumer_;
  std::optional<client::producer> producer_;
  /// Markers don't count, so that all workers that have read the same records agree.
  std::int64_t applied_end_ = -1;
  std::map<topic_partition, moldau::offset> positions_;
  rt::gate running_;
  rt::event advanced_;
  bool is_stopping_ = false;
};

}  // namespace moldau::connect
