#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>

#include "core/base/log.hpp"
#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/log_recovery.hpp"
#include "server/storage/log_summary.hpp"
#include "server/storage/recovery/header_scan.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage::recovery {

inline constexpr offset no_end{std::numeric_limits<std::int64_t>::max()};

/// Whether the error means wrong bytes, and not a failure of the disk.
[[nodiscard]] inline bool is_damage(const error& what) {
  return what.code == errc::corrupt_message;
}

/// The inputs and findings of one log's recovery, which its steps (steps.hpp) share. Used by one worker.
struct recovery_state {
  rt::file_system& files;
  const log_open_options& options;
  const storage_options& storage;
  const std::int64_t now_ms;
  const base::logger& log;
  /// If not null, the previous process's changes are durable, and the folder will be synced after the load.
  const bulk_sync* bulk = nullptr;

  /// The result so far.
  loaded_log out;
  folder_scan scan;
  std::optional<log_summary> summary;
  /// Every batch from this offset on was checked. Not set for a log that was closed cleanly.
  std::optional<offset> checked_from;
  /// None of the records on the disk count.
  bool starts_anew = false;
  /// `scan` lacks the files that this recovery has set aside.
  bool has_set_aside = false;
  /// The leader epochs' file as it was found.
  std::string epochs_text;
  bool are_epochs_wrong = false;
  /// The last batch that was indexed.
  std::optional<batch_epoch> last_batch;
  std::optional<bool> may_have_transactions;
  /// How many segments `load_finished_segments` has loaded.
  std::size_t finished_count = 0;

  /// Whether derived files are compared with the summary.
  [[nodiscard]] bool checks_files() const { return options.checks_segments && !options.is_reload; }
  /// Whether all of a segment lies below the log's start. It goes when segments are next deleted.
  [[nodiscard]] bool is_deleted(const segment& one) const {
    return std::ranges::any_of(
        out.segments, [&](const auto& later) { return later->base > one.base && later->base <= out.log_start; });
  }
  [[nodiscard]] std::string snapshot_path(offset at) const {
    return rt::join_path(out.directory, segment_file_name(at, names::snapshot));
  }
  /// Only the last segment keeps its file open: a log may have more segments than the process has descriptors.
  [[nodiscard]] result<std::shared_ptr<rt::file>> open_log(segment& one) const {
    if (&one != out.segments.back().get()) return files.open(one.path(names::log), rt::open_mode::write);
    return one.log_file.open(files, one.path(names::log), rt::open_mode::write);
  }
};

}  // namespace moldau::storage::recovery
