#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/coord/transaction_coordinator.hpp"

namespace moldau::metadata {
struct partition;
}

namespace moldau::broker {

class shard;

inline constexpr std::string_view transaction_state_topic = "__transaction_state";

/// The partition of `__transaction_state` that holds this id; nothing before that topic exists.
[[nodiscard]] std::optional<topic_id_partition> place_of_transaction(shard& at, std::string_view transactional_id);
/// Null if the shard's metadata has no such partition. Valid until the next suspension.
[[nodiscard]] const metadata::partition* find_in_metadata(const shard& at, std::string_view topic,
                                                          partition_id partition);

// These carry a request to its coordinator on this broker, on whichever core that lives. Besides the coordinator's own
// errors there are `not_coordinator` and `coordinator_load_in_progress`.
[[nodiscard]] rt::task<coord::producer_result> init_transactional_producer(shard& at,
                                                                           coord::init_producer_request request);
[[nodiscard]] rt::task<errc> add_to_transaction(shard& at, coord::add_partitions_request request);
[[nodiscard]] rt::task<std::vector<errc>> verify_in_transaction(shard& at, coord::add_partitions_request request);
[[nodiscard]] rt::task<coord::producer_result> end_transaction(shard& at, coord::end_transaction_request request);
/// Errors: `transactional_id_not_found`, too.
[[nodiscard]] rt::task<result<coord::transaction_metadata>> find_transaction(shard& at,
                                                                             std::string_view transactional_id);

/// Clients from before KIP-588 know a fenced producer only by the older error.
[[nodiscard]] constexpr errc fenced_for(errc error, bool knows_producer_fenced) {
  return error == errc::producer_fenced && !knows_producer_fenced ? errc::invalid_producer_epoch : error;
}

}  // namespace moldau::broker
