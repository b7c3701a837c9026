#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/peer/traffic.hpp"
#include "core/rt/file.hpp"
#include "core/rt/task.hpp"
#include "moldau/core/ids.hpp"
#include "server/broker/admin_port.hpp"
#include "server/broker/metrics.hpp"
#include "server/broker/quorum_meter.hpp"
#include "server/broker/reports/certificate_ends.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

/// What one core is seen to hold at one moment.
struct core_sample {
  struct partition {
    std::string topic;
    std::int32_t id = 0;
    std::uint64_t size_bytes = 0;
    std::uint64_t segments = 0;
    std::int64_t log_start = 0;
    std::int64_t log_end = 0;
    std::int64_t high_watermark = 0;
    /// All 0 or empty unless this broker leads it, as in Kafka: each partition counts once in a sum over brokers.
    std::size_t replicas = 0;
    std::size_t adding = 0;
    std::size_t in_sync = 0;
    std::size_t min_in_sync = 0;
    std::vector<std::pair<broker_id, std::int64_t>> follower_lags;
    /// Of a follower.
    std::int64_t own_lag = 0;
    bool needs_repair = false;
    bool is_keeping_tombstones = false;
  };
  std::vector<partition> partitions;
  /// By listener.
  std::map<std::string, std::uint64_t> connections;
  std::uint64_t fetch_sessions = 0;
  std::uint64_t fetch_session_partitions = 0;
  std::uint64_t fetch_session_evictions = 0;
  std::int64_t request_memory_left = 0;
  std::int64_t request_memory_limit = 0;
};

/// What a node is seen to be at one moment: all that isn't counted as it happens.
struct node_sample {
  metrics_layout layout = metrics_layout::standard;
  node_state state = node_state::starting;
  broker_id self = no_broker;
  /// Null until the broker has them.
  std::shared_ptr<const metadata::image> image;
  std::shared_ptr<const config::broker_config> config;
  std::vector<core_sample> cores;
  std::vector<certificate_end> certificates;
  std::uint64_t connections_refused = 0;
  double uptime_seconds = 0;
  double start_seconds = 0;
  std::uint64_t leaders = 0;
  std::uint64_t under_replicated = 0;
  std::uint64_t under_min_isr = 0;
  std::uint64_t at_min_isr = 0;
  std::uint64_t offline_directories = 0;
  shard_metrics::request_times request_times;
  unsigned core_count = 1;
  /// An earlier reading of the process's processor time, for its recent load.
  processor_reading earlier;

  /// The metadata quorum, once this node takes part in it. The image is counted only while `has_current_image`.
  struct metadata_counts {
    bool active_controller = false;
    std::int64_t leader = -1;
    std::int64_t vote = -1;
    std::string role;
    quorum_meter::readings recent;
    peer::traffic traffic;
    std::int64_t epoch = 0;
    std::int64_t high_watermark = -1;
    std::int64_t log_end = 0;
    std::int64_t applied = -1;
    std::uint64_t topics = 0;
    std::uint64_t partitions = 0;
    std::uint64_t offline_partitions = 0;
    std::uint64_t not_preferred = 0;
    std::uint64_t active_brokers = 0;
    std::uint64_t fenced_brokers = 0;
  };
  std::optional<metadata_counts> of_metadata;
  /// By `moldau.metrics.detail`.
  [[nodiscard]] bool shows_partitions() const;
  [[nodiscard]] bool has_current_image() const {
    return of_metadata && (state == node_state::serving || state == node_state::recovering);
  }

  /// As /proc shows it, where there is one.
  struct process {
    double resident_bytes = 0;
    double cpu_seconds = 0;
    std::optional<double> open_files;
    std::size_t open_files_max = 0;
    std::optional<double> disk_read_bytes;
    std::optional<double> disk_written_bytes;
  };
  std::optional<process> of_process;
};

/// Asks every core. On core 0.
[[nodiscard]] rt::task<node_sample> take_sample(control_plane& of, bool is_quorum_started);
/// Fills in what can be had without the cores: it counts the image, and asks the system for this process. Blocks.
void complete(rt::file_system& files, node_sample& sample);
/// In the text exposition format.
[[nodiscard]] std::string to_text(const node_sample& sample);

}  // namespace moldau::broker
