#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"

/// Plans where replicas move. Pure functions: the same cluster always gets the same plan.
namespace moldau::balance {

struct disk_space {
  std::int64_t total_bytes = 0;
  std::int64_t usable_bytes = 0;
  /// Equal for directories of one broker that lie on one file system. Empty if the broker doesn't report it.
  std::string file_system_id = {};
};

struct broker {
  broker_id id = no_broker;
  /// Brokers without a rack count as one rack.
  std::string rack;
  bool is_up = true;
  /// Keeps its replicas, but gets no new ones (KIP-1066).
  bool is_cordoned = false;
  /// Nothing if the broker doesn't report it.
  std::optional<disk_space> space;

  /// Adds a log directory to `space`. Directories of one file system count once.
  void add_directory(disk_space directory);
  std::vector<disk_space> file_systems;
};

struct partition {
  topic_partition name;
  /// The preferred leader first. During a reassignment, its target. Brokers that aren't listed count as down.
  std::vector<broker_id> replicas;
  std::int64_t size_bytes = 0;
  bool has_leader = true;
  std::vector<broker_id> out_of_sync;
};

struct cluster {
  std::vector<broker> brokers;
  std::vector<partition> partitions;
};

struct options {
  /// Brokers count as even when their bytes differ by at most this share of the mean.
  double tolerance = 0.05;
  /// No plan fills a disk beyond this. Replicas that leave a broker don't count as free space.
  std::int32_t keep_free_percent = 10;
  /// Leaves out the partitions that can't move, with a note, instead of refusing the plan.
  bool skips_impossible = false;
};

struct move {
  topic_partition name;
  std::vector<broker_id> from;
  std::vector<broker_id> to;
  std::int64_t size_bytes = 0;

  /// Empty if only the preferred leader changes.
  [[nodiscard]] std::vector<broker_id> added() const;
  [[nodiscard]] std::int64_t copied_bytes() const { return size_bytes * std::ssize(added()); }
};

struct load {
  std::int64_t bytes = 0;
  std::int64_t replicas = 0;
  /// Partitions whose preferred leader it is.
  std::int64_t leaders = 0;
};

struct broker_load {
  broker_id id = no_broker;
  load before;
  load after;
};

struct plan {
  /// The largest first.
  std::vector<move> moves;
  /// By id.
  std::vector<broker_load> brokers;
  /// Sentences about goals that the plan misses.
  std::vector<std::string> notes;
};

// Errors of all plans: `invalid_replica_assignment`, with a sentence that says why no plan exists.

/// Spreads each partition over the racks, then evens out bytes, replicas and leaders, in that order of priority.
[[nodiscard]] result<plan> plan_balance(const cluster& of, const options& with);
/// Moves all replicas away from these brokers, and no others unless a partition also has one on an unlisted broker.
[[nodiscard]] result<plan> plan_drain(const cluster& of, const std::set<broker_id>& leaving, const options& with);
/// Adds replicas to the partitions of `topics` (empty: of all) that have fewer than `factor`.
[[nodiscard]] result<plan> plan_replication(const cluster& of, std::size_t factor, const std::set<std::string>& topics,
                                            const options& with);
/// Removes replicas from the partitions of `topics` that have more than `factor`: first those that are down or out of
/// sync, then those in crowded racks, then those on the fullest brokers.
[[nodiscard]] result<plan> plan_reduction(const cluster& of, std::size_t factor, const std::set<std::string>& topics,
                                          const options& with);

/// About how much a new replica fetches at a time.
inline constexpr std::int64_t copy_step_bytes = std::int64_t{2} << 20U;
/// A broker pauses copying new replicas when its disk has less space left than this.
[[nodiscard]] std::int64_t reserved_bytes(std::int64_t total_bytes);
/// By default, a broker refuses producers when its disk has less space left than this. Copying pauses earlier.
[[nodiscard]] std::int64_t default_write_reserve(std::int64_t total_bytes);
/// "1.5 GiB"
[[nodiscard]] std::string format_bytes(std::int64_t bytes);
/// "orders-3"
[[nodiscard]] std::string format_partition(const topic_partition& name);

}  // namespace moldau::balance
