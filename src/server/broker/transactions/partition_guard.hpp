#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/coord/record.hpp"
#include "server/storage/producer_state.hpp"

namespace moldau::broker {

/// The end of one producer's transaction, as WriteTxnMarkers carries it.
struct transaction_marker {
  coord::transaction_writer producer;
  bool commit = false;
  /// `coord::epoch_bump_protocol`, or less for the old protocol.
  std::int16_t protocol = 0;
  std::int32_t coordinator_epoch = 0;
  /// The offset of the Prepare record, if the sender tells it. In the old protocol nothing else tells a late copy of a
  /// marker from the marker of the producer's next transaction.
  offset decision = no_offset;
};

/// The tagged field of a marker in WriteTxnMarkers that holds `decision`, as a 64-bit integer. Kafka ignores it.
inline constexpr std::uint32_t marker_decision_tag = 0x6d6f6c;

/// Refuses a marker of the new protocol that would end the transaction after its own. The log checks the rest.
/// Errors: `invalid_producer_epoch`.
[[nodiscard]] result<void> check_marker(const storage::producer_state& producers, const transaction_marker& marker);

/// Keeps late writes from opening a transaction that no coordinator knows of (KIP-890), for one core's partitions.
///
/// A write takes a ticket before the coordinator is asked about it, and may be appended only while the ticket is
/// valid. A marker that ends the ticket's transaction cancels it. Without I/O; not thread safe.
class partition_guard {
 public:
  struct write {
    topic_id_partition partition;
    leader_epoch epoch{0};
    coord::transaction_writer producer;
    /// Nothing for a coordinator's write, which has no sequence numbers.
    std::optional<std::int32_t> first_sequence;
    std::int16_t protocol = 0;
  };
  enum class ticket : std::uint64_t {};

  /// Nothing if the write continues an open transaction and needs no verification.
  /// Errors: `invalid_producer_epoch`, `out_of_order_sequence_number`.
  [[nodiscard]] result<std::optional<ticket>> begin(const write& wanted, const storage::producer_state& producers,
                                                    std::int64_t now_ms);
  /// Call in the same step as the append. False: the ticket was cancelled, so begin again.
  /// Errors: `out_of_order_sequence_number` if an earlier batch has yet to be appended.
  [[nodiscard]] result<bool> confirm(const write& wanted, ticket held, const storage::producer_state& producers) const;
  /// Call after the append, whether or not it succeeded.
  void finish(const write& wanted, const storage::producer_state& producers);
  /// Whether the marker's transaction has ended here already, and the marker could only end a later one.
  [[nodiscard]] bool is_late_copy(const topic_id_partition& partition, const transaction_marker& marker,
                                  const storage::producer_state& producers) const;
  /// Call in the same step as the marker's append.
  void on_marker(const topic_id_partition& partition, const transaction_marker& marker, offset appended_at,
                 std::int64_t now_ms);

  [[nodiscard]] std::size_t size() const { return entries_.size() + last_markers_.size(); }

  /// Idle producers are forgotten after this time, by which TCP has given up an abandoned connection.
  static constexpr std::int64_t idle_max_ms = 900'000;

 private:
  using key = std::tuple<topic_id_partition, producer_id, producer_epoch>;
  struct entry {
    ticket current{};
    leader_epoch epoch{0};
    /// The lowest first sequence number that was tried.
    std::int32_t lowest_sequence = INT32_MAX;
    std::int64_t used_ms = 0;
  };

  struct last_marker {
    std::int32_t coordinator_epoch = 0;
    offset decision;
    offset appended_at;
    std::int64_t used_ms = 0;
  };

  void forget_idle(std::int64_t now_ms);

  std::map<key, entry> entries_;
  /// Only of the old protocol.
  std::map<std::pair<topic_id_partition, producer_id>, last_marker> last_markers_;
  std::uint64_t tickets_ = 0;
  std::int64_t swept_ms_ = 0;
};

}  // namespace moldau::broker
