#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "streams/state/cache_budget.hpp"
#include "streams/state/storage.hpp"
#include "streams/topology/task_id.hpp"

namespace moldau::streams {

/// Of a task's failure: its local state is damaged, and can be restored from the changelogs.
inline constexpr errc damaged_state = errc::corrupt_message;
/// Another thread or program has the task's state open. Retriable.
inline constexpr errc state_in_use = errc::request_timed_out;

/// The global stores are opened as a task of this sub-topology. The partition number tells apart the instances that
/// share a state folder.
inline constexpr std::int32_t global_subtopology = -1;

/// How far a store's rows go.
struct store_checkpoint {
  /// The changelog's next offset to apply.
  std::int64_t position = 0;
  /// Zero if it isn't known.
  topic_id changelog_id = {};
  /// The last time at which the store lacked no deletion that compaction could have seen, in ms since 1970.
  std::int64_t in_sync_ms = 0;

  friend bool operator==(const store_checkpoint&, const store_checkpoint&) = default;
};

/// The rows of one task's stores, kept over restarts together with their checkpoints. Changes since the last `commit`
/// are in memory only, and destroying the object discards them: the stores always stand at a commit. Belongs to the
/// task's thread.
class task_storage {
 public:
  virtual ~task_storage() = default;
  /// Where a store keeps its rows. Valid as long as this object.
  virtual row_map& rows_of(const store_spec& store) = 0;
  /// Nothing if the store has none and begins empty.
  [[nodiscard]] virtual std::optional<store_checkpoint> checkpoint_of(std::string_view store) const = 0;
  /// Writes all changes and these checkpoints in one step: after a crash it has happened entirely or not at all.
  /// Errors: `errc::kafka_storage_error`, `damaged_state`.
  virtual result<void> commit(const std::map<std::string, store_checkpoint>& checkpoints) = 0;
  /// As `commit`, but many changes take several short calls, and the rows may change in between. Returns true once the
  /// first call's checkpoints are written. The saved rows may then be ahead of those checkpoints, so at each call the
  /// changelogs must hold every change. `commit` abandons an unfinished save.
  virtual result<bool> commit_in_steps(const std::map<std::string, store_checkpoint>& checkpoints) {
    MOLDAU_TRY(commit(checkpoints));
    return true;
  }
  /// While stores are being restored, their files are merged less often.
  virtual void set_restoring(bool is_restoring) = 0;
  /// The memory that changes take since the last call of `commit`.
  [[nodiscard]] virtual std::size_t uncommitted_bytes() const = 0;
};

/// The part of an application's `state_memory_bytes` for memory that no cache counts: the buffers of saves and
/// compactions, the indexes and filters that they build, and the gaps that these leave in the heap.
[[nodiscard]] constexpr std::size_t working_bytes(std::size_t state_memory_bytes) {
  return std::min(state_memory_bytes / 4, std::size_t{4} << 20U);
}

/// The part for the databases' block cache and write buffers. It gives way to `working_bytes` first, because the
/// system's page cache backs it.
[[nodiscard]] constexpr std::size_t database_bytes(std::size_t state_memory_bytes) {
  return std::max(state_memory_bytes / 4 - working_bytes(state_memory_bytes), state_memory_bytes / 16 * 3);
}

/// Opens the storage of tasks. Any thread.
class storage_keeper {
 public:
  virtual ~storage_keeper() = default;
  /// `on_failure` hears of rows that can't be read, on the task's thread. Damaged state is emptied, with a line in the
  /// log, to be restored. Errors: `errc::kafka_storage_error`, `state_in_use`.
  virtual result<std::unique_ptr<task_storage>> open(task_id task, std::shared_ptr<cache_budget> budget,
                                                     std::function<void(error)> on_failure) = 0;
  /// The part of an application's `state_memory_bytes` that is left for the row caches of all its threads.
  [[nodiscard]] virtual std::size_t cache_bytes(std::size_t state_memory_bytes) const {
    return state_memory_bytes - database_bytes(state_memory_bytes) - working_bytes(state_memory_bytes);
  }
  /// Deletes a task's state, if there is any. Errors: as `open`.
  virtual result<void> wipe(task_id task) = 0;
  /// Names this storage in the application's group, over restarts too. Two programs never get the same one at a time.
  [[nodiscard]] virtual uuid process_id() = 0;
  /// The tasks that something is stored of, with the sum of their stores' positions.
  [[nodiscard]] virtual std::map<task_id, std::int64_t> stored_tasks() = 0;
};

/// For a task without stores on disk: nothing outlives it.
[[nodiscard]] std::unique_ptr<task_storage> make_memory_storage();
/// For simulations: everything is restored at every start.
[[nodiscard]] std::unique_ptr<storage_keeper> keep_in_memory(uuid process_id);
/// A RocksDB database for each task, in `<folder>/<sub-topology>_<partition>`, and one in `<folder>/global_<number>`.
/// Their caches and write buffers share `memory_bytes`. `new_id` becomes the folder's `process_id` if it has none, or
/// if another program uses it.
[[nodiscard]] std::unique_ptr<storage_keeper> keep_in_rocksdb(std::string folder, uuid new_id,
                                                              std::function<void(std::string_view)> log,
                                                              std::size_t memory_bytes = std::size_t{32} << 20U);

}  // namespace moldau::streams
