#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "sql/query/read_options.hpp"

namespace moldau::sql {

/// The offsets from `begin` up to, but without, `end`.
struct offset_range {
  topic_partition partition;
  offset begin;
  offset end;

  [[nodiscard]] std::int64_t size() const { return begin < end ? end - begin : 0; }
};

/// "partition 0 of 'orders'"
[[nodiscard]] std::string describe_partition(const topic_partition& partition);

/// The state that the reads of one statement share. Any thread may call it.
class read_context {
 public:
  read_context(read_options options, std::stop_token stop);

  [[nodiscard]] const read_options& options() const { return options_; }

  /// Errors: the call's, and `cancelled` once the statement is interrupted.
  template <typename T>
  [[nodiscard]] result<T> wait(async<T> call) const {
    if (stop_.stop_requested()) return fail(errc::cancelled);
    return std::move(call).stopped_by(stop_).get();
  }

  [[nodiscard]] result<client::consumer> take_consumer();
  /// Keeps a consumer that has had no error for the next read.
  void return_consumer(client::consumer consumer);

  /// Waits for `call(consumer)`.
  template <typename Call>
  [[nodiscard]] auto ask(const Call& call) -> decltype(call(std::declval<client::consumer&>()).get()) {
    MOLDAU_TRY_ASSIGN(client::consumer consumer, take_consumer());
    auto answer = wait(call(consumer));
    if (answer) return_consumer(std::move(consumer));
    return answer;
  }

  void add_progress(std::int64_t done, std::int64_t planned);
  void warn(std::string_view sentence);
  void warn_once(const std::string& sentence);

  /// Counts the record if `why` is its own fault and the options skip such records. Otherwise returns the error with
  /// the record's place and the remedies.
  [[nodiscard]] result<void> skip_record(const topic_partition& partition, offset at, const error& why);
  void report_skipped_records();

  /// A scan will read the range.
  void note_scan(const offset_range& range);
  [[nodiscard]] std::vector<offset_range> scanned_ranges();
  /// A record has a field or a type that the sample lacked.
  void note_misfit() { has_misfit_ = true; }
  [[nodiscard]] bool has_misfit() const { return has_misfit_; }

  /// Prepares for a second run of the statement, whose samples also include these ranges. No read may be under way.
  void restart(std::vector<offset_range> more_samples);
  [[nodiscard]] const std::vector<offset_range>& more_samples() const { return more_samples_; }

  void note_tombstone() { has_read_tombstone_ = true; }
  [[nodiscard]] bool has_read_tombstone() const { return has_read_tombstone_; }

 private:
  read_options options_;
  std::stop_token stop_;
  std::atomic<bool> has_read_tombstone_ = false;
  std::atomic<bool> has_misfit_ = false;
  std::vector<offset_range> more_samples_;
  std::mutex mutex_;
  std::vector<offset_range> scanned_ranges_;
  std::set<std::string> given_warnings_;
  std::vector<client::consumer> idle_consumers_;
  std::int64_t done_ = 0;
  std::int64_t planned_ = 0;
  std::uint64_t skipped_ = 0;
  std::string first_skipped_;
};

}  // namespace moldau::sql
