#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/reserved_world.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/quorum/applied_metadata.hpp"
#include "server/broker/quorum/controller_incarnations.hpp"
#include "server/broker/quorum/metadata_files.hpp"
#include "server/broker/quorum/shared_reads.hpp"
#include "server/broker/wiring/lazy_connection.hpp"
#include "server/raft/quorum.hpp"
#include "server/storage/async_mutex.hpp"
#include "server/storage/log.hpp"
#include "server/storage/sync_group.hpp"
#include "server/storage/tail_cache.hpp"

namespace moldau::wire::protocol {
struct fetch_request;
struct fetch_response;
}  // namespace moldau::wire::protocol

namespace moldau::broker {

/// This node's replica of the metadata log: `raft::quorum` with its disk, its clock, and its connections to the others.
///
/// Lives on core 0. `quorum` decides, and this carries out, in order: quorum-state is on the disk before what follows
/// from it is said or written.
class metadata_log final : private storage::log_listener {
 public:
  struct options {
    /// The metadata log directory.
    std::string directory;
    raft::quorum_options quorum;
    storage::storage_options storage;
    storage::log_options log;
    /// Other nodes that may know who leads: `controller.quorum.bootstrap.servers`, or the voters.
    std::vector<rt::endpoint> others;
    /// This node connects to the controllers' listener of this name: the first of `controller.listener.names`.
    std::string listener = {};
    /// `controller.quorum.request.timeout.ms`, `controller.quorum.fetch.max.bytes` and `.fetch.snapshot.max.bytes`
    std::int64_t request_timeout_ms = 2'000;
    std::int32_t fetch_bytes_max = 1'048'576;
    std::int32_t fetch_snapshot_bytes_max = 1'048'576;
    std::shared_ptr<const connection_factory> connections;
    /// Counts this node's Raft requests and their responses; may be null.
    std::shared_ptr<peer::traffic> traffic;
    /// Empty while this node's directories aren't formatted.
    std::string cluster_id;
    /// This controller is new, and its properties name it as one of the quorum.
    bool joins_as_voter = false;
    /// `controller.quorum.auto.join.enable`
    bool auto_join = false;
    /// The last change that this node's log directories have acted on. No leader without it is accepted.
    std::optional<committed_batch> applied;
    /// The cluster has told its id, or this node has founded it: formats the directories for good.
    std::function<rt::task<result<void>>(const std::string& id)> on_cluster_id;
    /// The high watermark, the log's end or the leader is another one. Called often.
    std::function<void()> on_news;
    /// What this leader appended and isn't committed will not be, as far as it knows.
    std::function<void()> on_lost_lead;
    /// Nothing of the log may be answered any more.
    std::function<void(const error&)> on_failed;
  };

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
  [[nodiscard]] rt::task<std::optional<committed_batch>> note_applied(offset last);
  /// The metadata has changed: a committed batch is saved within about a second, instead of a minute.
  void save_committed_batch_soon();
  /// Says that this log ends before the last change that the log directories have acted on; empty if it doesn't.
  [[nodiscard]] std::string describe_rollback() const;

  /// As the leader: appends records. Returns the end offset. Errors: as `raft::quorum::append`.
  [[nodiscard]] result<offset> append(const std::vector<shared_bytes>& records);
  /// What another voter asks; returns when the answer may go out. Errors: `closed`.
  [[nodiscard]] rt::task<result<raft::peer_answer>> answer(const raft::peer_request& request);
  /// As `raft::quorum::update_voter` and `raise_kraft_version`.
  [[nodiscard]] errc update_voter(const raft::voter& told, leader_epoch epoch);
  [[nodiscard]] result<void> raise_kraft_version(bool validate_only);
  /// As `raft::quorum::add_voter` and `remove_voter`; they return when the change is committed. A new voter must be
  /// reachable at its listener. Errors: as there.
  [[nodiscard]] rt::task<result<void>> add_voter(raft::voter added, std::int64_t timeout_ms, bool await_commit);
  [[nodiscard]] rt::task<result<void>> remove_voter(raft::replica_key removed, std::int64_t timeout_ms);
  /// A replica has all before `request.end`.
  void fetched_by(const raft::log_request& request);
  void contacted_by(const raft::replica_key& replica) { quorum_.contacted_by(replica, now_ms()); }

