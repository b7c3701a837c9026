#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cluster/cluster.hpp"
#include "client/consumer/consumer_partition.hpp"
#include "client/group/member_session.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::client {

using committed_offsets = std::map<topic_partition, committed_offset>;

enum class commit_kind : std::uint8_t {
  automatic,
  requested,
  /// Requested for a record of an earlier assignment. Where the group's offset is higher, that one is committed.
  forward_only,
};

/// The consumer, as its `committer` needs it.
class commit_user {
 public:
  virtual ~commit_user() = default;

  /// Null unless the consumer is subscribed.
  [[nodiscard]] virtual std::shared_ptr<member_session> current_session() const = 0;
  [[nodiscard]] virtual std::shared_ptr<void> keep_alive() = 0;
  virtual void on_committed(const committed_offsets& offsets) = 0;
  /// The coordinator doesn't know this id of the partition's topic.
  virtual void on_topic_refused(const topic_partition& partition, const topic_id& id) = 0;
  /// Another member has taken the instance id of the current session.
  virtual void on_fenced(const error& why) = 0;
};

/// Sends a consumer's commits in the order of their acceptance, one request at a time. Lives on the client's thread.
///
/// Commits that wait for their turn are merged into one request, in which the latest offset of a partition wins. Each
/// caller gets the outcome of its own partitions. A commit that crosses a rebalance is sent again in the new
/// generation, if the consumer has owned its partitions ever since.
class committer {
 public:
  committer(const consumer_options& options, std::shared_ptr<cluster> to, consumed_partitions& assigned,
            rt::gate& tasks, commit_user& user);

  /// The membership in whose name offsets are committed now. Errors: there is none.
  [[nodiscard]] result<group_metadata> membership(bool has_offsets) const;
  /// The positions behind the records that the application has seen.
  [[nodiscard]] committed_offsets positions() const;
  /// The seeks by time whose partitions `positions` leaves out, since their offsets aren't known yet.
  [[nodiscard]] time_seeks pending_seeks() const;
  /// Retries until `api_timeout_ms` has passed or the call is cancelled. The offsets of `seeks` are looked up and
  /// committed after the others, so that a partition without a leader doesn't fail those.
  rt::task<result<void>> commit(committed_offsets offsets, call_token call = {}, time_seeks seeks = {},
                                commit_kind kind = commit_kind::automatic);

  [[nodiscard]] bool is_idle() const { return queue_.empty(); }
  /// The number of commits so far.
  [[nodiscard]] std::uint64_t accepted() const { return accepted_; }
  /// Waits for the uncancelled commits so far that name one of these partitions. False if `until` or the loss of their
  /// membership came first.
  rt::task<bool> await_commits_of(std::vector<topic_partition> partitions, rt::time_point until);
  rt::task<void> await_idle();

  [[nodiscard]] bool may_auto_commit() const;
  void restart_interval();
  [[nodiscard]] rt::time_point next_auto_commit() const { return next_auto_commit_; }
  [[nodiscard]] bool is_auto_commit_due(rt::time_point now) const;
  void on_poll() { ++polls_; }
  [[nodiscard]] std::uint64_t polls() const { return polls_; }
  /// The positions in the partitions that the application has polled or sought. Others may only be out of date.
  [[nodiscard]] committed_offsets used_positions() const;
  /// Those that have changed since their last commit, or that have to be renewed.
  [[nodiscard]] committed_offsets due_positions() const;
  [[nodiscard]] bool has_uncommitted_positions() const;
  /// A commit without a caller, whose failure is logged.
  rt::task<void> auto_commit(committed_offsets offsets, call_token call = {}, time_seeks seeks = {});

  /// Call it before partitions are dropped or move to a re-created topic, whose records the application may still hold.
  void remember_origins(const std::vector<const consumed_partition*>& partitions);
  /// After a failover to another cluster, a different topic id isn't a re-creation.
  void forget_origin_ids() {
    for (auto& origin : origins_) origin.topic = {};
  }
  /// `topic_text` is the address of a record's topic name, which identifies the assignment that it was read in.
  /// Errors: the topic has been re-created since, or the group has taken away a partition that `is_wanted` still.
  [[nodiscard]] result<commit_kind> check_origin(const topic_partition& partition, const void* topic_text,
                                                 bool is_wanted) const;

 private:
  struct pending_commit {
    std::uint64_t number = 0;
    committed_offsets offsets;
    /// The seeks whose entries in `offsets` are still to be filled in.
    time_seeks seeks;
    rt::time_point seeks_deadline{};
    /// With `seeks`: the same call's offsets that were known, and have gone ahead.
    std::shared_ptr<const pending_commit> known_part;
    /// `forward_only` until the group's offsets have been compared.
    commit_kind kind = commit_kind::automatic;
    /// The ids of the topics that the offsets were read from, as far as they are known.
    std::map<std::string, topic_id> ids;
    bool has_all_ids = false;
    std::shared_ptr<member_session> session;
    group_metadata who;
    group_membership::identity member;
    call_token call;
    rt::time_point deadline{};
    bool may_merge = true;
    std::optional<result<void>> outcome;
    rt::event done;
  };
  /// The first `count` commits of the queue.
  struct merged_commit {
    std::size_t count = 0;
    committed_offsets offsets;
    std::map<std::string, topic_id> ids;
  };
  /// An earlier assignment that batches still refer to.
  struct earlier_assignment {
    std::shared_ptr<const topic_partition> name;
    topic_id topic;
    bool was_subscribed = false;
  };
  using partition_outcomes = outcomes<topic_partition>;

  [[nodiscard]] rt::time_point now() const { return cluster_->world().now(); }
  [[nodiscard]] bool is_used(const consumed_partition& state) const {
    return state.is_sought || (polls_ >= state.first_poll && state.untold_assignment == 0);
  }
  std::shared_ptr<pending_commit> accept(committed_offsets offsets, const group_metadata& who, const call_token& call,
                                         commit_kind kind);
  void add_topic_ids(pending_commit& to) const;
  /// Errors: as `send_next`.
  rt::task<result<void>> look_up_seeks(std::shared_ptr<pending_commit> of);
  rt::task<void> keep_higher_offsets(std::shared_ptr<pending_commit> of);
  [[nodiscard]] bool has_kept_partitions(const pending_commit& one) const;
  /// Returns whether the commit has moved to a newer generation.
  bool update_generation(pending_commit& one) const;
  [[nodiscard]] merged_commit merge();
  rt::task<void> send_all(std::shared_ptr<void> keep);
  /// Errors: the reason why its commits are to be retried after a pause.
  rt::task<result<void>> send_next();
  result<void> handle_refusal(std::size_t count, const partition_outcomes& response, const error& refusal);
  void apply_response(pending_commit& one, const partition_outcomes& response);
  /// Removes the commits that have an outcome, and resumes their callers.
  void finish_settled();

  const consumer_options& options_;
  std::shared_ptr<cluster> cluster_;
  consumed_partitions& assigned_;
  rt::gate& tasks_;
  commit_user& user_;

  std::deque<std::shared_ptr<pending_commit>> queue_;
  std::uint64_t accepted_ = 0;
  std::uint64_t polls_ = 0;
  bool is_sending_ = false;
  rt::event progress_;
  rt::time_point next_auto_commit_{};
  std::size_t auto_commits_running_ = 0;
  std::vector<earlier_assignment> origins_;
};

}  // namespace moldau::client
