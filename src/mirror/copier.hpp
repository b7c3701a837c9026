#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "mirror/log_calls.hpp"
#include "mirror/partition_copy.hpp"
#include "mirror/site.hpp"
#include "mirror/topics.hpp"
#include "rt/spawn.hpp"

namespace moldau::mirror {

using partition_ptr = std::shared_ptr<partition_copy>;

/// Copies the records of the topics that it is given. Each broker of the source has a lane, which fetches for all the
/// partitions that the broker leads, and appends the result before it fetches again.
class copier {
 public:
  /// `service_options` explains the rate and the strictness.
  copier(site& source, site& destination, std::int64_t bytes_per_second, bool has_strict_history, note_sink note)
      : source_(source),
        destination_(destination),
        bytes_per_second_(bytes_per_second),
        has_strict_history_(has_strict_history),
        note_(std::move(note)) {}

  /// The topic must exist at the destination and be owned by this process. `stored` may be null.
  void set_topic(const std::string& name, const topic_facts& source, topic_id id, const topic_progress* stored);
  void drop_topic(const std::string& name);
  /// Runs until the sites are closed.
  [[nodiscard]] rt::task<void> run();

  [[nodiscard]] const std::map<topic_partition, partition_ptr>& partitions() const { return partitions_; }
  [[nodiscard]] std::vector<partition_ptr> active_partitions() const;
  [[nodiscard]] std::uint64_t copied_bytes() const { return copied_bytes_; }
  /// Offsets that the source deleted before they were copied.
  [[nodiscard]] std::uint64_t missed_offsets() const { return missed_offsets_; }
  /// Ends a partition's copying for good.
  void stop_partition(partition_copy& copy, const std::string& reason);

 private:
  struct fetch_slot;
  struct fetch_round;

  // copier.cpp
  rt::task<void> read_missing_tails();
  rt::task<void> refresh_leaders();
  rt::task<void> run_lane(broker_id leader);
  [[nodiscard]] std::vector<fetch_slot> choose_partitions(broker_id leader) const;
  rt::task<result<void>> fetch(fetch_round& round);
  rt::task<std::size_t> append(fetch_round& round);
  rt::task<bool> pause_after(std::size_t appended_bytes);
  void note_failure(partition_copy& copy, const error& why, bool backs_off = true);

  // copier_history.cpp
  rt::task<result<void>> take(fetch_round& round, fetch_slot& slot);
  rt::task<result<bool>> check_last_batch(fetch_round& round, fetch_slot& slot, bytes_view batches);
  rt::task<result<void>> check_epoch(fetch_round& round, fetch_slot& slot);
  rt::task<void> run_history_checks();
  rt::task<void> run_history_check(partition_copy& copy);
  rt::task<result<void>> handle_out_of_range(fetch_round& round, fetch_slot& slot);
  [[nodiscard]] std::unexpected<error> refuse_history(fetch_slot& slot, const std::string& evidence, bool is_certain);

  site& source_;
  site& destination_;
  std::int64_t bytes_per_second_;
  bool has_strict_history_;
  note_sink note_;
  std::map<topic_partition, partition_ptr> partitions_;
  std::set<broker_id> lanes_;
  rt::gate running_;
  rt::time_point throttled_until_;
  std::uint64_t turns_ = 0;
  std::uint64_t copied_bytes_ = 0;
  std::uint64_t missed_offsets_ = 0;
};

/// One partition in one fetch.
struct copier::fetch_slot {
  partition_ptr copy;
  leader_epoch epoch = no_leader_epoch;
  /// The fetch begins inside the copy's last batch, to compare it.
  bool is_check = false;
  offset from{0};
  /// Null if the response leaves the partition out.
  const wire::protocol::fetch_response::partition_data* data = nullptr;
  /// The append, and the batch with which the copy then ends.
  std::vector<std::byte> field = {};
  fingerprint last = {};
};

struct copier::fetch_round {
  broker_id leader;
  std::vector<fetch_slot> slots;
  client::connection_ptr connection = {};
  peer::reply<wire::protocol::fetch_response> response = {};
  std::int64_t sent_ms = 0;
  /// For the proofs that this fetch gives.
  rt::time_point proven_until = {};
  /// An earlier slot got records, which may have used up the response.
  bool has_records = false;
};

}  // namespace moldau::mirror
