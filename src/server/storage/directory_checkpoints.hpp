#pragma once

#include <string>

#include "core/base/log.hpp"
#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/checkpoint_file.hpp"

namespace moldau::storage {

/// What the four checkpoint files of a log directory say of its logs.
///
/// Their rows go by the topic's name. What they say of a log that was removed has to go before there is another of its
/// name, or a crash would have that one recovered, cut or left uncompacted by it.
struct directory_checkpoints {
  offset_checkpoint recovery_points;
  offset_checkpoint log_starts;
  offset_checkpoint high_watermarks;
  offset_checkpoint cleaner_offsets;

  [[nodiscard]] bool mention(const topic_partition& log) const;
};

/// A malformed file is like one that isn't there: more is recovered than need be. Blocks. Errors: `io_error`.
[[nodiscard]] result<directory_checkpoints> read_checkpoints(rt::file_system& files, const std::string& directory,
                                                             const base::logger& log);
/// Writes those files that aren't there or that differ: `before` is what they say now. Blocks.
[[nodiscard]] result<void> write_checkpoints(rt::file_system& files, const std::string& directory,
                                             const directory_checkpoints& now, const directory_checkpoints& before);

}  // namespace moldau::storage
