#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "common/topic_lookup.hpp"
#include "progress.hpp"

namespace moldau::connectors::iceberg {

/// Decides whether a table holds a record, and where a task must read again.
///
/// An offset below the table's position proves nothing, because the topic may have been replaced or restored. The topic
/// must have the stored id and reach that position, and its record before the position must have the stored timestamp.
/// Until that record arrives the skip is provisional, and the group's offset stays at the first skipped record.
///
/// An error `stale_progress` means that the task must read again from `take_rewinds`.
class replay_guard {
 public:
  /// `context` must outlive this object.
  replay_guard(const connect::sink_context& context, bool upserts)
      : context_(context), topics_(context), upserts_(upserts) {}

  /// For a record of a partition of which the table's batch has none yet. Returns the position that the record
  /// continues, or nothing to skip it. Errors: `stale_progress`; fatal if the table doesn't show what it holds.
  [[nodiscard]] result<std::optional<source_position>> admit(const std::string& table, const source_position& stored,
                                                             const connect::record& one);
  /// Looks for records that a rollback has removed, in all partitions that the task has read. Errors: as above.
  [[nodiscard]] result<void> check_rollback(const std::string& table, const table_progress& stored);
  /// Call it before the tables see the record at `offset`, and before the group commits that offset. It looks up each
  /// last record of a table that didn't arrive. Errors: also retriable ones.
  [[nodiscard]] result<void> confirm_before(const source_partition& partition, std::int64_t offset);
  [[nodiscard]] bool is_replaying() const { return !replays_.empty(); }
  /// Call it for every record, after its tables have seen it. Errors: as for `admit`.
  [[nodiscard]] result<void> confirm(const connect::record& one);
  void note_commit(const std::string& table, const table_progress& committed);

  /// Whether one of these records comes again although the task didn't ask for it, as after a truncation of the log.
  [[nodiscard]] bool has_moved_back(std::span<const connect::record> records) const;
  /// The task has taken these records.
  void note_taken(std::span<const connect::record> records);
  /// The task has asked to continue there.
  void note_seek(const source_partition& partition, std::int64_t offset);
  void forget(const source_partition& partition);

  /// The highest offset that the group may commit, given that the task has all records before `handed_over`.
  [[nodiscard]] std::int64_t safe_offset(const source_partition& partition, std::int64_t handed_over);
  [[nodiscard]] std::map<source_partition, std::int64_t> take_rewinds() { return std::exchange(rewinds_, {}); }

 private:
  enum class replay_state : std::uint8_t {
    /// Records are skipped provisionally.
    skipping,
    /// The table's position belongs to other records.
    replaced,
    /// The task has gone back to the records that a rollback has removed.
    refilling
  };
  /// It lasts until the table has another position.
  struct replay {
    replay_state state = replay_state::skipping;
    source_position stored = {};
    std::int64_t first_skipped = 0;
    std::optional<std::int64_t> first_skipped_timestamp_ms = {};
  };

  [[nodiscard]] result<void> refill(const std::string& table, const source_partition& partition,
                                    const source_position& stored, std::int64_t reading_at);
  [[nodiscard]] replay begin_replay(const std::string& table, const source_position& stored,
                                    const connect::record& one);
  /// The topic has another record before the table's position. Returns `stale_progress`, or `check_restart`'s error.
  [[nodiscard]] result<void> replace(const std::string& table, const source_partition& partition, replay& own);
  /// Errors: fatal if upserts from this record on could undo those that a restore has lost.
  [[nodiscard]] result<void> check_restart(const source_partition& partition, const source_position& stored,
                                           std::int64_t offset, std::optional<std::int64_t> timestamp_ms) const;
  void rewind(const source_partition& partition, std::int64_t offset);

  const connect::sink_context& context_;
  topic_lookup topics_;
  bool upserts_;
  /// By partition and table.
  std::map<source_partition, std::map<std::string, replay>> replays_;
  std::map<source_partition, std::int64_t> next_offsets_;
  std::map<source_partition, std::int64_t> rewinds_;
};

}  // namespace moldau::connectors::iceberg
