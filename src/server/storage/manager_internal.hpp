#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "server/storage/bulk_sync.hpp"
#include "server/storage/directory_checkpoints.hpp"
#include "server/storage/disk_scheduler.hpp"
#include "server/storage/log_copy.hpp"
#include "server/storage/log_manager.hpp"
#include "server/storage/meta_properties.hpp"
#include "server/storage/unreadable_logs.hpp"

namespace moldau::storage {

/// One of `log.dirs`.
struct log_manager::directory_state {
  directory_state(rt::world& world, const std::string& own_path, rt::worker_group& own_workers, unsigned cold_read_jobs)
      : workers(own_workers), scheduler(own_path, cold_read_jobs), path(own_path), checkpointing(world) {}

  /// Whether `folder` lies directly in this directory. Any core.
  [[nodiscard]] bool holds_folder(std::string_view folder) const {
    return folder.substr(0, folder.rfind('/') + 1) == prefix;
  }

  rt::worker_group& workers;
  disk_scheduler scheduler;
  directory_load load;
  unreadable_logs unreadable;
  std::string path;
  /// The path with a trailing slash.
  std::string prefix;
  std::size_t index = 0;
  std::size_t log_count = 0;
  /// How many of them are being created.
  std::size_t new_log_count = 0;
  meta_properties meta;
  /// Opened at the start, so that it reports every failed write of this process. May be null.
  std::unique_ptr<bulk_sync> bulk;
  bool clean = false;
  std::int64_t broker_epoch = -1;
  bool failed = false;
  /// Other cores read it.
  std::atomic<bool> hung = false;
  bool distrusted = false;
  /// The segments have all that the previous process left in the journal.
  bool is_replayed = false;
  /// Whether the marker `names::synced_acks` is there.
  bool synced_acks = false;
  /// As the files are; changed under `checkpointing`, but not after a failure: a hung job may still read them.
  directory_checkpoints checkpoints;
  /// The checkpoints may have rows of logs that aren't in this directory. Otherwise only changed rows are collected.
  bool must_rebuild_checkpoints = true;
  async_mutex checkpointing;
  /// Logs whose compaction has failed in a way that a retry wouldn't mend.
  std::set<topic_id_partition> uncompactable;
};

/// A partition's folder as `load` met it.
struct log_manager::found_log {
  std::size_t directory = 0;
  std::string path;
  topic_partition partition;
  std::optional<moldau::topic_id> topic_id;
  bool is_future = false;
  /// It has the marker `names::unused_copy`.
  bool is_unused_copy = false;
};

struct log_manager::move_state {
  move_state(rt::world& world, log_copy files) : copy(std::move(files)), busy(world) {}

  future_log status;
  /// Used under `busy`.
  log_copy copy;
  async_mutex busy;
};

[[nodiscard]] checkpoint_row checkpoint_row_of(const log& of);
void set_checkpoint_row(directory_checkpoints& in, const topic_partition& name, const checkpoint_row& row);

}  // namespace moldau::storage
