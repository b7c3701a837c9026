#pragma once

#include <cstdint>
#include <string>

#include "admin/mirror/records/fetcher.hpp"
#include "admin/mirror/topics.hpp"

namespace moldau::mirror {

/// Appends the source's batches at their offsets, in the topics that it is given.
class copier final : public fetcher {
 public:
  /// `service_options` explains the rate and the strictness.
  copier(site& source, site& destination, std::int64_t bytes_per_second, bool has_strict_history, note_sink note)
      : fetcher(source, {.bytes_per_second = bytes_per_second}, std::move(note)),
        destination_(destination),
        has_strict_history_(has_strict_history) {}

  /// The topic must exist at the destination and be owned by this process. `stored` may be null.
  void set_topic(const std::string& name, const topic_facts& source, topic_id id, const topic_progress* stored);
  /// Runs until the sites are closed.
  [[nodiscard]] rt::task<void> run();

  [[nodiscard]] std::uint64_t copied_bytes() const { return copied_bytes_; }
  /// Offsets that the source deleted before they were copied.
  [[nodiscard]] std::uint64_t missed_offsets() const { return missed_offsets_; }
  /// Compares the newest record of each key with the source's, and stops the partition if one differs. It reads both
  /// logs
  /// in full, and the copying goes on meanwhile.
  [[nodiscard]] rt::task<result<void>> check_keys(partition_copy& copy);

 private:
  // copier.cpp
  /// Ends a partition's copying for good.
  void stop_partition(partition_copy& copy, const std::string& reason);
  rt::task<void> read_missing_tails();
  result<void> collect(fetch_slot& slot, const copy::fetched_batches& fetched, copy::read_position& position) override;
  rt::task<std::size_t> append(fetch_round& round) override;

  // copier_history.cpp
  rt::task<result<bool>> check_last_batch(fetch_round& round, fetch_slot& slot, bytes_view batches) override;
  rt::task<result<void>> check_epoch(fetch_round& round, fetch_slot& slot);
  rt::task<void> run_history_checks();
  rt::task<void> run_history_check(partition_copy& copy);
  rt::task<result<void>> handle_out_of_range(fetch_round& round, fetch_slot& slot) override;
  [[nodiscard]] std::unexpected<error> refuse_history(fetch_slot& slot, const std::string& evidence, bool is_certain);

  site& destination_;
  bool has_strict_history_;
  std::uint64_t copied_bytes_ = 0;
  std::uint64_t missed_offsets_ = 0;
};

}  // namespace moldau::mirror
