#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>

#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/coord/record.hpp"

namespace moldau::coord {

/// The numbers are those of the log's records.
enum class transaction_state : std::int8_t {
  empty = 0,
  ongoing = 1,
  prepare_commit = 2,
  prepare_abort = 3,
  complete_commit = 4,
  complete_abort = 5,
};

/// As DescribeTransactions and ListTransactions spell it.
[[nodiscard]] std::string_view state_name(transaction_state state);

/// From this `transaction.version` on, every commit and abort raises the producer's epoch (KIP-890).
inline constexpr std::int16_t epoch_bump_protocol = 2;
/// The highest epoch that a producer gets. The one above it is kept for its last marker.
inline constexpr producer_epoch last_client_epoch{INT16_MAX - 1};

/// The state of one transactional id: the value of its record in `__transaction_state`.
struct transaction_metadata {
  transaction_writer producer;
  /// The id that `producer` has just replaced, because its epochs were used up.
  producer_id previous_id = no_producer_id;
  /// The id that replaces it when the prepared transaction is complete.
  producer_id next_id = no_producer_id;
  std::int32_t timeout_ms = 0;
  transaction_state state = transaction_state::empty;
  std::set<topic_partition> partitions;
  /// Wall-clock times.
  std::int64_t updated_ms = -1;
  std::int64_t started_ms = -1;
  /// `epoch_bump_protocol`, or less for the old protocol.
  std::int16_t protocol = 0;

  [[nodiscard]] bool is_prepared() const {
    return state == transaction_state::prepare_commit || state == transaction_state::prepare_abort;
  }
  [[nodiscard]] bool is_complete() const {
    return state == transaction_state::complete_commit || state == transaction_state::complete_abort;
  }
  /// Whether readers may be waiting for its markers.
  [[nodiscard]] bool is_open() const { return state == transaction_state::ongoing || is_prepared(); }
  /// Whether the decision is to commit.
  [[nodiscard]] bool commits() const {
    return state == transaction_state::prepare_commit || state == transaction_state::complete_commit;
  }
  /// The id and epoch that the producer goes on with after the prepared transaction.
  [[nodiscard]] transaction_writer successor() const {
    return next_id == no_producer_id ? producer : transaction_writer{next_id, producer_epoch(0)};
  }

  friend bool operator==(const transaction_metadata&, const transaction_metadata&) = default;
};

[[nodiscard]] shared_bytes encode_transaction_key(std::string_view transactional_id);
/// `feature_level` is the cluster's `transaction.version`, which chooses the value's version.
[[nodiscard]] shared_bytes encode_transaction_value(const transaction_metadata& metadata, std::int16_t feature_level);

/// The id views `key`. Errors: `malformed`, also for a type of record that this version doesn't know.
[[nodiscard]] result<std::string_view> decode_transaction_key(bytes_view key);
/// Errors: `malformed`, also for a version or a state that this version doesn't know.
[[nodiscard]] result<transaction_metadata> decode_transaction_value(bytes_view value);

}  // namespace moldau::coord
