#include "server/storage/directory_checkpoints.hpp"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "server/storage/file_names.hpp"

namespace moldau::storage {

namespace {

struct checkpoint {
  std::string_view name;
  offset_checkpoint directory_checkpoints::* rows;
};

constexpr std::array checkpoint_files{checkpoint{names::recovery_points, &directory_checkpoints::recovery_points},
                                      checkpoint{names::log_starts, &directory_checkpoints::log_starts},
                                      checkpoint{names::high_watermarks, &directory_checkpoints::high_watermarks},
                                      checkpoint{names::cleaner_offsets, &directory_checkpoints::cleaner_offsets}};

}  // namespace

bool directory_checkpoints::mention(const topic_partition& log) const {
  return std::ranges::any_of(checkpoint_files, [&](const checkpoint& one) { return (this->*one.rows).contains(log); });
}

result<directory_checkpoints> read_checkpoints(rt::file_system& files, const std::string& directory,
                                               const base::logger& log) {
  directory_checkpoints out;
  for (const checkpoint& one : checkpoint_files) {
    auto read = read_offset_checkpoint(files, rt::join_path(directory, one.name));
    if (read) {
      out.*one.rows = *std::move(read);
    } else if (read.error().code == errc::io_error) {
      return std::unexpected<error>(std::move(read).error());
    } else {
      log.warn("{}: it is ignored", read.error().message);
    }
  }
  return out;
}

result<void> write_checkpoints(rt::file_system& files, const std::string& directory, const directory_checkpoints& now,
                               const directory_checkpoints& before) {
  for (const checkpoint& one : checkpoint_files) {
    const std::string path = rt::join_path(directory, one.name);
    if (now.*one.rows == before.*one.rows && files.exists(path)) continue;
    MOLDAU_TRY(write_offset_checkpoint(files, path, now.*one.rows));
  }
  return {};
}

}  // namespace moldau::storage
