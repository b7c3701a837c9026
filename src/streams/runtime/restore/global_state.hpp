#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "streams/runtime/restore/changelog_facts.hpp"
#include "streams/runtime/services/thread_services.hpp"

namespace moldau::streams {

/// The rows of an application's global stores, and how far each has read its topic. Stores on disk share one database,
/// which is saved together with those positions. One thread writes; the rows may be read on any.
class global_state {
 public:
  /// The partitions of the global topics, as the brokers have them now.
  using topic_facts = std::map<topic_partition, changelog_facts>;

  /// Whether any global store is kept on disk.
  [[nodiscard]] static bool needs_disk(const topology_parts& parts);

  explicit global_state(const thread_services& with) : with_(with) {}
  global_state(const global_state&) = delete;
  global_state& operator=(const global_state&) = delete;
  /// Deletes the database if it was found damaged.
  ~global_state();

  /// Opens the saved rows, and discards them if reading on wouldn't give the topics' rows. Call it first. If the
  /// state folder can't be used, it warns and keeps the rows in memory.
  void open(const topic_facts& facts);
  /// Valid as long as this object. Once the database has failed, reading the rows throws.
  [[nodiscard]] row_map& rows_of(const store_spec& store);

  /// The next offset to apply.
  [[nodiscard]] offset position_of(const topic_partition& partition) const;
  /// The records below `next` have been applied.
  void advance(const topic_partition& partition, offset next);
  /// The rows lacked nothing that the partition held at that time.
  void mark_in_sync(const topic_partition& partition, std::int64_t time_ms);
  /// The rows may differ from their topic for good, so the next start reads all topics from the beginning.
  void invalidate();

  [[nodiscard]] bool is_memory_short() const;
  /// Writes the rows and the positions, if they have changed. Errors: the database's, also of an earlier read.
  result<void> save();
  [[nodiscard]] result<void> check_failure() const;

 private:
  class locked_rows;

  result<void> open_storage();
  result<void> open_saved_rows(const topic_facts& facts);
  /// Fills `positions_`. Returns why the saved rows can't be used, if they can't.
  [[nodiscard]] std::optional<std::string> load_positions(const topic_facts& facts);

  const thread_services& with_;
  /// One for all stores, since each evicts the others' cached rows. A visitor may read the stores again.
  mutable std::recursive_mutex mutex_;
  std::optional<error> failure_;
  task_id folder_{.subtopology = global_subtopology};
  std::unique_ptr<task_storage> storage_;
  std::deque<rows_in_memory> in_memory_;
  std::vector<std::unique_ptr<row_map>> rows_;
  std::map<topic_partition, store_checkpoint> positions_;
  bool has_changed_ = false;
  bool is_valid_ = true;
};

}  // namespace moldau::streams
