#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {

/// Lists the replicated logs that each log directory has held, in its file `.moldau-created-logs`.
///
/// A partition's folder may be missing because it was deleted, or because the broker crashed before it made the folder.
/// Only in the second case can the replica vouch that it has lost nothing. A directory without a list proves neither.
///
/// Lives on core 0. On a full disk the list is removed; other failures fail the directory, and are errors if the
/// broker can't spare it.
class created_logs {
 public:
  created_logs(rt::world& world, storage::log_manager& logs) : world_(world), logs_(logs) {}

  /// `directories`: the paths, in the order of `logs.directory_ids()`. The lists of a stale copy are discarded.
  [[nodiscard]] rt::task<result<void>> load(std::vector<std::string> directories, bool is_stale_copy);
  /// Replaces the lists with the logs that exist. Call it once, when every replica that has lost its log has a new one.
  [[nodiscard]] rt::task<result<void>> save();
  [[nodiscard]] bool is_saved() const { return is_saved_; }
  /// Call it after the log was made and before its replica confirms anything.
  [[nodiscard]] rt::task<result<void>> add(topic_id_partition log);

  [[nodiscard]] bool was_never_created(const topic_id_partition& log, const directory_id& in) const;

 private:
  struct list {
    std::size_t directory = 0;
    std::string path;
    bool exists = false;
    std::uint64_t size_bytes = 0;
    std::set<topic_id_partition> logs;
    /// Entries are appended side by side, but not while the file is replaced.
    unsigned appends = 0;
    bool is_being_replaced = false;
  };

  rt::task<void> replace(list& which, result<void>& failure);
  /// Removes the list if `written` says that the disk is full.
  [[nodiscard]] rt::task<result<void>> check_write(list& of, result<void> written);
  [[nodiscard]] rt::task<result<void>> discard(list& which);
  [[nodiscard]] result<void> fail_directory(list& of, const error& why);

  rt::world& world_;
  storage::log_manager& logs_;
  std::vector<list> lists_;
  bool is_saved_ = false;
  rt::event write_ended_;
};

}  // namespace moldau::broker
