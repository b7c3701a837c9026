#pragma once

#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "admin/mirror/plain/plain_options.hpp"
#include "admin/mirror/plain/resume_store.hpp"
#include "admin/mirror/records/fetcher.hpp"
#include "core/wire/compression.hpp"

namespace moldau::mirror {

/// The timestamps of one partition's records in flight. The producer's thread calls `is_kept`.
class sent_timestamps {
 public:
  void add(std::int64_t ms);
  /// Call it for each report, in order. False if the destination has given the record another timestamp.
  [[nodiscard]] bool is_kept(const client::delivery_report& report);

 private:
  std::mutex mutex_;
  std::deque<std::int64_t> waiting_;
  std::int64_t last_kept_ms_ = -1;
  bool has_failed_ = false;
};

/// One partition of a plain mirror.
struct plain_partition : partition_copy {
  explicit plain_partition(resume_point begin) : tracker(begin), last_read(begin.last_read) {
    set_tail({.start = begin.source_next, .end = begin.source_next}, 0);
  }

  /// Moves the position over offsets whose records are sent, or don't exist.
  void advance(offset to);

  topic_partition target;
  delivery_tracker tracker;
  sent_timestamps timestamps;
  /// The end of a single run.
  offset stop_at{INT64_MAX};
  /// When this run read the source's end.
  std::int64_t started_ms = -1;
  /// The `caught_up_ms` at the last warning of expired tombstones, so that each outage gets one.
  std::int64_t warned_outage_ms = -1;
  source_evidence last_read;
  /// The start of a run compares the last records of all partitions at once, so the first fetch need not.
  bool is_first_fetch = true;
  bool has_lost_source = false;
};

/// A source that was restored from its disks reuses leader epochs too, so only the records show the loss.
/// Errors: `log_truncated` if the source has something else in place of the last record that was read; the broker's.
[[nodiscard]] rt::task<result<void>> compare_last_record(site& source, const plain_partition& of);

/// Sends the source's records to a producer. Call `close` before it is destroyed.
class plain_copier final : public fetcher {
 public:
  plain_copier(site& source, fetch_options options, note_sink note)
      : fetcher(source, std::move(options), std::move(note)) {}

  /// Errors: `invalid_argument`.
  [[nodiscard]] result<void> open(client::producer_options options);
  /// Starts to copy a partition.
  void add(std::shared_ptr<plain_partition> partition);
  /// Fails if the source ends before the position. Skips offsets that the source has deleted, with a note.
  [[nodiscard]] result<void> fit_position(plain_partition& of, offset start, offset end) const;
  /// Drops the records that wait for the destination. The next run finds those that have arrived.
  void purge();
  /// Waits until each record is acknowledged or has failed. The lanes must have ended.
  [[nodiscard]] rt::task<void> close();

  /// The first error that a retry can't cure. Nothing is sent after it.
  [[nodiscard]] std::optional<error> failure() const;
  [[nodiscard]] resume_points reached() const;
  [[nodiscard]] plain_counts count() const;

 private:
  rt::task<result<bool>> check_last_batch(fetch_round& round, fetch_slot& slot, bytes_view batches) override;
  rt::task<result<void>> handle_out_of_range(fetch_round& round, fetch_slot& slot) override;
  result<void> collect(fetch_slot& slot, const copy::fetched_batches& fetched, copy::read_position& position) override;
  rt::task<std::size_t> append(fetch_round& round) override;
  void note_failure(partition_copy& copy, const error& why, bool backs_off) override;

  /// Call it if compaction has removed records that weren't copied.
  void warn_of_expired_tombstones(plain_partition& of) const;
  rt::task<result<void>> send_batches(fetch_slot& slot, wire::codec_context& codecs);
  rt::task<result<void>> send_batch(plain_partition& to, wire::batch_view batch, wire::codec_context& codecs);
  void on_delivery(const client::delivery_report& report);
  /// Any thread may call it.
  void set_failure(error why);

  /// Also those of deleted topics, since the producer's reports point to them.
  std::vector<std::shared_ptr<plain_partition>> all_;
  /// A lane may wait in the middle of a batch, so each has its own.
  std::map<broker_id, wire::codec_context> codecs_;
  mutable std::mutex mutex_;
  std::optional<error> failure_;
  /// The last member, because its reports use the others.
  std::optional<client::producer> producer_;
};

}  // namespace moldau::mirror
