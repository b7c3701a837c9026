#include "temporary_folders.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>
#include <utility>

namespace moldau::app {
namespace {

bool is_within_folder(std::string_view path, std::string_view folder) {
  return path.starts_with(folder) && (path.size() == folder.size() || path[folder.size()] == '/');
}

/// Spells a path as /proc/self/mountinfo does.
std::string escape_mount_path(std::string_view path) {
  std::string out;
  for (const char one : path) {
    const bool is_escaped = std::string_view(" \t\n\\").contains(one);
    out += is_escaped ? fmt::format("\\{:03o}", static_cast<int>(one)) : std::string(1, one);
  }
  return out;
}

struct temporary_mounts {
  /// systemd's `PrivateTmp` has replaced the temporary folder.
  bool is_private = false;
  /// A volume is mounted between the temporary folder and the path.
  bool has_volume = false;
};

temporary_mounts read_temporary_mounts(std::string_view temporary, std::string_view path) {
  temporary_mounts out;
  const std::string escaped = escape_mount_path(path);
  std::ifstream mounts("/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    // ID PARENT MAJOR:MINOR ROOT POINT ...
    std::istringstream fields(line);
    std::string skipped;
    std::string root;
    std::string point;
    fields >> skipped >> skipped >> skipped >> root >> point;
    if (point == temporary) {
      // It hides the earlier mounts.
      out = {.is_private = root.contains("/systemd-private-")};
    } else if (is_within_folder(point, temporary) && is_within_folder(escaped, point)) {
      out.has_volume = true;
    }
  }
  return out;
}

}  // namespace

std::optional<std::string> check_temporary_folder(std::string_view property, std::string_view path) {
  if (path.empty()) return std::nullopt;
  std::error_code ignored;
  const std::string full = std::filesystem::absolute(path, ignored).lexically_normal().string();
  for (const std::string_view temporary : {"/tmp", "/var/tmp"}) {
    if (!is_within_folder(full, temporary)) continue;
    const temporary_mounts mounts = read_temporary_mounts(temporary, full);
    if (mounts.has_volume) break;
    return fmt::format("{} is in a temporary folder: {}. To keep the data, move it and change {}", full,
                       mounts.is_private ? "systemd deletes it whenever this service stops, because of PrivateTmp"
                                         : "the system may delete its files, at a reboot or when they are old",
                       property);
  }
  return std::nullopt;
}

std::vector<std::string> check_temporary_folders(const config::broker_config& config) {
  std::vector<std::string> out;
  const auto check = [&out](std::string_view property, std::string_view path) {
    if (auto warning = check_temporary_folder(property, path)) out.push_back(*std::move(warning));
  };
  for (const std::string& path : config.log_dirs()) check("log.dirs", path);
  if (std::ranges::count(config.log_dirs(), config.metadata_log_dir()) == 0) {
    check("metadata.log.dir", config.metadata_log_dir());
  }
  check("moldau.audit.dir", config.string("moldau.audit.dir"));
  if (config.has_tiering()) {
    constexpr std::string_view file_scheme = "file://";
    std::string_view store = config.string("moldau.tiering.url");
    if (store.starts_with(file_scheme)) store.remove_prefix(file_scheme.size());
    if (!store.contains("://")) check("moldau.tiering.url", store);
  }
  return out;
}

}  // namespace moldau::app
