#pragma once

// The records that a repair has taken out of a log. They stay in its folder, as "<base offset>.aside-<end>-<number>",
// until the log has them again, because the leader's copy may be damaged too. All functions that take files block.

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/rt/file.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::storage {

struct set_aside_file {
  std::string name;
  offset base;
  /// Its records lie below. The largest offset if that is unknown.
  offset end;
};

[[nodiscard]] std::optional<set_aside_file> parse_set_aside_name(std::string_view name);

/// Takes a segment out of its log, durably: sets its `.log` file aside, and removes its other files.
[[nodiscard]] result<void> set_segment_aside(rt::file_system& files, const std::string& directory, offset base,
                                             offset end);
/// Renames only the `.log` file. The caller syncs the folder.
[[nodiscard]] result<void> set_log_file_aside(rt::file_system& files, const std::string& directory, offset base,
                                              offset end);
/// Copies a segment from `position` on, where the offset `base` should be. It keeps what fits on a full disk.
[[nodiscard]] result<void> set_tail_aside(rt::file_system& files, const std::string& directory, rt::file& segment,
                                          std::uint64_t position, offset base, offset end);

/// Sound batches without a gap, the first of which begins at `from`; empty if no file has it. Damaged and unreadable
/// parts are passed over. Of a compacted log it gives one batch, which may follow a gap that hides no damage.
[[nodiscard]] result<shared_bytes> read_set_aside_batches(rt::file_system& files, const std::string& directory,
                                                          std::span<const set_aside_file> kept, offset from,
                                                          bool is_compacted);

}  // namespace moldau::storage
