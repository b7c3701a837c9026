#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/reserved_world.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/quorum/cluster_identity.hpp"
#include "server/broker/quorum/committed_history.hpp"
#include "server/broker/quorum/controller_incarnations.hpp"
#include "server/broker/quorum/metadata_fetcher.hpp"
#include "server/broker/quorum/metadata_files.hpp"
#include "server/broker/quorum/quorum_part.hpp"
#include "server/broker/quorum/quorum_peers.hpp"
#include "server/broker/quorum/shared_reads.hpp"
#include "server/broker/quorum/voter_membership.hpp"
#include "server/raft/quorum.hpp"
#include "server/storage/log.hpp"
#include "server/storage/sync_group.hpp"
#include "server/storage/tail_cache.hpp"

namespace moldau::broker {

/// This node's replica of the metadata log: `raft::quorum` with its disk, its clock, and its connections to the others.
///
/// Lives on core 0. `quorum` decides, and this carries out, in order: quorum-state is on the disk before what follows
/// from it is said or written. Fetching, the cluster id, the check of a leader's history and changes of the voters are
/// parts of their own.
class metadata_log final : private storage::log_listener, private quorum_host, private metadata_fetcher::sink {
 public:
  using options = metadata_log_options;

  metadata_log(rt::world& world, options options);
  ~metadata_log();

  /// Opens the log and reads its control records. Errors: with a sentence, when the files can't be used.
  [[nodiscard]] rt::task<result<void>> open();
  /// Takes part in the quorum from now on. Errors: as `raft::quorum::start`.
  [[nodiscard]] rt::task<result<void>> start();
  /// A leader hands over first, and waits a little until it has been heard.
  [[nodiscard]] rt::task<void> resign();
  [[nodiscard]] rt::task<void> stop(bool clean);

  /// Makes the id under which this process registers as a controller, and notes it on the disk.
  [[nodiscard]] rt::task<uuid> new_incarnation();

  /// Identifies the committed batch that ends at `last`, which every later leader must have. On a controller it returns
  /// when the batch is synced. Nothing if the log doesn't hold it.
  [[nodiscard]] rt::task<std::optional<committed_batch>> note_applied(offset last) {
    return history_.note_applied(last);
  }
  /// The metadata has changed: a committed batch is saved within about a second, instead of a minute.
  void save_committed_batch_soon() { history_.save_committed_batch_soon(); }
  /// Says that this log ends before the last change that the log directories have acted on; empty if it doesn't.
  [[nodiscard]] std::string describe_rollback() const { return history_.describe_rollback(); }

  /// As the leader: appends records. Returns the end offset. Errors: as `raft::quorum::append`.
  [[nodiscard]] result<offset> append(const std::vector<shared_bytes>& records);
  /// What another voter asks; returns when the answer may go out. Errors: `closed`.
  [[nodiscard]] rt::task<result<raft::peer_answer>> answer(const raft::peer_request& request);
  /// As `raft::quorum::update_voter` and `raise_kraft_version`.
  [[nodiscard]] errc update_voter(const raft::voter& told, leader_epoch epoch);
  [[nodiscard]] result<void> raise_kraft_version(bool validate_only);
  /// As `raft::quorum::add_voter` and `remove_voter`; they return when the change is committed. A new voter must be
  /// reachable at its listener. Errors: as there.
  [[nodiscard]] rt::task<result<void>> add_voter(raft::voter added, std::int64_t timeout_ms, bool await_commit) {
    return membership_.add_voter(std::move(added), timeout_ms, await_commit);
  }
  [[nodiscard]] rt::task<result<void>> remove_voter(raft::replica_key removed, std::int64_t timeout_ms) {
    return membership_.remove_voter(removed, timeout_ms);
  }
  /// A replica has all before `request.end`.
  void fetched_by(const raft::log_request& request);
  void contacted_by(const raft::replica_key& replica) { quorum_.contacted_by(replica, now_ms()); }

