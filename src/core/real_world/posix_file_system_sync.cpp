// The calls of a `posix_file` that sync its whole file system.
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <fstream>
#include <limits>
#include <sstream>
#include <string>
#include <utility>

#include "core/real_world/file_call_tracker.hpp"
#include "core/real_world/mounts.hpp"
#include "core/real_world/posix_file.hpp"

namespace moldau::real_world {
namespace {

/// Fewer folders are quickly synced one by one, which doesn't wait for other programs' files.
constexpr std::size_t syncfs_folders_min = 128;
/// With more unwritten data on the machine, the call could take longer than syncing each file.
constexpr std::uint64_t syncfs_unwritten_bytes_max = 512U << 20U;

/// Before Linux 5.17, syncfs doesn't report every error.
bool does_syncfs_report_errors() {
  utsname system{};
  if (::uname(&system) != 0) return false;
  std::istringstream release(system.release);
  std::pair<int, int> version;
  char dot = 0;
  return release >> version.first >> dot >> version.second && version >= std::pair(5, 17);
}

/// A seccomp filter's refusal must not pass for a failed sync.
bool is_syncfs_allowed() {
  return ::syncfs(-1) != 0 && errno == EBADF;
}

bool does_device_count_writes(int fd) {
  struct stat about{};
  if (::fstat(fd, &about) != 0) return false;
  return read_device_writes(std::to_string(major(about.st_dev)) + ":" + std::to_string(minor(about.st_dev)))
      .has_value();
}

std::uint64_t unwritten_bytes() {
  // Linux counts them only for all file systems together.
  std::ifstream in("/proc/meminfo");
  std::uint64_t dirty_kib = 0;
  for (std::string word; in >> word;) {
    if (word == "Dirty:" && in >> dirty_kib) return dirty_kib << 10U;
  }
  return std::numeric_limits<std::uint64_t>::max();
}

}  // namespace

bool posix_file::is_file_system_sync_useful(std::size_t folder_count) {
  return folder_count >= syncfs_folders_min && is_file_system_sync_reliable() &&
         unwritten_bytes() <= syncfs_unwritten_bytes_max;
}

bool posix_file::is_file_system_sync_reliable() {
  const file_call_tracker::call tracked(tracker_.get(), "stat", path_);
  struct statfs about{};
  // On others, such as FUSE, syncfs may succeed without making anything durable.
  const bool is_known =
      ::fstatfs(fd_.get(), &about) == 0 && (about.f_type == EXT4_SUPER_MAGIC || about.f_type == XFS_SUPER_MAGIC);
  // Without the device's count, a long call would pass for a hung disk.
  return is_known && is_syncfs_allowed() && does_syncfs_report_errors() && does_device_count_writes(fd_.get());
}

bool posix_file::shares_file_system(const std::string& path) {
  const file_call_tracker::call tracked(tracker_.get(), "stat", path);
  struct stat own{};
  struct stat other{};
  return ::fstat(fd_.get(), &own) == 0 && ::stat(path.c_str(), &other) == 0 && own.st_dev == other.st_dev;
}

result<void> posix_file::sync_file_system() {
  MOLDAU_TRY(sync_by(::syncfs));
  // On ext4 without a journal, syncfs writes the last metadata after it has flushed the disk's cache.
  return sync();
}

result<void> posix_file::check_earlier_writes() {
  return sync_by([](int fd) {
    // It also starts the writeback, because only the call that does so may see its error.
    const int failed = ::sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
    return failed != 0 && is_refusal(errno) ? ::fdatasync(fd) : failed;
  });
}

}  // namespace moldau::real_world
