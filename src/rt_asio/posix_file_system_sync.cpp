// The calls of a `posix_file` that sync its whole file system.
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cstdint>
#include <fstream>
#include <limits>
#include <sstream>
#include <string>
#include <utility>

#include "rt_asio/file_call_tracker.hpp"
#include "rt_asio/posix_file.hpp"

namespace moldau::rt_asio {
namespace {

/// Fewer folders are quickly synced one by one, which doesn't wait for other programs' files.
constexpr std::size_t syncfs_folders_min = 128;
/// With more unwritten data on the machine, the call could take long enough to pass for a hung disk.
constexpr std::uint64_t syncfs_dirty_kib_max = 512U << 10U;

/// Before Linux 5.17, syncfs doesn't report every error.
bool does_syncfs_report_errors() {
  utsname system{};
  if (::uname(&system) != 0) return false;
  std::istringstream release(system.release);
  std::pair<int, int> version;
  char dot = 0;
  return release >> version.first >> dot >> version.second && version >= std::pair(5, 17);
}

/// Of all file systems. The largest number if it can't be read.
std::uint64_t read_dirty_kib() {
  std::ifstream in("/proc/meminfo");
  std::uint64_t dirty_kib = 0;
  for (std::string word; in >> word;) {
    if (word == "Dirty:" && in >> dirty_kib) return dirty_kib;
  }
  return std::numeric_limits<std::uint64_t>::max();
}

}  // namespace

bool posix_file::is_file_system_sync_useful(std::size_t folder_count) {
  if (folder_count < syncfs_folders_min) return false;
  const file_call_tracker::call tracked(tracker_.get(), "stat", path_);
  struct statfs about{};
  // On others, such as FUSE, syncfs may succeed without making anything durable.
  const bool is_known =
      ::fstatfs(fd_.get(), &about) == 0 && (about.f_type == EXT4_SUPER_MAGIC || about.f_type == XFS_SUPER_MAGIC);
  return is_known && does_syncfs_report_errors() && read_dirty_kib() <= syncfs_dirty_kib_max;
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

}  // namespace moldau::rt_asio
