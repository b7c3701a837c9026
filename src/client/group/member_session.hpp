#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>

#include "client/group/group_membership.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "moldau/client/group_metadata.hpp"

namespace moldau::client {

/// One member's session in a group, of either protocol. Lives on the client's thread.
class member_session {
 public:
  member_session() = default;
  member_session(const member_session&) = delete;
  member_session& operator=(const member_session&) = delete;
  virtual ~member_session() = default;

  /// Begins to join, and stays a member from then on. Call once, or again after a failure: false while the tasks of
  /// the failed session still run. The tasks hold `keep` until `stop`.
  virtual bool start(std::shared_ptr<void> keep) = 0;
  /// Ends the tasks; `leave` and commits can still be called.
  virtual void stop() = 0;
  /// Cancels what the user waits for during a rebalance.
  [[nodiscard]] std::stop_token stopping() const { return stopping_.get_token(); }
  /// Waits until none of its tasks runs. The caller holds the session.
  rt::task<void> stopped();

  /// The application polls until that time.
  virtual void on_poll(rt::time_point until) = 0;
  /// The subscription or its topics may have changed.
  virtual void rejoin(std::string reason) = 0;
  /// Leaves the group. A static member keeps its place, unless `even_if_static`. Takes some seconds at most.
  virtual rt::task<void> leave(std::string reason, bool even_if_static) = 0;
  virtual void on_commit_refused(errc code, const group_membership::identity& of) = 0;
  /// After a commit got `stale_member_epoch`: waits for a heartbeat's response that may be on its way.
  virtual rt::task<void> await_member_epoch() { co_return; }

  [[nodiscard]] virtual group_metadata metadata() const = 0;
  /// Changes when the membership ends, and in a classic group with each generation. In a consumer group, `generation`
  /// is the epoch at which the member joined.
  [[nodiscard]] virtual group_membership::identity who() const = 0;
  /// Whether the member's partitions may belong to others by now.
  [[nodiscard]] virtual bool is_lost() const = 0;
  /// Whether the coordinator can't have expired the session yet.
  [[nodiscard]] virtual bool is_alive(rt::time_point now) const = 0;
  [[nodiscard]] virtual bool is_stable() const = 0;
  /// Whether this member computed the group's assignment, and no new round is waiting for its leader.
  [[nodiscard]] virtual bool leads() const { return false; }
  /// "stable", say, as statistics show it.
  [[nodiscard]] virtual std::string_view state_name() const = 0;

 protected:
  rt::gate running_;
  std::stop_source stopping_;

 private:
  rt::event drained_;
  bool draining_ = false;
};

}  // namespace moldau::client
