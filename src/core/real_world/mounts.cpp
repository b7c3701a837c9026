#include "core/real_world/mounts.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <ranges>
#include <system_error>
#include <vector>

#include "core/real_world/quotas.hpp"
#include "core/real_world/unique_fd.hpp"

namespace moldau::real_world {
namespace {

std::vector<std::string_view> split_mount_text(std::string_view text, char separator) {
  std::vector<std::string_view> out;
  for (const auto part : std::views::split(text, separator)) out.emplace_back(part.begin(), part.end());
  return out;
}

/// Empty if the file can't be read.
std::string read_kernel_file(const std::string& path) {
  std::ifstream in(path);
  std::string text;
  std::getline(in, text, '\0');
  return text;
}

std::string read_mount_id(const std::string& path) {
  const unique_fd opened(::open(path.c_str(), O_PATH | O_CLOEXEC));
  if (!opened) return {};
  constexpr std::string_view label = "mnt_id:\t";
  const std::string info = read_kernel_file(fmt::format("/proc/self/fdinfo/{}", opened.get()));
  for (const std::string_view line : split_mount_text(info, '\n')) {
    if (line.starts_with(label)) return std::string(line.substr(label.size()));
  }
  return {};
}

std::string read_journal_task(const std::string& device) {
  std::error_code missing;
  const std::filesystem::path target = std::filesystem::read_symlink("/sys/dev/block/" + device, missing);
  return missing ? std::string() : read_kernel_file("/sys/fs/ext4/" + target.filename().string() + "/journal_task");
}

std::string find_weakness(const mount_entry& mount, std::string_view journal_task) {
  const std::string& type = mount.type;
  if (type == "tmpfs" || type == "ramfs") return type + ", which keeps its files in memory";
  if (type == "ext2" || type == "vfat" || type == "exfat" || journal_task.starts_with("<none>")) {
    return type + " without a journal";
  }
  for (const std::string_view option : split_mount_text(mount.options, ',')) {
    if (option == "nobarrier" || option == "barrier=0" || option == "volatile" || option == "fsync=volatile") {
      return fmt::format("{} with the mount option {}", type, option);
    }
  }
  return {};
}

}  // namespace

std::optional<mount_entry> find_mount(std::string_view mountinfo, std::string_view mount_id) {
  // ID PARENT MAJOR:MINOR ROOT POINT OPTIONS [TAG...] - TYPE SOURCE OPTIONS
  constexpr std::ptrdiff_t fixed_fields = 6;
  for (const std::string_view line : split_mount_text(mountinfo, '\n')) {
    const auto fields = split_mount_text(line, ' ');
    if (std::ssize(fields) <= fixed_fields || fields[0] != mount_id) continue;
    const auto dash = std::find(fields.begin() + fixed_fields, fields.end(), "-");
    if (fields.end() - dash < 4) return std::nullopt;
    return mount_entry{.device = std::string(fields[2]),
                       .type = std::string(dash[1]),
                       .source = std::string(dash[2]),
                       .options = std::string(dash[3])};
  }
  return std::nullopt;
}

rt::file_system_info classify_mount(const mount_entry& mount, std::string_view journal_task) {
  // The datasets of a ZFS pool are separate devices that share its space.
  return {.id = mount.type == "zfs" ? "zfs:" + mount.source.substr(0, mount.source.find('/')) : mount.device,
          .weakness = find_weakness(mount, journal_task)};
}

std::optional<mount_entry> read_mount(const std::string& path) {
  return find_mount(read_kernel_file("/proc/self/mountinfo"), read_mount_id(path));
}

rt::file_system_info read_file_system_info(const std::string& path) {
  const auto mount = read_mount(path);
  if (!mount) return {};
  rt::file_system_info out =
      classify_mount(*mount, mount->type.starts_with("ext") ? read_journal_task(mount->device) : std::string());
  out.quota = describe_quotas(read_quotas(path));
  return out;
}

std::optional<std::uint64_t> read_device_writes(const std::string& device) {
  std::ifstream in("/sys/dev/block/" + device + "/stat");
  // Four numbers about reads come first.
  std::array<std::uint64_t, 5> fields{};
  for (std::uint64_t& field : fields) in >> field;
  return in ? std::optional(fields.back()) : std::nullopt;
}

std::optional<rt::inode_count> read_inode_count(const std::string& path) {
  struct statvfs about{};
  if (::statvfs(path.c_str(), &about) != 0) return std::nullopt;
  capacity inodes{.total = about.f_files, .free = about.f_favail};
  for (const disk_quota& quota : read_quotas(path)) inodes = quota.inodes.restrict(inodes);
  if (inodes.total == 0) return std::nullopt;
  return rt::inode_count{.total = inodes.total, .free = inodes.free};
}

}  // namespace moldau::real_world
