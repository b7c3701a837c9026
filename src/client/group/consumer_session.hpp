#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/cluster/cluster.hpp"
#include "client/group/member_session.hpp"
#include "core/wire/protocol/consumer_group_heartbeat_response.hpp"

namespace moldau::client {

/// The consumer, as its `consumer_session` needs it. Called on the client's thread.
class assignment_user {
 public:
  virtual ~assignment_user() = default;

  /// Sorted.
  [[nodiscard]] virtual const std::vector<std::string>& subscribed_topics() const = 0;
  /// Commits the partitions and gives them up, during a poll. False if the membership has ended meanwhile.
  virtual rt::task<bool> revoke_partitions(std::vector<topic_partition> which) = 0;
  virtual void take_partitions(std::vector<topic_partition> which) = 0;
  /// All partitions may belong to others already. Returns when the member may join again.
  virtual rt::task<void> lost() = 0;
  /// The session is known to be alive again, after it may have expired.
  virtual void session_confirmed() = 0;
  /// The session has ended, until it is started again.
  virtual void failed(const error& why) = 0;
};

/// One member of a consumer group (KIP-848). One task sends heartbeats; another moves the consumer to the assignment
/// that their responses bring.
///
/// Every heartbeat has all fields, so a lost request or response needs no special care. It names the partitions that
/// the member has or may still take: the coordinator gives a partition away only once a heartbeat lacks it.
class consumer_session final : public member_session, public std::enable_shared_from_this<consumer_session> {
 public:
  struct options {
    std::string group_id;
    std::optional<std::string> instance_id;
    std::string rack;
    std::optional<std::string> assignor;
    /// The protocol doesn't tell the broker's session timeout. The member assumes this one.
    std::int64_t session_timeout_ms = 0;
    /// Also the time that the coordinator allows for giving up partitions.
    std::int64_t poll_interval_max_ms = 0;
  };

  consumer_session(std::shared_ptr<cluster> of, options chosen, assignment_user& user);

  bool start(std::shared_ptr<void> keep) override;
  void stop() override;
  void on_poll(rt::time_point until) override;
  void rejoin(std::string reason) override;
  rt::task<void> leave(std::string reason, bool even_if_static) override;
  void on_commit_refused(errc code, const group_membership::identity& of) override;
  rt::task<void> await_member_epoch() override;

  [[nodiscard]] group_metadata metadata() const override;
  [[nodiscard]] group_membership::identity who() const override { return {member_id_, joined_epoch_}; }
  [[nodiscard]] bool is_lost() const override { return is_lost_; }
  [[nodiscard]] bool is_alive(rt::time_point now) const override { return is_member() && now < session_end(); }
  [[nodiscard]] bool is_stable() const override { return is_member() && !needs_reconciling_ && !is_reconciling_; }
  [[nodiscard]] std::string_view state_name() const override;

 private:
  using partition_ids = std::set<topic_id_partition>;
  using response = wire::protocol::consumer_group_heartbeat_response;

  rt::task<void> send_heartbeats(std::shared_ptr<void> keep);
  rt::task<void> heartbeat();
  void accept_response(const response& got, rt::time_point sent_at);
  rt::task<void> handle_refusal(error why);
  /// Errors: the coordinator's, or the connection's.
  rt::task<result<void>> send_leave(std::string member_id, std::int32_t epoch);

  rt::task<void> follow_assignments(std::shared_ptr<void> keep);
  rt::task<void> reconcile();
  /// Returns whether the assignment has topics whose names aren't known yet.
  bool take_new_partitions();

  void lose_membership(std::string_view why);
  void fail_with(const error& why);
  void back_off();
  void notify();
  rt::task<void> wait(rt::event& news, rt::time_point until);
  [[nodiscard]] partition_ids claimed() const;
  /// Whether the coordinator should hear of a change before the next heartbeat is due.
  [[nodiscard]] bool has_news() const;
  [[nodiscard]] std::int64_t session_ms() const;
  [[nodiscard]] rt::time_point session_end() const;
  [[nodiscard]] std::int64_t heartbeat_timeout_ms() const;
  [[nodiscard]] bool is_member() const { return epoch_ > 0; }
  [[nodiscard]] bool is_over() const { return stopping_.stop_requested() || has_failed_; }

  std::shared_ptr<cluster> cluster_;
  const options options_;
  assignment_user& user_;

  std::string member_id_;
  /// 0 while it isn't a member.
  std::int32_t epoch_ = 0;
  std::int32_t joined_epoch_ = -1;
  std::uint64_t losses_ = 0;
  /// Set from a loss until the user has dealt with it. No heartbeat is sent meanwhile.
  bool is_lost_ = false;
  bool has_failed_ = false;
  /// Whether the coordinator may know `member_id_`.
  bool may_be_registered_ = false;
  /// Whether the last heartbeat has no response yet, which might have brought a new epoch.
  bool is_unconfirmed_ = false;

  /// The coordinator's last assignment, and the partitions that the user has, with their topics' names.
  partition_ids assignment_;
  std::map<topic_id_partition, std::string> held_;
  bool needs_reconciling_ = false;
  bool is_reconciling_ = false;
  /// The user hears of its first assignment even if it is empty.
  bool is_first_assignment_ = true;
  /// The contents of the last heartbeat.
  partition_ids sent_partitions_;
  std::vector<std::string> sent_topics_;

  std::int64_t heartbeat_interval_ms_ = 0;
  int failures_in_a_row_ = 0;
  rt::time_point next_heartbeat_{};
  rt::time_point not_before_{};
  /// When the last accepted heartbeat was sent.
  rt::time_point confirmed_at_{};
  rt::time_point last_poll_{};
  rt::event heartbeat_news_;
  rt::event assignment_news_;
  rt::event response_news_;
  /// Logged once until the coordinator responds again.
  std::string logged_failure_;
};

}  // namespace moldau::client
