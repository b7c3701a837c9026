#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "core/rt/spawn.hpp"
#include "server/broker/transactions/marker_writer.hpp"
#include "server/broker/transactions/transaction_metrics.hpp"
#include "server/broker/wiring/broker_link.hpp"

namespace moldau::broker {

class shard;

/// Brings the markers of one core's transaction coordinators to the leaders of their partitions, and retries without
/// limit. All markers of one turn of the loop share a request for each broker; requests don't wait for one another.
class marker_sender {
 public:
  struct transaction {
    std::string transactional_id;
    /// Its coordinator epoch is set for each attempt.
    transaction_marker marker;
    partition_id coordinator_partition;
    /// The coordinator's epoch as it is now; nothing once it has resigned, which drops its markers.
    std::function<std::optional<leader_epoch>()> coordinator_epoch;
    /// Called when all markers are committed, from the loop, if the coordinator hasn't resigned.
    std::function<void()> on_written;
  };

  marker_sender(shard& at, transaction_metrics& metrics) : shard_(at), metrics_(metrics) {}

  void send(transaction what, const std::set<topic_partition>& partitions);
  /// The shard has a new view of the cluster.
  void on_publish();
  /// Sends nothing more, and returns when no request is under way.
  rt::task<void> stop();

 private:
  struct job {
    transaction what;
    std::size_t unwritten = 0;
    rt::time_point started;
    bool was_reported = false;
    /// The coordinator epoch whose markers a leader has refused for good.
    leader_epoch fenced_epoch = no_leader_epoch;
  };
  struct item {
    std::shared_ptr<job> of;
    topic_partition partition;
  };

  void schedule_flush();
  rt::task<void> flush();
  /// Nothing for a partition that was deleted; `no_broker` while there is nobody to ask.
  [[nodiscard]] std::optional<broker_id> leader_of(const item& one, leader_epoch coordinator_epoch) const;
  rt::task<void> send_to(broker_id leader, std::vector<item> items);
  rt::task<void> ask_peer(broker_id leader, std::span<marker_write> writes);
  void settle(item one, broker_id leader, const marker_write& attempt);
  void retry_later(item one, std::string_view reason);
  void mark_written(const item& one);

  shard& shard_;
  transaction_metrics& metrics_;
  /// Made at the first use, as the node's connections don't exist before.
  std::unique_ptr<broker_link> link_;
  std::vector<item> ready_;
  std::vector<item> backing_off_;
  std::vector<std::shared_ptr<job>> finished_;
  std::unique_ptr<rt::timer> retry_timer_;
  rt::gate running_;
  bool is_flush_scheduled_ = false;
  bool is_stopped_ = false;
};

}  // namespace moldau::broker
