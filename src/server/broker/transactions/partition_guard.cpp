#include "server/broker/transactions/partition_guard.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "server/coord/transaction_metadata.hpp"

namespace moldau::broker {
namespace {

bool has_open_transaction(const storage::producer_state& producers, coord::transaction_writer producer) {
  const auto* known = producers.find(producer.id);
  return known != nullptr && known->epoch == producer.epoch && known->current_txn_first_offset != no_offset;
}

}  // namespace

result<void> check_marker(const storage::producer_state& producers, const transaction_marker& marker) {
  // With no transaction open, an equal epoch is a repeat (KAFKA-19999). The highest epoch can't be raised.
  if (marker.protocol < coord::epoch_bump_protocol || marker.producer.epoch > coord::last_client_epoch ||
      !has_open_transaction(producers, marker.producer)) {
    return {};
  }
  return fail(errc::invalid_producer_epoch,
              fmt::format("a late marker for producer {} would end its next transaction, of epoch {}",
                          marker.producer.id.value(), marker.producer.epoch.value()));
}

result<std::optional<partition_guard::ticket>> partition_guard::begin(const write& wanted,
                                                                      const storage::producer_state& producers,
                                                                      std::int64_t now_ms) {
  const auto* known = producers.find(wanted.producer.id);
  if (known != nullptr && wanted.producer.epoch < known->epoch) {
    return fail(errc::invalid_producer_epoch,
                fmt::format("producer {} writes with epoch {}, but epoch {} has been seen", wanted.producer.id.value(),
                            wanted.producer.epoch.value(), known->epoch.value()));
  }
  if (has_open_transaction(producers, wanted.producer)) return std::nullopt;
  if (known == nullptr && wanted.protocol >= coord::epoch_bump_protocol && wanted.first_sequence.value_or(0) != 0) {
    return fail(errc::out_of_order_sequence_number,
                fmt::format("producer {} begins a transaction with sequence number {}, not 0",
                            wanted.producer.id.value(), wanted.first_sequence.value_or(0)));
  }
  forget_idle(now_ms);
  const auto [at, is_new] = entries_.try_emplace({wanted.partition, wanted.producer.id, wanted.producer.epoch});
  entry& held = at->second;
  // Another leader may have written a marker in between.
  if (is_new || held.epoch != wanted.epoch) held.current = ticket{++tickets_};
  held.epoch = wanted.epoch;
  held.used_ms = now_ms;
  if (wanted.first_sequence) held.lowest_sequence = std::min(held.lowest_sequence, *wanted.first_sequence);
  return held.current;
}

result<bool> partition_guard::confirm(const write& wanted, ticket held,
                                      const storage::producer_state& producers) const {
  const auto found = entries_.find({wanted.partition, wanted.producer.id, wanted.producer.epoch});
  if (found == entries_.end() || found->second.current != held || found->second.epoch != wanted.epoch) return false;
  // The log checks the sequence numbers of the producers that it knows.
  if (producers.find(wanted.producer.id) == nullptr && wanted.first_sequence > found->second.lowest_sequence) {
    return fail(errc::out_of_order_sequence_number,
                fmt::format("producer {} sends sequence number {} before {} was written", wanted.producer.id.value(),
                            wanted.first_sequence.value_or(0), found->second.lowest_sequence));
  }
  return true;
}

void partition_guard::finish(const write& wanted, const storage::producer_state& producers) {
  if (has_open_transaction(producers, wanted.producer))
    entries_.erase({wanted.partition, wanted.producer.id, wanted.producer.epoch});
}

void partition_guard::forget_idle(std::int64_t now_ms) {
  if (now_ms - swept_ms_ < idle_max_ms) return;
  swept_ms_ = now_ms;
  const auto is_idle = [now_ms](const auto& one) { return now_ms - one.second.used_ms >= idle_max_ms; };
  std::erase_if(entries_, is_idle);
  std::erase_if(last_markers_, is_idle);
}

bool partition_guard::is_late_copy(const topic_id_partition& partition, const transaction_marker& marker,
                                   const storage::producer_state& producers) const {
  const auto last = last_markers_.find({partition, marker.producer.id});
  if (marker.decision == no_offset || last == last_markers_.end()) return false;
  // After an unclean election, a newer coordinator's offsets may be lower.
  if (marker.coordinator_epoch > last->second.coordinator_epoch) return false;
  if (marker.decision != last->second.decision) return marker.decision < last->second.decision;
  // Otherwise it is written again: the first copy may have been truncated.
  const auto* known = producers.find(marker.producer.id);
  return known != nullptr && known->current_txn_first_offset > last->second.appended_at;
}

void partition_guard::on_marker(const topic_id_partition& partition, const transaction_marker& marker,
                                offset appended_at, std::int64_t now_ms) {
  forget_idle(now_ms);
  if (marker.decision != no_offset && marker.protocol < coord::epoch_bump_protocol) {
    last_markers_[{partition, marker.producer.id}] = {marker.coordinator_epoch, marker.decision, appended_at, now_ms};
  }
  // A marker of the new protocol ends the epoch before its own. The next transaction's first write is often being
  // verified when it arrives, and keeps its ticket.
  const key of_marker{partition, marker.producer.id, marker.producer.epoch};
  const bool keeps_epoch =
      marker.protocol >= coord::epoch_bump_protocol && marker.producer.epoch <= coord::last_client_epoch;
  entries_.erase(entries_.lower_bound({partition, marker.producer.id, producer_epoch(INT16_MIN)}),
                 keeps_epoch ? entries_.lower_bound(of_marker) : entries_.upper_bound(of_marker));
}

}  // namespace moldau::broker
