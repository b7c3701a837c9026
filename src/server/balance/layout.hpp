#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "server/balance/plan.hpp"

namespace moldau::balance {

/// The placement of all replicas while a plan is made. Brokers and partitions go by their index here.
class layout {
 public:
  struct broker_state {
    broker_id id = no_broker;
    std::size_t rack = 0;
    bool is_listed = false;
    bool is_up = false;
    /// May get replicas.
    bool is_open = false;
    /// How many more bytes may be copied to it.
    std::int64_t room_bytes = 0;
    /// The room of its roomiest disk: a replica can't be split.
    std::int64_t replica_bytes_max = 0;
    std::int64_t weight = 0;
    /// Weight and index of each partition with a replica here.
    std::set<std::pair<std::int64_t, std::size_t>> held;

    [[nodiscard]] std::int64_t count() const { return std::ssize(held); }
  };
  struct partition_state {
    const partition* source = nullptr;
    /// Its size, but at most one broker's share: a larger partition would make that share unreachable for the others.
    std::int64_t weight = 0;
    std::vector<std::size_t> original;
    std::vector<std::size_t> replicas;
  };

  /// `of` must outlive this. Brokers in `leaving` aren't open.
  layout(const cluster& of, const options& with, const std::set<broker_id>& leaving = {});

  [[nodiscard]] const std::vector<broker_state>& brokers() const { return brokers_; }
  [[nodiscard]] const std::vector<partition_state>& partitions() const { return partitions_; }
  [[nodiscard]] const std::vector<std::size_t>& open_brokers() const { return open_; }

  [[nodiscard]] bool holds(std::size_t broker, std::size_t partition) const;
  [[nodiscard]] bool held_before(std::size_t broker, std::size_t partition) const;
  [[nodiscard]] bool has_room(std::size_t broker, std::size_t partition) const;
  /// How many of the partition's replicas are in that broker's rack.
  [[nodiscard]] std::size_t in_rack_of(std::size_t broker, std::size_t partition) const;
  /// The least loaded open broker with room among those whose rack has the fewest of the partition's replicas, not
  /// counting the one on `replaced`.
  [[nodiscard]] std::optional<std::size_t> best_target(std::size_t partition,
                                                       std::optional<std::size_t> replaced = std::nullopt) const;

  /// The new replica takes the old one's place in the order.
  void move_replica(std::size_t partition, std::size_t from, std::size_t to);
  void add_replica(std::size_t partition, std::size_t to);
  void remove_replica(std::size_t partition, std::size_t from);
  void prefer_leader(std::size_t partition, std::size_t leader);
  /// Takes back all changes of the partition.
  void restore(std::size_t partition);

  /// The differences from the cluster that this was made of.
  [[nodiscard]] plan to_plan() const;

 private:
  void cap_weights();
  /// `sign` is 1 when the replica arrives, -1 when it leaves.
  void account(std::size_t partition, std::size_t broker, int sign);

  std::vector<broker_state> brokers_;
  std::vector<partition_state> partitions_;
  std::vector<std::size_t> open_;
};

/// Which replicas a step of the planner may touch.
enum class scope : std::uint8_t { everything, only_changed };

/// Moves replicas between open brokers until bytes, and then counts, are as even as single moves and swaps get them.
/// Returns whether the bytes are within the tolerance.
bool even_out_replicas(layout& of, const options& with, scope allowed);
/// Reorders replicas until no chain of reorderings evens out the preferred leaders any further.
void even_out_leaders(layout& of, scope allowed);

}  // namespace moldau::balance