  [[nodiscard]] const raft::quorum& quorum() const { return quorum_; }
  [[nodiscard]] const std::string& listener() const { return options_.listener; }
  /// Of a controller's addresses, the one whose security protocol this node speaks. There must be at least one.
  [[nodiscard]] rt::endpoint address_of(const std::vector<raft::endpoint>& listeners) const;
  [[nodiscard]] storage::log& log() { return *log_; }
  [[nodiscard]] shared_reads& reads_for_followers() { return reads_for_followers_; }
  /// Between `open` and `start`: whether this node's vote is the only one.
  [[nodiscard]] bool is_alone() const {
    const auto& voters = control_.current().voters;
    return (voters ? *voters : options_.quorum.static_voters).is_only_voter(options_.quorum.self);
  }
  [[nodiscard]] metadata_files& files() { return files_; }
  /// Empty, or provisional, until the directories are formatted.
  [[nodiscard]] const std::string& cluster_id() const { return cluster_id_; }
  /// Whether another node's id may be this cluster's: null, and any while this node can still take another.
  [[nodiscard]] bool is_same_cluster(const std::optional<std::string_view>& id) const;
  /// Why this node has no leader, for people; empty when it has one.
  [[nodiscard]] std::string obstacle() const;
  /// The same, or why this replica isn't a full member of the quorum yet; empty when it is.
  [[nodiscard]] std::string why_not_ready() const;
  /// Other nodes say that they are of another cluster: this one will never be let in.
  [[nodiscard]] bool is_refused() const;
  [[nodiscard]] std::int64_t now_ms() const;

 private:
  void on_written() override {}
  void on_synced() override;
  void on_failed(const error& why) override;

  void carry_out(raft::quorum_effects effects);
  rt::task<void> carry_loop();
  rt::task<result<void>> carry(raft::quorum_effects effects);
  [[nodiscard]] rt::task<void> carried_out();
  void arm_timer();
  [[nodiscard]] rt::task<result<void>> load_markers();
  /// Brings `metadata_marker::other_voters` up to date; it is durable before the records that name them.
  [[nodiscard]] rt::task<result<void>> store_voter_ids();
  /// Call for each record before it enters the log.
  void check_record(bytes_view value);
  void check_batches(bytes_view batches);
  /// The cluster knows a process of this node that its directory doesn't.
  void distrust_log();
  [[nodiscard]] bool is_controller() const { return !options_.quorum.endpoints.empty(); }

  // metadata_log_peers.cpp
  rt::task<void> send(raft::peer_request request);
  [[nodiscard]] rt::task<result<raft::peer_answer>> ask(const raft::peer_request& request);
  [[nodiscard]] lazy_connection& connection_to(broker_id voter);
  /// The configured addresses and those of the voters, without this node's.
  [[nodiscard]] std::vector<rt::endpoint> other_controllers() const;
  /// Tells the leader of this epoch where this voter is, until it has taken note (KIP-853).
  [[nodiscard]] rt::task<void> present_self();
  /// Logs that the quorum has had no leader for longer than an election takes, and that it has one again.
  void report_leader_loss();

  // metadata_log_cluster_id.cpp
  /// As an unformatted leader: keeps its id, takes one that a voter has, or makes one.
  [[nodiscard]] rt::task<result<void>> found_cluster();
  [[nodiscard]] rt::task<result<void>> adopt_cluster_id(std::string id);
  /// Something is committed under the provisional id: formats the directories.
  [[nodiscard]] rt::task<result<void>> confirm_cluster_id();
  [[nodiscard]] bool has_leaders_cluster_id() const;
  void note_refusal(const rt::endpoint& from, errc code);

  // metadata_log_history.cpp
  [[nodiscard]] rt::task<result<void>> load_committed_batch();
  [[nodiscard]] rt::task<result<void>> save_committed_batch();
  [[nodiscard]] rt::task<std::optional<committed_batch>> read_committed_batch(offset last);
  /// The later one of the saved and the applied batch.
  [[nodiscard]] const std::optional<committed_batch>& latest_committed_batch() const;
  /// Compares the log, which ends at `end`, with `options::applied`. Errors: no other node can mend the difference.
  [[nodiscard]] rt::task<result<void>> check_applied(raft::log_end end);
  /// Errors: the response names a leader of an epoch before that of the committed batch.
  [[nodiscard]] result<void> check_leader_epoch(const rt::endpoint& from, const raft::log_answer& answer) const;
  /// Call before anything is accepted from the leader of `epoch`. Fails this log if the leader lacks the committed
  /// batch; after other errors the fetch is retried.
  [[nodiscard]] rt::task<result<void>> check_history(rt::endpoint from, std::shared_ptr<peer::connection> connection,
                                                     leader_epoch epoch);

