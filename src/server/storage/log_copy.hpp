#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log.hpp"

namespace moldau::storage {

/// Copies a partition's folder into another log directory, file by file, while its log is in use.
///
/// `advance` copies segments in steps, oldest first. `complete` copies the rest once the log is closed. Calls that take
/// a file system block, and must not overlap.
class log_copy {
 public:
  log_copy(std::string source, std::string target) : source_(std::move(source)), target_(std::move(target)) {}

  [[nodiscard]] const std::string& target() const { return target_; }

  struct progress {
    /// In this step.
    std::uint64_t copied_bytes = 0;
    /// Of all copied segments.
    std::uint64_t size_bytes = 0;
    /// The base of the first segment that is still incomplete; `no_offset` if there is none.
    offset incomplete_from = no_offset;
  };
  /// The copies of the segments from `base` on are outdated (`log::take_rewritten_from`).
  void invalidate_from(offset base);
  /// Copies up to `max_bytes` of these segments, and syncs them. It may be called again after an error.
  /// Errors: the file system's; `not_found` also if a segment was cut meanwhile.
  [[nodiscard]] result<progress> advance(rt::file_system& files, const std::vector<segment_extent>& segments,
                                         std::uint64_t max_bytes);
  /// Makes the target a durable copy of the closed log. Returns how many bytes that took.
  [[nodiscard]] result<std::uint64_t> complete(rt::file_system& files);
  /// Whether the last error came from reading the source.
  [[nodiscard]] bool has_source_failed() const { return has_source_failed_; }

 private:
  /// Removes the target's files that aren't in `copied_`.
  [[nodiscard]] result<void> remove_outdated(rt::file_system& files);
  /// Copies the file's bytes from `from` up to `to`, or up to its end. Returns how many those were.
  [[nodiscard]] result<std::uint64_t> copy_file(rt::file_system& files, const std::string& name, std::uint64_t from,
                                                std::uint64_t to);
  [[nodiscard]] result<std::uint64_t> copy_indexes(rt::file_system& files, offset base);

  std::string source_;
  std::string target_;
  /// By file name: how many of its bytes are valid and durable in the target.
  std::map<std::string, std::uint64_t> copied_;
  /// Also at first: the folder may hold the files of an interrupted move.
  bool has_outdated_files_ = true;
  bool has_source_failed_ = false;
};

}  // namespace moldau::storage
