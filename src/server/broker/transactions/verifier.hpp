#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "core/wire/record_batch.hpp"
#include "server/broker/transactions/partition_guard.hpp"
#include "server/broker/transactions/transaction_metrics.hpp"
#include "server/broker/wiring/broker_link.hpp"
#include "server/coord/transaction_coordinator.hpp"

namespace moldau::broker {

class shard;

/// The producer of a Produce or a TxnOffsetCommit.
struct transactional_origin {
  std::string_view transactional_id;
  coord::transaction_writer producer;
  /// In the new protocol the partitions are added to the transaction; in the old one they must be in it.
  std::int16_t protocol = 0;
};

struct transactional_write {
  topic_id_partition partition;
  /// Nothing for offsets.
  std::optional<wire::batch_view> batch;
  /// Why it wasn't admitted: `not_leader_or_follower`; `invalid_producer_epoch`, `invalid_producer_id_mapping`,
  /// `out_of_order_sequence_number`; `transaction_abortable` (not in the transaction); and, to be retried,
  /// `concurrent_transactions` and `coordinator_not_available`.
  error refusal{errc::none, {}};
};

/// Asks the coordinator before a producer's first write of a transaction to one of this core's partitions.
class transaction_verifier {
 public:
  transaction_verifier(shard& at, transaction_metrics& metrics) : shard_(at), metrics_(metrics) {}

  /// Calls `append(index)` for each write that is admitted, in the same step as the last check, and sets the `refusal`
  /// of the others. The caller is resumed in the same step as the last of them is admitted.
  [[nodiscard]] rt::task<void> admit(transactional_origin origin, std::span<transactional_write> writes,
                                     std::function<void(std::size_t)> append);
  /// Markers go through it too.
  [[nodiscard]] partition_guard& guard() { return guard_; }

  /// The shard has a new view of the cluster.
  void on_publish();
  /// Fails the verifications under way at other brokers, and all later ones.
  void close();

 private:
  class admission;
  struct verdict {
    /// One a partition.
    std::vector<errc> codes;
    /// Of the coordinator that was asked, by the metadata.
    leader_epoch coordinator_epoch = no_leader_epoch;
  };

  /// Retries `concurrent_transactions` for a while in the new protocol.
  rt::task<verdict> ask(coord::add_partitions_request request);
  rt::task<verdict> ask_once(coord::add_partitions_request request);
  rt::task<std::vector<errc>> ask_peer(broker_id coordinator, coord::add_partitions_request request);

  shard& shard_;
  transaction_metrics& metrics_;
  partition_guard guard_;
  /// Made at the first use, as the node's connections don't exist before.
  std::unique_ptr<broker_link> link_;
  bool is_closed_ = false;
};

}  // namespace moldau::broker
