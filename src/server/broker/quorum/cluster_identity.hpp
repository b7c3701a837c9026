#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "server/broker/quorum/quorum_part.hpp"
#include "server/broker/quorum/quorum_peers.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::broker {

/// This node's cluster id, and how an unformatted node gets it.
///
/// The id is provisional until the node knows of a committed record: a founder may die before anybody has heard its id,
/// and then takes that of the next leader. A replica adopts its leader's id before it appends, so all leaders after the
/// first commit have the same one.
class cluster_identity : private quorum_part {
 public:
  cluster_identity(const quorum_part& shared, const quorum_peers& peers)
      : quorum_part(shared),
        peers_(peers),
        cluster_id_(options_.cluster_id),
        is_formatted_(!cluster_id_.empty()),
        changing_id_(world_) {}

  /// Reads the provisional id of an earlier run.
  [[nodiscard]] rt::task<result<void>> load();

  /// Empty, or provisional, until the directories are formatted. From then on it never changes.
  [[nodiscard]] const std::string& id() const { return cluster_id_; }
  [[nodiscard]] bool is_formatted() const { return is_formatted_; }
  /// Whether another node's id may be this cluster's: null, and any while this node can still take another.
  [[nodiscard]] bool is_same_cluster(const std::optional<std::string_view>& id) const;
  [[nodiscard]] bool has_leaders_cluster_id() const;

  /// As a leader without an id that hasn't heard from every voter: makes an id at once. `found_cluster` stores it.
  void create_unconfirmed();
  /// As an unformatted leader: keeps its id, takes one that a voter has, or makes one.
  [[nodiscard]] rt::task<result<void>> found_cluster();
  /// As a follower: takes the id that the leader of `epoch` has told, unless the directories are formatted.
  [[nodiscard]] rt::task<result<void>> adopt_from_leader(std::string id, leader_epoch epoch);
  /// The leader must be asked for its id again.
  void forget_leader() { id_adopted_in_ = no_leader_epoch; }
  /// Something is committed under the provisional id: formats the directories.
  [[nodiscard]] rt::task<result<void>> confirm_cluster_id();

  /// Call with the error code of each response of another controller.
  void note_refusal(const rt::endpoint& from, errc code);
  /// The nodes that say that they are of another cluster.
  [[nodiscard]] const std::set<rt::endpoint>& refused_by() const { return refused_by_; }
  /// Most controllers say so: this node will never be let in.
  [[nodiscard]] bool is_refused() const;

 private:
  [[nodiscard]] rt::task<result<void>> adopt_cluster_id(std::string id);

  const quorum_peers& peers_;
  std::string cluster_id_;
  bool is_formatted_;
  /// The epoch whose leader told the provisional id.
  leader_epoch id_adopted_in_ = no_leader_epoch;
  storage::async_mutex changing_id_;
  std::set<rt::endpoint> refused_by_;
};

}  // namespace moldau::broker
