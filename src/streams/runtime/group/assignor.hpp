#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/world.hpp"
#include "moldau/client/assignor.hpp"
#include "moldau/streams/application.hpp"
#include "streams/runtime/group/group_format.hpp"
#include "streams/runtime/services/held_state.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {

/// The outcome of a rebalance for one stream thread.
struct thread_assignment {
  struct copy {
    copy_role role = copy_role::standby;
    /// The partitions that the active task reads.
    std::vector<topic_partition> inputs = {};
  };

  /// Counts the thread's assignments from 1.
  std::uint64_t number = 0;
  /// When it came, in ms since 1970.
  std::int64_t received_ms = 0;
  std::set<task_id> active = {};
  std::map<task_id, copy> copies = {};
  /// As in `task_spread`.
  bool is_balanced = true;
  bool needs_follow_up = false;
  /// It may have been made for an earlier run of this static member, with another release, topology or settings.
  bool is_outdated = false;
  /// The leader's input topics and their numbers of partitions.
  std::map<std::string, std::int32_t> partitions = {};
  /// This member's sub-topologies that the leader's topology doesn't have, and the first difference in words.
  std::set<std::int32_t> unshared = {};
  std::optional<std::string> difference = {};
  /// The leader's user data can't be read.
  std::optional<error> failure = {};
};

/// Assigns tasks, not partitions: all partitions of a task go to one member. It also carries the thread's standbys to
/// the leader and back. The consumer calls it on its I/O thread; the other functions are for the stream thread.
class task_assignor final : public client::assignor {
 public:
  /// `plan`, `options` and `clock` must outlive it.
  task_assignor(const application_plan& plan, const application_options& options, std::shared_ptr<held_state> state,
                rt::world& clock);

  [[nodiscard]] std::string_view name() const override { return "stream"; }
  [[nodiscard]] client::rebalance_protocol protocol() const override { return client::rebalance_protocol::cooperative; }
  [[nodiscard]] std::optional<shared_bytes> user_data(const std::set<std::string>& topics) override;
  async<client::group_assignments> assign(client::assignable_topics topics,
                                          client::group_subscriptions members) override;
  void on_assignment(const client::member_assignment& assigned, const client::group_metadata& of) override;

  [[nodiscard]] thread_assignment latest() const;
  /// Of the copies that the thread has open, for its next subscription.
  void set_progress(std::map<task_id, copy_progress> progress);

 private:
  void take_info(const assignment_info& info, thread_assignment& into) const;
  [[nodiscard]] std::optional<task_id> task_of(const topic_partition& partition) const;

  const application_plan& plan_;
  const application_options& options_;
  std::shared_ptr<held_state> state_;
  rt::world& clock_;
  member_settings settings_;
  topology_outline outline_;
  std::int8_t joins_ = 0;

  mutable std::mutex mutex_;
  thread_assignment latest_;
  std::map<task_id, copy_progress> progress_;
};

}  // namespace moldau::streams
