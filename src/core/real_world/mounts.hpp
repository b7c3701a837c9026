#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/rt/host_disks.hpp"

/// Reads the kernel's facts about the file system that a path lies on.
namespace moldau::real_world {

/// A line of /proc/self/mountinfo.
struct mount_entry {
  /// "major:minor" of the superblock. Unlike `st_dev`, it is the same for all subvolumes of btrfs.
  std::string device;
  std::string type;
  std::string source;
  /// The superblock's options, separated by commas.
  std::string options;
};

[[nodiscard]] std::optional<mount_entry> find_mount(std::string_view mountinfo, std::string_view mount_id);
/// The mount that `path` lies on.
[[nodiscard]] std::optional<mount_entry> read_mount(const std::string& path);
/// `journal_task` is the content of that file below /sys/fs/ext4; empty if there is none.
[[nodiscard]] rt::file_system_info classify_mount(const mount_entry& mount, std::string_view journal_task);

/// As `rt::host_disks::file_system_of` and `inodes_of`.
[[nodiscard]] rt::file_system_info read_file_system_info(const std::string& path);
[[nodiscard]] std::optional<rt::inode_count> read_inode_count(const std::string& path);
/// The write requests that the block device "major:minor" has completed. Nothing if there is no such device.
[[nodiscard]] std::optional<std::uint64_t> read_device_writes(const std::string& device);

}  // namespace moldau::real_world
