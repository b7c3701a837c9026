#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "admin/mirror/log_calls.hpp"
#include "admin/mirror/records/partition_copy.hpp"
#include "admin/mirror/site.hpp"
#include "core/rt/spawn.hpp"

namespace moldau::mirror {

using partition_ptr = std::shared_ptr<partition_copy>;

[[nodiscard]] std::vector<topic_partition> names_of(const std::vector<partition_ptr>& copies);

struct fetch_options {
  /// Of batches as they are stored. 0: no limit.
  std::int64_t bytes_per_second = 0;
  /// The rest have the meaning of a consumer's options.
  client::isolation isolation = client::isolation::read_committed;
  std::int32_t min_bytes = 1;
  std::int32_t max_wait_ms = 500;
  std::int32_t max_bytes = 4 << 20;
  std::int32_t partition_max_bytes = 4 << 20;
  std::string rack = {};
};

/// The engine of both kinds of mirror. Each broker of the source has a lane, which fetches for all the partitions that
/// the broker serves, and takes each through its states. A subclass is the writer.
class fetcher {
 public:
  fetcher(const fetcher&) = delete;
  fetcher& operator=(const fetcher&) = delete;
  virtual ~fetcher() = default;

  /// Runs until the source is closed.
  [[nodiscard]] rt::task<void> run_lanes();
  void drop_topic(const std::string& name);

  [[nodiscard]] const std::map<topic_partition, partition_ptr>& partitions() const { return partitions_; }
  [[nodiscard]] std::vector<partition_ptr> active_partitions() const;

 protected:
  /// One partition in one fetch.
  struct fetch_slot {
    partition_ptr copy;
    leader_epoch epoch = no_leader_epoch;
    offset from{0};
    /// Null if the response leaves the partition out.
    const wire::protocol::fetch_response::partition_data* data = nullptr;
    /// Whether the writer has to write `field`. `last` is the last batch that it covers.
    bool has_write = false;
    std::vector<std::byte> field = {};
    fingerprint last = {};
  };

  struct fetch_round {
    broker_id broker;
    std::vector<fetch_slot> slots;
    client::connection_ptr connection = {};
    peer::reply<wire::protocol::fetch_response> response = {};
    std::int64_t sent_ms = 0;
    /// For the proofs that this fetch gives.
    rt::time_point proven_until = {};
    /// An earlier slot got records, which may have used up the response.
    bool has_records = false;
  };

  struct epoch_end {
    leader_epoch epoch;
    offset end;
  };

  fetcher(site& source, fetch_options options, note_sink note)
      : source_(source), note_(std::move(note)), options_(std::move(options)) {}

  /// Compares the end of a copy that has no proof with the source. False: no verdict yet. A divergence is an error.
  virtual rt::task<result<bool>> check_last_batch(fetch_round& round, fetch_slot& slot, bytes_view batches) = 0;
  /// Moves the copy over offsets that the source has deleted, or fails if the source has become shorter.
  virtual rt::task<result<void>> handle_out_of_range(fetch_round& round, fetch_slot& slot) = 0;
  /// Fills the slot's `field` and `last` with the committed batches from `position` on, and moves that.
  virtual result<void> collect(fetch_slot& slot, const copy::fetched_batches& fetched,
                               copy::read_position& position) = 0;
  /// Writes the slots' fields, and returns their size.
  virtual rt::task<std::size_t> append(fetch_round& round) = 0;
  /// The partition is tried again. Its failure is logged once it has lasted.
  virtual void note_failure(partition_copy& copy, const error& why, bool backs_off);

  /// The source's last leader epoch up to `epoch`, and its end.
  rt::task<result<epoch_end>> find_epoch_end(fetch_round& round, const fetch_slot& slot, leader_epoch epoch);

  site& source_;
  note_sink note_;
  /// A partition is fetched while it is active and has a tail.
  std::map<topic_partition, partition_ptr> partitions_;

 private:
  rt::task<void> refresh_leaders();
  rt::task<void> run_lane(broker_id broker);
  [[nodiscard]] std::vector<fetch_slot> choose_partitions(broker_id broker) const;
  rt::task<result<void>> fetch(fetch_round& round);
  rt::task<result<void>> handle_partition(fetch_round& round, fetch_slot& slot);
  rt::task<result<void>> take_batches(fetch_round& round, fetch_slot& slot);
  /// Counts a response without the expected records as a failure, unless earlier partitions have filled it.
  void note_no_records(const fetch_round& round, const fetch_slot& slot);
  /// Call for each response that continues a copy, before its position moves.
  void track_open_transaction(const fetch_slot& slot);
  rt::task<bool> pause_after(std::size_t appended_bytes);

  fetch_options options_;
  std::set<broker_id> lanes_;
  rt::time_point throttled_until_;
  std::uint64_t turns_ = 0;
};

}  // namespace moldau::mirror
