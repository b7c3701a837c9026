#pragma once

#include <atomic>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/rt/callback_list.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::replica {
class partition;
}

namespace moldau::broker {

class fetch_session;

/// Watches the idle partitions that a fetch session has on one core, and tells the session when they change.
///
/// Made on the session's core; `add` is called on the partitions' core.
class fetch_watch : public std::enable_shared_from_this<fetch_watch> {
 public:
  /// `follower` is negative for a consumer.
  fetch_watch(rt::world& of_session, unsigned core, std::weak_ptr<fetch_session> session, broker_id follower)
      : home_(of_session), world_(of_session.on_core(core)), session_(std::move(session)), follower_(follower) {}

  /// Watches the partition until its next change. False if the session has ended.
  [[nodiscard]] bool add(replica::partition& partition);

  // On the session's core.
  /// A request of the session has come: it asks for the idle partitions too.
  void note_request(rt::time_point at) { last_request_.store(at, std::memory_order_relaxed); }
  /// The partitions' core stops watching soon.
  void close();

 private:
  void on_change(replica::partition& partition);
  void report_changes();

  rt::world& home_;
  rt::world& world_;
  const std::weak_ptr<fetch_session> session_;
  const broker_id follower_;
  std::atomic<rt::time_point> last_request_{};
  /// A partition calls its hook when it closes, so these never outnumber the core's partitions for long.
  std::unordered_map<topic_id_partition, rt::callback> hooks_;
  std::vector<topic_id_partition> changed_;
  bool is_closed_ = false;
};

}  // namespace moldau::broker
