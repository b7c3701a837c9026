#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "admin/operations/dead_letter.hpp"
#include "admin/operations/json.hpp"
#include "admin/operations/offset_ranges.hpp"
#include "core/config/topic_origin.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::operations {

/// Remembers which dead letters of a share group have been sent back or discarded.
///
/// A consumer group's offsets expire, and can't express a gap. So the progress is a record for each partition in a
/// compacted topic. The consumer group `moldau-redrive-GROUP` follows it up to the first gap: earlier releases kept
/// their progress there, and its lag shows that letters are waiting. Its metadata names the handled range before the
/// offset, which tells it from an offset that an earlier release or an operator has committed.
class redrive_progress {
 public:
  static constexpr std::string_view topic_name = "moldau-redrive-progress";
  static constexpr std::string_view group_prefix = "moldau-redrive-";

  /// `letters` has that consumer group's id. The clients outlive this object.
  redrive_progress(std::string group, const client::described_topic& letter_topic, client::admin& admin,
                   client::consumer& letters, client::producer& producer, record_finder& records);

  /// `note` is told of letters that were deleted or replaced.
  [[nodiscard]] result<void> load(const std::function<void(const std::string&)>& note);
  /// Creates the topic and stores the progress as it is, which shows a missing right before any job is sent.
  [[nodiscard]] result<void> prepare_to_save();
  [[nodiscard]] result<void> save();
  /// Errors: further gaps might not fit into a record.
  [[nodiscard]] result<void> check_gaps() const;

  /// Each partition's end when the progress was loaded.
  [[nodiscard]] const std::map<topic_partition, offset>& ends() const { return ends_; }
  /// Never below the log's start.
  [[nodiscard]] offset first_unhandled(const topic_partition& partition) const;
  [[nodiscard]] bool is_handled(const topic_partition& partition, offset at) const;
  /// Marks the offsets from `first` to `last`. `timestamp_ms` is that of the record at `last`.
  void mark_handled(const topic_partition& partition, offset first, offset last, std::int64_t timestamp_ms);

 private:
  /// The progress in one topic of that name.
  struct log_progress {
    /// Never includes a letter only because it was deleted: a restore may bring it back.
    offset_ranges handled = {};
    /// Of the last handled record. It recognises the log after a restore, which may keep or change the topic's id.
    std::optional<std::int64_t> last_timestamp_ms = {};
    std::string letter_topic_id = {};
    /// If that topic is a copy: its source's id, and the end of the copied letters.
    std::string parent_id = {};
    std::int64_t copied_end = 0;

    /// Throws `json::exception`.
    [[nodiscard]] static log_progress from_json(const json& stored);
    [[nodiscard]] json to_json() const;
  };
  struct partition_state : log_progress {
    /// The log's start at the last run, which has reported the deletions below it.
    std::int64_t known_start = 0;
    /// Of the topics that this one has replaced, whose letters a restore may bring back. The oldest comes first.
    std::vector<log_progress> earlier = {};
  };
  enum class log_change : std::uint8_t {
    none,
    /// The log has the same first letters, and may have others after them.
    new_tail,
    other_log,
  };

  [[nodiscard]] std::string key_of(const topic_partition& partition) const;
  [[nodiscard]] result<void> read_stored_states();
  [[nodiscard]] result<std::optional<std::int64_t>> find_timestamp(const topic_partition& partition, std::int64_t at);
  [[nodiscard]] result<config::topic_origin> read_origin(const std::string& topic);
  [[nodiscard]] bool is_copy_of(const std::string& id) const;
  /// The partition's end if it has no later letter.
  [[nodiscard]] result<std::int64_t> find_first_after(const topic_partition& partition, std::int64_t timestamp_ms);
  /// Forgets the offsets that now belong to other letters.
  [[nodiscard]] result<log_change> drop_replaced_offsets(const topic_partition& partition, log_progress& state);
  /// Makes the stored state that of the present topic.
  [[nodiscard]] result<log_change> adopt(const topic_partition& partition, partition_state& state);
  [[nodiscard]] result<void> add_committed(const topic_partition& partition, partition_state& state,
                                           const client::committed_offset& committed, log_change change);
  [[nodiscard]] client::committed_offset offset_to_commit(const topic_partition& partition) const;
  [[nodiscard]] result<void> check_retention();

  std::string group_;
  std::string letter_topic_id_;
  client::admin& admin_;
  client::consumer& letters_;
  client::producer& producer_;
  record_finder& records_;
  bool has_topic_ = false;
  /// Of the letters' topic. An error matters only once that topic has been replaced.
  result<config::topic_origin> origin_;
  std::map<topic_partition, partition_state> states_;
  std::map<topic_partition, offset> starts_;
  std::map<topic_partition, offset> ends_;
  std::set<topic_partition> unsaved_;
};

}  // namespace moldau::operations
