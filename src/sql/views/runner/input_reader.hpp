#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <stop_token>
#include <string>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "sql/views/runner/definition.hpp"

namespace moldau::views {

/// Adjacent records of a batch, which keeps them alive.
struct record_slice {
  client::record_batch batch;
  std::span<const record_view> records;
  /// Of the whole batch's values.
  std::size_t size_bytes = 0;

  [[nodiscard]] topic_partition partition() const { return {batch.topic(), batch.partition()}; }
};

/// Reads the committed records of all partitions of some inputs. It fails rather than leave a record out.
class input_reader {
 public:
  /// The caller moves `progress.read` past each record that it has processed. The references must outlive the reader.
  input_reader(client::admin& admin, progress& progress, std::function<std::int64_t()> wall_ms, std::stop_token stop)
      : admin_(admin), progress_(progress), wall_ms_(std::move(wall_ms)), stop_(std::move(stop)) {}

  /// `needs_tombstones`: an input of this topic is `latest` or `lookup`.
  void add_topic(const input_topic& topic, bool needs_tombstones);
  [[nodiscard]] bool empty() const { return topics_.empty(); }
  [[nodiscard]] result<void> start(client::consumer_options options);

  // Records from a partition's limit on stay queued. A partition without a limit is free.

  /// Adds records to the queue. It only waits for the timeout if there are no topics.
  [[nodiscard]] result<void> fetch(std::chrono::milliseconds timeout, const positions& limits);
  [[nodiscard]] bool has_records(const positions& limits) const;
  /// Whether enough for one step has arrived since the last `take`.
  [[nodiscard]] bool has_full_step() const;
  /// Whether all records before these ends are queued or taken.
  [[nodiscard]] result<bool> has_fetched(const positions& ends);
  [[nodiscard]] std::vector<record_slice> take(const positions& limits);
  /// This reader's part of the positions.
  [[nodiscard]] positions select(const positions& all) const;

  // The remaining calls need all taken records to be processed.

  /// Also starts to read added partitions.
  [[nodiscard]] result<positions> find_ends(client::isolation level = client::isolation::read_committed);
  /// Moves the positions past markers and aborted records, but not past `ends`, which are of this reader's partitions.
  [[nodiscard]] result<bool> has_reached(const positions& ends);

 private:
  struct topic_state {
    topic_id id;
    bool needs_tombstones = false;
    /// For each partition, as of the last check.
    std::vector<leader_epoch> epochs = {};
    /// Set after a pause so long that compaction may have removed tombstones from before this time.
    std::optional<std::int64_t> purged_before_ms = {};
  };
  struct last_record {
    offset next;
    std::int64_t timestamp_ms = -1;
  };

  [[nodiscard]] result<std::vector<topic_partition>> check_topics();
  /// Sets `purged_before_ms` if the view hasn't caught up for longer than a topic keeps its tombstones.
  [[nodiscard]] result<void> check_pause();
  [[nodiscard]] result<void> check_gap(const topic_partition& partition, offset next, std::int64_t purged_before_ms);
  /// Stops fetching the partitions that are far beyond their limits.
  [[nodiscard]] result<void> limit_queue(const positions& limits);
  [[nodiscard]] result<void> explain_lost_position(const error& why);

  client::admin& admin_;
  progress& progress_;
  std::function<std::int64_t()> wall_ms_;
  std::stop_token stop_;
  std::int64_t last_poll_ms_ = 0;
  std::map<std::string, topic_state, std::less<>> topics_;
  std::optional<client::consumer> consumer_;
  std::size_t assigned_ = 0;
  std::deque<record_slice> queue_;
  std::size_t queued_bytes_ = 0;
  std::size_t fetched_records_ = 0;
  std::size_t fetched_bytes_ = 0;
  std::set<topic_partition> paused_;
  /// Only for topics with `purged_before_ms`.
  std::map<topic_partition, last_record> last_records_;
};

}  // namespace moldau::views