  [[nodiscard]] const raft::quorum& quorum() const { return quorum_; }
  [[nodiscard]] const std::string& listener() const { return options_.listener; }
  /// Of a controller's addresses, the one whose security protocol this node speaks. There must be at least one.
  [[nodiscard]] rt::endpoint address_of(const std::vector<raft::endpoint>& listeners) const {
    return peers_.address_of(listeners);
  }
  [[nodiscard]] storage::log& log() override { return *log_; }
  [[nodiscard]] shared_reads& reads_for_followers() { return reads_for_followers_; }
  /// Between `open` and `start`: whether this node's vote is the only one.
  [[nodiscard]] bool is_alone() const {
    const auto& voters = control_.current().voters;
    return (voters ? *voters : options_.quorum.static_voters).is_only_voter(options_.quorum.self);
  }
  [[nodiscard]] metadata_files& files() { return files_; }
  /// Empty, or provisional, until the directories are formatted.
  [[nodiscard]] const std::string& cluster_id() const { return identity_.id(); }
  /// Whether another node's id may be this cluster's: null, and any while this node can still take another.
  [[nodiscard]] bool is_same_cluster(const std::optional<std::string_view>& id) const {
    return identity_.is_same_cluster(id);
  }
  /// Why this node has no leader, for people; empty when it has one.
  [[nodiscard]] std::string obstacle() const;
  /// The same, or why this replica isn't a full member of the quorum yet; empty when it is.
  [[nodiscard]] std::string why_not_ready() const;
  /// Other nodes say that they are of another cluster: this one will never be let in.
  [[nodiscard]] bool is_refused() const { return identity_.is_refused(); }
  [[nodiscard]] std::int64_t now_ms() const override;

 private:
  void on_written() override {}
  void on_synced() override;
  void on_failed(const error& why) override;

  // For the parts.
  void carry_out(raft::quorum_effects effects) override;
  [[nodiscard]] bool is_ending() const override { return stopping_ || failed_; }
  rt::task<void> pause(std::int64_t ms) override;
  [[nodiscard]] rt::event& news() override { return wake_; }
  [[nodiscard]] bool is_carrying() const override { return carrying_; }
  [[nodiscard]] rt::event& carried() override { return carried_; }
  [[nodiscard]] rt::task<void> carried_out() override;
  void check_record(bytes_view value) override;
  void check_batches(bytes_view batches) override;
  void on_new_leader() override { running_.spawn(membership_.present_self()); }
  [[nodiscard]] quorum_part shared() { return {*this, world_, options_, logger_, files_, quorum_}; }

  rt::task<void> carry_loop();
  /// Runs beside the quorum's effects. On a slow disk, they would otherwise hold up every change of the metadata.
  [[nodiscard]] rt::task<void> save_history();
  rt::task<result<void>> carry(raft::quorum_effects effects);
  void arm_timer();
  [[nodiscard]] rt::task<result<void>> load_markers();
  /// The cluster knows a process of this node that its directory doesn't.
  void distrust_log();
  [[nodiscard]] bool is_controller() const { return options_.is_controller(); }

  // metadata_log_peers.cpp
  rt::task<void> send(raft::peer_request request);
  [[nodiscard]] rt::task<result<raft::peer_answer>> ask(const raft::peer_request& request);
  /// Logs that the quorum has had no leader for longer than an election takes, and that it has one again.
  void report_leader_loss();

  rt::world& world_;
  /// For the quorum's files. Votes and appends that waited behind the partitions' jobs would time out.
  rt::reserved_world disk_world_{world_};
  options options_;
  base::logger logger_;
  metadata_files files_;
  storage::tail_budget tail_;
  storage::sync_group sync_;
  std::unique_ptr<storage::log> log_;
  shared_reads reads_for_followers_{disk_world_};
  raft::quorum quorum_;
  raft::control_history control_;
  bool was_refilling_ = false;
  controller_incarnations incarnations_;

  std::deque<raft::quorum_effects> effects_;
  bool carrying_ = false;
  bool is_saving_history_ = false;
  rt::event carried_;
  std::unique_ptr<rt::timer> timer_;
  std::int64_t timer_at_ms_ = 0;

  quorum_peers peers_{shared()};
  cluster_identity identity_{shared(), peers_};
  committed_history history_{shared()};
  voter_membership membership_{shared(), peers_, identity_};
  metadata_fetcher fetcher_{shared(), *this, peers_, identity_, history_};

  /// When this node last had a leader; nothing before the first.
  std::optional<std::int64_t> had_leader_ms_;
  bool is_leader_loss_reported_ = false;
  rt::event wake_;
  /// For those who pause.
  rt::event ending_;

  rt::gate running_;
  bool stopping_ = false;
  bool failed_ = false;
};

}  // namespace moldau::broker