  // metadata_log_voters.cpp
  [[nodiscard]] rt::task<result<void>> await_voters_committed(rt::time_point deadline);
  rt::task<void> membership_loop();
  [[nodiscard]] bool wants_vote() const;
  /// One step: has the leader remove the voter that this node replaces, or else add this one.
  [[nodiscard]] rt::task<result<void>> ask_for_vote();

  // metadata_log_fetch.cpp
  rt::task<void> fetch_loop();
  [[nodiscard]] std::optional<rt::endpoint> endpoint_to_fetch_from();
  /// One fetch and what follows from it. Errors: as `peer::connection::call`.
  [[nodiscard]] rt::task<result<void>> fetch_once(rt::endpoint from);
  /// Whether a fetch at the log's end would confirm something that isn't on the disk yet.
  [[nodiscard]] bool is_waiting_for_disk() const;
  /// Repeats `message`, the fetch that was just answered, for as long as a slow disk holds up the next one. Otherwise
  /// this voter and its leader would each take the other for dead.
  [[nodiscard]] rt::task<result<void>> keep_contact(peer::connection& leader, raft::log_request request,
                                                    wire::protocol::fetch_request message);
  /// Truncates the log to what it may have in common with a leader whose `diverging.epoch` ends at `diverging.end`.
  [[nodiscard]] rt::task<result<void>> truncate_to_common(raft::log_request request, raft::log_end diverging);
  void take(const shared_bytes& frame, const wire::protocol::fetch_response& response);
  /// An error means that the logs contradict each other, or that the response holds no log: retries don't mend that.
  void carry_out_or_fail(result<raft::quorum_effects> effects);
  [[nodiscard]] rt::task<result<void>> fetch_snapshot(rt::endpoint from, raft::log_request request,
                                                      raft::snapshot_id id);
  /// `configured` bytes, or less after fetches that broke off.
  [[nodiscard]] std::int32_t fetch_bytes(std::int32_t configured) const;
  void note_fetch(bool succeeded);
  rt::task<void> pause(std::int64_t ms);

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
  std::string cluster_id_;
  bool is_formatted_;
  /// The epoch whose leader told the provisional id.
  leader_epoch id_adopted_in_ = no_leader_epoch;
  storage::async_mutex changing_id_;
  bool was_refilling_ = false;
  bool is_joining_ = false;
  std::set<broker_id> voter_ids_;
  controller_incarnations incarnations_;

  std::deque<raft::quorum_effects> effects_;
  bool carrying_ = false;
  rt::event carried_;
  std::unique_ptr<rt::timer> timer_;
  std::int64_t timer_at_ms_ = 0;

  std::map<broker_id, std::unique_ptr<lazy_connection>> voters_;
  lazy_connection fetching_;
  /// Whom the fetch under way asks, as what.
  broker_id fetched_leader_ = no_broker;
  leader_epoch fetched_epoch_ = no_leader_epoch;
  /// The last epoch whose leader was told where this voter is.
  leader_epoch presented_in_ = no_leader_epoch;
  std::size_t next_other_ = 0;
  /// The last leader that failed, and until when other controllers are asked in its place.
  rt::endpoint failed_leader_;
  std::int64_t failed_leader_until_ms_ = 0;
  /// How often the size of fetches is halved at present.
  int fetch_halvings_ = 0;
  /// A download goes on after a failure for as long as the leader stays.
  struct download {
    raft::snapshot_id id;
    leader_epoch epoch = no_leader_epoch;
    std::string bytes;
  };
  download download_;
  /// The file for `quorum_effects::install`.
  shared_bytes installing_;
  /// When this node last had a leader; nothing before the first.
  std::optional<std::int64_t> had_leader_ms_;
  bool is_leader_loss_reported_ = false;
  rt::event wake_;
  /// For those who pause.
  rt::event ending_;
  /// What kept this node from its leader last, by address.
  std::map<rt::endpoint, std::string> troubles_;
  std::set<rt::endpoint> refused_by_;

  /// The end of `options::applied` at the start.
  raft::log_end applied_end_;
  std::optional<committed_batch> committed_batch_;
  std::int64_t committed_batch_due_ms_ = 0;
  leader_epoch history_checked_in_ = no_leader_epoch;
  std::weak_ptr<peer::connection> history_checked_over_;

  rt::gate running_;
  bool stopping_ = false;
  bool failed_ = false;
};

}  // namespace moldau::broker
