#include "core/real_world/posix_file_system.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "core/real_world/descriptor_wait.hpp"
#include "core/real_world/file_call_tracker.hpp"
#include "core/real_world/posix_file.hpp"
#include "core/real_world/quotas.hpp"
#include "core/real_world/system_error.hpp"

namespace moldau::real_world {
namespace {

int flags_of(rt::open_mode mode) {
  switch (mode) {
    case rt::open_mode::read:
      return O_RDONLY;
    case rt::open_mode::write:
      return O_RDWR;
    case rt::open_mode::create:
      return O_RDWR | O_CREAT;
    case rt::open_mode::create_new:
      return O_RDWR | O_CREAT | O_EXCL;
    case rt::open_mode::create_empty:
      return O_RDWR | O_CREAT | O_TRUNC;
  }
  return O_RDONLY;
}

class open_file_lock final : public rt::file_lock {
 public:
  explicit open_file_lock(unique_fd fd) : fd_(std::move(fd)) {}

 private:
  unique_fd fd_;
};

/// These files hold records and credentials, so users outside the owner's group get no rights.
constexpr mode_t new_file_mode = 0660;
constexpr mode_t new_directory_mode = 0770;

/// Returns 0 or an error number. `std::filesystem::create_directories` takes no mode.
int make_private_directories(const std::filesystem::path& path) {
  std::error_code failed;
  if (std::filesystem::is_directory(path, failed)) return 0;
  if (path.has_parent_path() && path.has_relative_path()) {
    if (const int number = make_private_directories(path.parent_path()); number != 0) return number;
  }
  if (::mkdir(path.c_str(), new_directory_mode) == 0) return 0;
  if (const int number = errno; number != EEXIST) return number;
  if (std::filesystem::is_directory(path, failed)) return 0;
  return failed ? failed.value() : ENOTDIR;
}

struct close_directory {
  void operator()(DIR* directory) const { ::closedir(directory); }
};

std::unexpected<error> open_error(std::string_view doing, const std::string& path, int number) {
  auto failed = file_error(doing, path, number);
  // Nothing is wrong with the file or its disk: it can be opened once others are closed.
  if (number == EMFILE || number == ENFILE) failed.error().code = errc::would_block;
  return failed;
}

/// Each attempt is tracked by itself, so that a wait for a descriptor isn't taken for a hung disk.
result<unique_fd> open_descriptor(file_call_tracker* tracker, std::string_view doing, const std::string& path,
                                  int flags) {
  int fd = -1;
  const int number = await_descriptor(path, [&] {
    const file_call_tracker::call tracked(tracker, "open", path);
    fd = ::open(path.c_str(), flags | O_CLOEXEC, new_file_mode);
    return fd < 0 ? errno : 0;
  });
  if (number != 0) return open_error(doing, path, number);
  return unique_fd(fd);
}

}  // namespace

result<std::unique_ptr<rt::file>> posix_file_system::open(const std::string& path, rt::open_mode mode) {
  const std::string_view doing = mode == rt::open_mode::create_new ? "create" : "open";
  MOLDAU_TRY_ASSIGN(unique_fd fd, open_descriptor(tracker_.get(), doing, path, flags_of(mode)));
  // Otherwise each read after a write changes the inode, and a core that calls sendfile can wait for the file system's
  // journal. Only a file's owner may set the flag, so a refusal is ignored.
  (void)::fcntl(fd.get(), F_SETFL, O_NOATIME);
  return std::make_unique<posix_file>(std::move(fd), path, tracker_);
}

bool posix_file_system::exists(const std::string& path) {
  const file_call_tracker::call tracked(tracker_.get(), "stat", path);
  return ::access(path.c_str(), F_OK) == 0;
}

result<std::vector<rt::directory_entry>> posix_file_system::list(const std::string& directory) {
  std::unique_ptr<DIR, close_directory> opened;
  const int number = await_descriptor(directory, [&] {
    const file_call_tracker::call tracked(tracker_.get(), "list", directory);
    opened.reset(::opendir(directory.c_str()));
    return opened ? 0 : errno;
  });
  if (number != 0) return open_error("list", directory, number);
  std::vector<rt::directory_entry> entries;
  while (true) {
    const file_call_tracker::call tracked(tracker_.get(), "list", directory);
    errno = 0;
    const dirent* each = ::readdir(opened.get());
    if (each == nullptr) break;
    const std::string_view name = each->d_name;
    if (name == "." || name == "..") continue;
    struct stat about{};
    if (::fstatat(::dirfd(opened.get()), each->d_name, &about, 0) != 0) {
      if (errno == ENOENT) continue;  // Removed meanwhile, or a link to nowhere.
      return file_error("look at", rt::join_path(directory, name), errno);
    }
    entries.push_back({.name = std::string(name),
                       .is_directory = S_ISDIR(about.st_mode),
                       .size_bytes = static_cast<std::uint64_t>(about.st_size),
                       .modified_ms = about.st_mtim.tv_sec * 1000 + about.st_mtim.tv_nsec / 1'000'000});
  }
  if (errno != 0) return file_error("list", directory, errno);
  std::ranges::sort(entries, {}, &rt::directory_entry::name);
  return entries;
}

result<void> posix_file_system::make_directories(const std::string& path) {
  const file_call_tracker::call tracked(tracker_.get(), "mkdir", path);
  if (const int number = make_private_directories(path); number != 0)
    return file_error("create directory", path, number);
  return {};
}

result<void> posix_file_system::rename(const std::string& from, const std::string& to) {
  const file_call_tracker::call tracked(tracker_.get(), "rename", from);
  if (::rename(from.c_str(), to.c_str()) != 0) {
    const int number = errno;
    return file_error("rename", fmt::format("{} to {}", from, to), number);
  }
  return {};
}

result<void> posix_file_system::remove(const std::string& path) {
  const file_call_tracker::call tracked(tracker_.get(), "remove", path);
  if (::remove(path.c_str()) != 0) return file_error("remove", path, errno);
  return {};
}

result<void> posix_file_system::remove_all(const std::string& path) {
  std::error_code failed;
  const bool is_folder = [&] {
    const file_call_tracker::call tracked(tracker_.get(), "stat", path);
    return std::filesystem::is_directory(std::filesystem::symlink_status(path, failed));
  }();
  // One call for each file, so that a large folder isn't taken for a hung disk. The last call reports any failure.
  if (const auto entries = is_folder ? list(path) : std::vector<rt::directory_entry>()) {
    for (const rt::directory_entry& entry : *entries) MOLDAU_TRY(remove_all(rt::join_path(path, entry.name)));
  }
  const int number = await_descriptor(path, [&] {
    const file_call_tracker::call tracked(tracker_.get(), "remove", path);
    std::filesystem::remove_all(path, failed);
    return failed.value();
  });
  if (number != 0) return open_error("remove", path, number);
  return {};
}

result<void> posix_file_system::sync_directory(const std::string& path) {
  MOLDAU_TRY_ASSIGN(const unique_fd fd,
                    open_descriptor(tracker_.get(), "open directory", path, O_RDONLY | O_DIRECTORY));
  const file_call_tracker::call tracked(tracker_.get(), "sync", path);
  if (::fsync(fd.get()) != 0) return file_error("sync directory", path, errno);
  return {};
}

result<std::unique_ptr<rt::file_lock>> posix_file_system::lock(const std::string& path) {
  MOLDAU_TRY_ASSIGN(unique_fd fd, open_descriptor(tracker_.get(), "open", path, O_RDWR | O_CREAT));
  const file_call_tracker::call tracked(tracker_.get(), "lock", path);
  // An open file description lock stands in the same table as the POSIX record locks that Java takes, so each excludes
  // the other; and it belongs to this very open, so it excludes a second one of this process too and isn't lost when
  // somebody else here opens and closes the file.
  struct flock whole{};
  whole.l_type = F_WRLCK;
  whole.l_whence = SEEK_SET;
  if (::fcntl(fd.get(), F_OFD_SETLK, &whole) != 0) {
    if (errno == EAGAIN || errno == EACCES) {
      return fail(errc::locked, fmt::format("{} is locked: another process is using this directory", path));
    }
    return file_error("lock", path, errno);
  }
  return std::make_unique<open_file_lock>(std::move(fd));
}

result<rt::file_system::space> posix_file_system::space_of(const std::string& path) {
  const file_call_tracker::call tracked(tracker_.get(), "stat", path);
  struct statvfs about{};
  if (::statvfs(path.c_str(), &about) != 0) return file_error("look at the space of", path, errno);
  capacity bytes{.total = static_cast<std::uint64_t>(about.f_blocks) * about.f_frsize,
                 .free = static_cast<std::uint64_t>(about.f_bavail) * about.f_frsize};
  for (const disk_quota& quota : read_quotas(path)) bytes = quota.bytes.restrict(bytes);
  return space{.total_bytes = bytes.total, .usable_bytes = bytes.free};
}

rt::file_system::open_file_count posix_file_system::open_files() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return {.max = SIZE_MAX, .left = SIZE_MAX};
  // The lowest free number is always the next, so it tells how many there are.
  const unique_fd next(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  return {.max = limit.rlim_cur, .left = next ? limit.rlim_cur - static_cast<rlim_t>(next.get()) : 0};
}

}  // namespace moldau::real_world
