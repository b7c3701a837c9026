#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/cluster/cluster.hpp"
#include "client/share/share_backoff.hpp"
#include "moldau/client/share_consumer.hpp"

namespace moldau::client {

/// A share group's member: it sends heartbeats, and holds the assignment that their responses bring. There is no
/// revocation, because locks on records don't depend on the membership. The member id stays the same for that reason.
class share_membership {
 public:
  /// `on_change` is called after each heartbeat.
  share_membership(std::shared_ptr<cluster> of, const share_consumer_options& options, std::function<void()> on_change);

  /// Sends heartbeats until `stop`, and then leaves the group.
  rt::task<void> run();
  void stop();
  /// Sorted names; the member leaves if there are none.
  void subscribe(std::vector<std::string> topics);
  /// The application is alive until that time at least.
  void set_active_until(rt::time_point until);

  [[nodiscard]] const std::string& id() const { return id_; }
  [[nodiscard]] const std::vector<std::string>& topics() const { return topics_; }
  [[nodiscard]] const std::set<topic_id_partition>& assignment() const { return assignment_; }
  [[nodiscard]] bool is_member() const { return epoch_ > 0; }
  /// The last error that a retry is unlikely to fix. Heartbeats go on regardless.
  [[nodiscard]] std::optional<error> take_failure() { return std::exchange(failure_, std::nullopt); }

 private:
  [[nodiscard]] rt::time_point idle_at() const;
  rt::task<void> heartbeat();
  rt::task<void> leave();
  /// Returns the heartbeat interval in ms.
  rt::task<result<std::int32_t>> send(std::int32_t epoch);
  void handle_failure(error why);

  std::shared_ptr<cluster> cluster_;
  const share_consumer_options& options_;
  std::function<void()> on_change_;
  const std::string id_;
  std::vector<std::string> topics_;
  std::vector<std::string> sent_topics_;
  std::set<topic_id_partition> assignment_;
  std::int32_t epoch_ = 0;
  bool may_be_registered_ = false;
  bool is_stopping_ = false;
  rt::time_point active_until_{};
  rt::time_point next_heartbeat_{};
  share_backoff retry_;
  /// Shortens the heartbeat interval while a subscribed topic has no assigned partition.
  share_backoff unassigned_;
  std::optional<error> failure_;
  std::string logged_failure_;
  rt::event news_;
};

}  // namespace moldau::client
