#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "core/rt/world.hpp"
#include "moldau/core/errc.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"
#include "testing/fake_broker/group.hpp"

namespace moldau::testing::fake {

struct cluster;

/// A producer as a request names it.
struct producer_identity {
  producer_id id = no_producer_id;
  producer_epoch epoch = no_producer_epoch;

  friend bool operator==(const producer_identity&, const producer_identity&) = default;
};

/// The state of one transactional id.
struct transaction_entry {
  enum class phase : std::uint8_t { empty, ongoing, prepare_commit, prepare_abort, complete_commit, complete_abort };

  [[nodiscard]] bool is_preparing() const { return now == phase::prepare_commit || now == phase::prepare_abort; }
  [[nodiscard]] std::string_view state_name() const;

  phase now = phase::empty;
  producer_identity producer;
  /// The identity before the last change, if a request with it counts as a retry.
  producer_identity previous;
  std::int32_t timeout_ms = 0;
  std::int64_t start_time_ms = -1;
  /// When an ongoing transaction times out, or a prepared one gets its markers.
  rt::time_point due;
  producer_identity marker;
  std::set<topic_partition> partitions;
  /// Pending offsets, by the groups that were added.
  std::map<std::string, std::map<topic_partition, committed_value>, std::less<>> offsets;
};

/// The transaction coordinator of all brokers, for both protocols (KIP-98, KIP-360, KIP-890). Nothing here waits: time
/// takes effect in `tick`. Call everything with the cluster's mutex held.
class transaction_coordinator {
 public:
  explicit transaction_coordinator(cluster& in) : in_(in) {}

  /// `who` is the caller's identity, or none; on success it is the new one.
  [[nodiscard]] errc init(std::string_view id, std::int32_t timeout_ms, producer_identity& who);
  [[nodiscard]] errc add_partition(std::string_view id, producer_identity who, const topic_partition& added);
  [[nodiscard]] errc add_group(std::string_view id, producer_identity who, std::string_view group_id);
  /// Old protocol: whether the partition, or the group, has been added. `invalid_txn_state` if it hasn't.
  [[nodiscard]] errc verify_partition(std::string_view id, producer_identity who, const topic_partition& place);
  [[nodiscard]] errc verify_group(std::string_view id, producer_identity who, std::string_view group_id);
  /// The group must have been added.
  void stage_offset(std::string_view id, std::string_view group_id, const topic_partition& place,
                    committed_value value);
  /// In the new protocol, `who` becomes the identity for the next transaction.
  [[nodiscard]] errc end(std::string_view id, producer_identity& who, bool commit, bool is_new_protocol);
  /// Aborts as the timeout does; false if no transaction is open.
  bool expire(std::string_view id);

  /// Aborts transactions that have timed out, and writes the markers that are due.
  void tick();
  [[nodiscard]] std::optional<rt::time_point> next_event() const;
  /// Partitions with pending offsets.
  [[nodiscard]] std::set<topic_partition> pending_offsets(std::string_view group_id) const;
  [[nodiscard]] const std::map<std::string, transaction_entry, std::less<>>& entries() const { return entries_; }

 private:
  [[nodiscard]] errc check(std::string_view id, producer_identity who) const;
  [[nodiscard]] transaction_entry& open(std::string_view id);
  void raise_epoch(transaction_entry& of);
  void decide(transaction_entry& of, bool commit, bool raises_epoch);
  void fence(transaction_entry& of);
  void complete(transaction_entry& of);

  cluster& in_;
  std::map<std::string, transaction_entry, std::less<>> entries_;
};

}  // namespace moldau::testing::fake
