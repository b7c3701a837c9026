#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/raft/quorum_state.hpp"
#include "server/raft/snapshot.hpp"

namespace moldau::broker {

/// Files beside the metadata log that say how far a node has entered its cluster. Apache Kafka ignores them.
namespace metadata_marker {
/// Holds the cluster id until the directories are formatted with it.
inline constexpr std::string_view provisional_cluster_id = "provisional-cluster-id";
/// The log began empty, was cut at damage or is an old copy, and isn't complete yet (`raft::refill_guard`).
inline constexpr std::string_view refilling = "refilling";
/// The latest controller processes that have used this directory (`controller_incarnations`).
inline constexpr std::string_view incarnations = "incarnations";
/// This controller is to become a voter.
inline constexpr std::string_view joining = "joining";
/// The ids of the voters while the log names others than this node: a damaged log may forget them.
inline constexpr std::string_view other_voters = "other-voters";
/// Identifies a recent batch that is committed. A leader without it has another history, and is refused.
inline constexpr std::string_view committed_batch = "committed-batch";
}  // namespace metadata_marker

/// What lies beside the segments of the metadata log: snapshots, quorum-state, markers and the bootstrap records. Lives
/// on core 0; the files are touched by workers.
class metadata_files {
 public:
  /// How much of the log and of older snapshots is kept beside the newest snapshot; -1 keeps all.
  struct retention {
    std::int64_t bytes = -1;
    std::int64_t ms = -1;
  };

  /// `directory`: the metadata log directory.
  metadata_files(rt::world& world, std::string directory) : world_(world), directory_(std::move(directory)) {}

  [[nodiscard]] std::string partition_directory() const;
  [[nodiscard]] std::string path_of(raft::snapshot_id id) const;
  /// Those on disk.
  [[nodiscard]] const std::set<raft::snapshot_id>& snapshots() const { return snapshots_; }

  /// Looks at what is there and takes leftovers away. Returns below which offset everything was on the disk.
  [[nodiscard]] rt::task<result<offset>> scan();
  /// Errors: `not_found` when it was taken away meanwhile.
  [[nodiscard]] rt::task<result<shared_bytes>> read_snapshot(raft::snapshot_id id);
  [[nodiscard]] rt::task<result<void>> write_snapshot(raft::snapshot_id id, std::vector<shared_bytes> file);
  /// Takes away the oldest as long as there is too much. Returns the oldest that is left, if any went.
  [[nodiscard]] rt::task<result<std::optional<raft::snapshot_id>>> remove_old_snapshots(std::uint64_t log_bytes,
                                                                                        retention kept);

  /// Removes the snapshots that end before `end`.
  [[nodiscard]] rt::task<result<void>> remove_snapshots_before(offset end);

  /// The marker's text; nothing if it isn't there.
  [[nodiscard]] rt::task<result<std::optional<std::string>>> read_marker(std::string_view name);
  [[nodiscard]] rt::task<result<void>> write_marker(std::string_view name, std::string text = {});
  /// A marker that isn't there is no error.
  [[nodiscard]] rt::task<result<void>> remove_marker(std::string_view name);

  /// None for a fresh node.
  [[nodiscard]] rt::task<result<std::optional<raft::quorum_state>>> read_quorum_state();
  [[nodiscard]] rt::task<result<void>> write_quorum_state(std::string text);
  /// What `bootstrap.checkpoint` holds; nothing when there is no such file.
  [[nodiscard]] rt::task<result<std::vector<shared_bytes>>> read_bootstrap();

 private:
  rt::world& world_;
  std::string directory_;
  std::set<raft::snapshot_id> snapshots_;
};

}  // namespace moldau::broker
