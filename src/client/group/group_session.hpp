#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "client/cluster/cluster.hpp"
#include "client/group/group_membership.hpp"
#include "client/group/member_session.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/wire/protocol/join_group_response.hpp"
#include "moldau/client/assignor.hpp"
#include "moldau/client/group_member.hpp"

namespace moldau::client {

/// What a group session asks of whoever it joins for. Called on the client's thread, one call at a time but for `lost`.
class group_user {
 public:
  virtual ~group_user() = default;

  /// A round begins: gives up what has to be given up before this member may join. May take its time (up to the
  /// rebalance timeout); heartbeats go on meanwhile.
  virtual rt::task<void> prepare() = 0;
  /// What it held may be somebody else's already.
  virtual rt::task<void> lost() = 0;
  [[nodiscard]] virtual std::vector<group_protocol> protocols() = 0;
  /// This member leads: gives every member its part, by member id.
  virtual rt::task<result<std::map<std::string, shared_bytes>>> lead(std::string protocol,
                                                                     std::vector<group_peer> members) = 0;
  /// This member took the place of one that led (KIP-814): everybody keeps the part that he has.
  virtual rt::task<void> lead_on(std::vector<group_peer>) { co_return; }
  virtual rt::task<result<void>> joined(std::string protocol, bool is_leader, shared_bytes part) = 0;
  /// The session is known to be alive again, after it may have expired.
  virtual void session_confirmed() {}
  /// The membership has failed for good, or until it is started anew.
  virtual void failed(const error& why) = 0;
};

/// Carries out what `group_membership` says, over the network: one member of one classic group.
///
/// Lives on the client's thread. Its tasks hold the user (`keep`) until `stop`.
class group_session final : public member_session, public std::enable_shared_from_this<group_session> {
 public:
  struct options {
    std::string group_id;
    std::optional<std::string> instance_id;
    std::string protocol_type;
    std::int64_t session_timeout_ms = 0;
    std::int64_t rebalance_timeout_ms = 0;
    std::int64_t heartbeat_interval_ms = 0;
    /// The longest between two `on_poll`; as good as never for users that needn't show themselves.
    std::int64_t poll_interval_max_ms = 0;
  };

  group_session(std::shared_ptr<cluster> of, options chosen, group_user& user);

  bool start(std::shared_ptr<void> keep) override;
  void stop() override;
  void on_poll(rt::time_point until) override;
  void rejoin(std::string reason) override;
  rt::task<void> leave(std::string reason, bool even_if_static) override;
  void on_commit_refused(errc code, const group_membership::identity& of) override;

  [[nodiscard]] const group_membership& membership() const { return membership_; }
  [[nodiscard]] group_metadata metadata() const override;
  [[nodiscard]] group_membership::identity who() const override { return membership_.who(); }
  [[nodiscard]] bool is_lost() const override { return membership_.lost(); }
  [[nodiscard]] bool is_alive(rt::time_point now) const override { return membership_.is_session_alive(now); }
  [[nodiscard]] bool is_stable() const override { return membership_.is_stable(); }
  [[nodiscard]] bool leads() const override {
    return membership_.is_leader() && membership_.current() != group_membership::state::joining;
  }
  [[nodiscard]] std::string_view state_name() const override { return name(membership_.current()); }

 private:
  rt::task<void> run(std::shared_ptr<void> keep);
  rt::task<void> run_next_step();
  rt::task<void> beat(std::shared_ptr<void> keep);
  rt::task<void> join();
  rt::task<void> sync(std::string protocol, std::optional<std::vector<group_peer>> members);
  rt::task<void> heartbeat();
  void begin_round_request(connection_ptr over);
  void end_round_request();
  void arm_probe();
  rt::task<void> probe_coordinator();
  void expire_session();
  /// Logs a loss of the membership, once.
  void report_loss(std::string_view reason);
  [[nodiscard]] std::int64_t heartbeat_timeout_ms() const;
  /// False if another attempt may help.
  rt::task<bool> send_leave(const std::string& member_id, const std::string& reason);
  void unreachable(const error& why);
  void answered(errc code);
  void fail_with(const error& why);
  /// Until news, or the membership may have changed by itself since `asked_at`.
  rt::task<void> wait_for_news(rt::event& news, rt::time_point asked_at);
  [[nodiscard]] std::int64_t round_timeout_ms() const;
  [[nodiscard]] bool is_over() const { return stopping_.stop_requested() || failed_; }

  std::shared_ptr<cluster> cluster_;
  const options options_;
  group_user& user_;
  group_membership membership_;
  rt::event run_news_;
  rt::event beat_news_;
  bool failed_ = false;
  /// Whether the group has been asked to give this member an id.
  bool asks_for_id_ = false;
  /// The connection on which a JoinGroup or SyncGroup is outstanding, and the number of such requests so far.
  connection_ptr round_connection_;
  std::uint64_t round_requests_ = 0;
  std::unique_ptr<rt::timer> probe_timer_;
  /// Logged once until the coordinator responds again.
  std::string logged_failure_;
  std::uint64_t reported_losses_ = 0;
};

}  // namespace moldau::client
