#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/broker/transactions/late_transactions.hpp"
#include "server/broker/transactions/marker_sender.hpp"
#include "server/broker/transactions/transaction_metrics.hpp"
#include "server/broker/transactions/verifier.hpp"
#include "server/broker/wiring/coordinator_host.hpp"
#include "server/coord/transaction_coordinator.hpp"

namespace moldau::broker {

/// One core's part of transactions: a coordinator for each partition of `__transaction_state` that it leads, the
/// sender of their markers, and the verification of writes to its partitions.
class transaction_service final : public host_of<coord::transaction_coordinator> {
 public:
  explicit transaction_service(shard& at);

  [[nodiscard]] transaction_verifier& verifier() { return verifier_; }

  /// Gets a producer id for the coordinators to take. Errors: `coordinator_load_in_progress`.
  [[nodiscard]] rt::task<result<void>> reserve_producer_id();
  /// Errors: `transactional_id_not_found`, `not_coordinator`, `coordinator_load_in_progress`.
  [[nodiscard]] rt::task<result<coord::transaction_metadata>> describe(partition_id partition,
                                                                       std::string_view transactional_id);

  /// The shard has a new view of the cluster.
  void on_publish();
  /// Returns when none of the service's tasks runs.
  rt::task<void> shut_down();

 private:
  std::unique_ptr<coord::coordinator> make_coordinator(partition_id partition,
                                                       coord::runtime::appender appender) override;
  [[nodiscard]] std::optional<producer_id> take_producer_id();
  rt::task<void> reserve_in_background();
  void send_markers(const std::weak_ptr<slot>& from, partition_id partition, const std::string& transactional_id,
                    const coord::transaction_metadata& prepared, offset decision);
  void count(coord::transaction_event event);

  transaction_metrics metrics_;
  marker_sender markers_;
  transaction_verifier verifier_;
  late_transaction_watch late_;
  std::vector<producer_id> spare_ids_;
  rt::gate reserving_;
  /// Writes that wait for another broker must not hold up the stop.
  rt::callback close_verifier_;
};

}  // namespace moldau::broker
