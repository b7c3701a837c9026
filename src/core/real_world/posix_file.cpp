#include "core/real_world/posix_file.hpp"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>
#include <vector>

#include "core/real_world/file_call_tracker.hpp"
#include "core/real_world/system_error.hpp"

namespace moldau::real_world {
namespace {

std::uint64_t page_bytes() {
  return static_cast<std::uint64_t>(::getpagesize());
}

/// Below IOV_MAX (1024), which as an array would take too much of a worker's stack for no gain.
constexpr std::size_t max_parts = 256;

template <typename Call>
auto retry_interrupted(Call call) {
  while (true) {
    const auto outcome = call();
    if (outcome >= 0 || errno != EINTR) return outcome;
  }
}

/// Whether the page cache lacks a page of the range, by cachestat (Linux 6.5); false without that call. It is cheap,
/// but can't prove the range readable: it also counts pages whose read has only begun.
bool lacks_pages(int fd, std::uint64_t position, std::uint64_t size) {
  if (size == 0) return false;
  constexpr long cachestat_number = 451;
  struct range {
    std::uint64_t offset;
    std::uint64_t length;
  } asked{.offset = position, .length = size};
  struct answer {
    std::uint64_t cached;
    std::uint64_t dirty;
    std::uint64_t in_writeback;
    std::uint64_t evicted;
    std::uint64_t recently_evicted;
  } found{};
  if (::syscall(cachestat_number, fd, &asked, &found, 0U) != 0) return false;
  return found.cached <= (position + size - 1) / page_bytes() - position / page_bytes();
}

/// Whether all pages are cached and have been read. mincore needs the range mapped, but touches none of it.
bool all_in_core(int fd, std::uint64_t position, std::uint64_t size) {
  void* mapped = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, static_cast<off_t>(position));
  if (mapped == MAP_FAILED) return false;
  std::vector<unsigned char> pages(size / page_bytes());
  const bool known = ::mincore(mapped, size, pages.data()) == 0;
  ::munmap(mapped, size);
  return known && std::ranges::all_of(pages, [](unsigned char flags) { return (flags & 1U) != 0; });
}

}  // namespace

posix_file::posix_file(unique_fd fd, std::string path, std::shared_ptr<file_call_tracker> tracker)
    : fd_(std::move(fd)), path_(std::move(path)), tracker_(std::move(tracker)) {}

result<std::size_t> posix_file::read_at(std::uint64_t position, mutable_bytes into) {
  const file_call_tracker::call tracked(tracker_.get(), "read", path_);
  MOLDAU_TRY(failures_.check_read());
  std::size_t done = 0;
  while (done < into.size()) {
    const auto got = retry_interrupted([&] {
      return ::pread(fd_.get(), into.data() + done, into.size() - done, static_cast<off_t>(position + done));
    });
    if (got < 0) return fail(errc::io_error, file_error("read", path_, errno).error().message);
    if (got == 0) break;
    done += static_cast<std::size_t>(got);
  }
  return done;
}

result<void> posix_file::write_at(std::uint64_t position, std::span<const bytes_view> parts) {
  const file_call_tracker::call tracked(tracker_.get(), "write", path_);
  MOLDAU_TRY(failures_.check());
  std::array<iovec, max_parts> vectors;
  std::size_t skip = 0;  // Bytes of parts.front() that are written.
  while (true) {
    while (!parts.empty() && skip == parts.front().size()) {
      parts = parts.subspan(1);
      skip = 0;
    }
    if (parts.empty()) return {};
    std::size_t count = 0;
    for (; count < std::min(parts.size(), max_parts); ++count) {
      const bytes_view part = count == 0 ? parts[0].subspan(skip) : parts[count];
      vectors[count] = {.iov_base = const_cast<std::byte*>(part.data()), .iov_len = part.size()};
    }
    const auto written = retry_interrupted(
        [&] { return ::pwritev(fd_.get(), vectors.data(), static_cast<int>(count), static_cast<off_t>(position)); });
    if (written < 0) {
      const int number = errno;
      if (number == EINVAL && end_direct_writes()) continue;
      return file_error("write", path_, number);
    }
    if (written == 0) return file_error("write", path_, EIO);
    position += static_cast<std::uint64_t>(written);
    for (auto left = static_cast<std::size_t>(written); left > 0;) {
      const std::size_t step = std::min(left, parts.front().size() - skip);
      left -= step;
      skip += step;
      if (skip == parts.front().size()) {
        parts = parts.subspan(1);
        skip = 0;
        if (parts.empty()) return {};
      }
    }
  }
}

result<void> posix_file::sync_by(int (*call)(int)) {
  return failures_.run_sync([&]() -> result<void> {
    const file_call_tracker::call tracked(tracker_.get(), "sync", path_);
    if (retry_interrupted([&] { return call(fd_.get()); }) != 0) return file_error("sync", path_, errno);
    return check_ext4_journal();
  });
}

result<void> posix_file::check_ext4_journal() {
  if (!is_on_ext4_) {
    struct statfs about{};
    is_on_ext4_ = ::fstatfs(fd_.get(), &about) == 0 && about.f_type == EXT4_SUPER_MAGIC;
  }
  // If the commit that held the file's size has already failed, the sync succeeds. Removing an attribute that doesn't
  // exist changes nothing, but has to join the journal, and so fails once that is aborted.
  if (!*is_on_ext4_ || ::fremovexattr(fd_.get(), "user.moldau.absent") == 0 || (errno != EROFS && errno != EIO))
    return {};
  return fail(errc::io_error, "cannot sync " + path_ + ": its file system has aborted its journal, or is read-only");
}

bool posix_file::is_refusal(int number) {
  return number == ENOSYS || number == EPERM || number == EACCES || number == EOPNOTSUPP;
}

result<void> posix_file::sync_data() {
  return sync_by(::fdatasync);
}

result<void> posix_file::sync() {
  return sync_by(::fsync);
}

result<void> posix_file::truncate(std::uint64_t size) {
  const file_call_tracker::call tracked(tracker_.get(), "truncate", path_);
  if (retry_interrupted([&] { return ::ftruncate(fd_.get(), static_cast<off_t>(size)); }) != 0) {
    return file_error("truncate", path_, errno);
  }
  return {};
}

result<void> posix_file::reserve(std::uint64_t position, std::uint64_t size) {
  const file_call_tracker::call tracked(tracker_.get(), "allocate", path_);
  if (size == 0) return {};
  const int failed = retry_interrupted([&] {
    return ::fallocate(fd_.get(), FALLOC_FL_KEEP_SIZE, static_cast<off_t>(position), static_cast<off_t>(size));
  });
  if (failed != 0 && !is_refusal(errno)) return file_error("reserve space for", path_, errno);
  return {};
}

result<std::uint64_t> posix_file::size() {
  const file_call_tracker::call tracked(tracker_.get(), "stat", path_);
  struct stat about{};
  if (::fstat(fd_.get(), &about) != 0) return file_error("look at", path_, errno);
  return static_cast<std::uint64_t>(about.st_size);
}

bool posix_file::is_in_memory() {
  struct statfs about{};
  return ::fstatfs(fd_.get(), &about) == 0 && (about.f_type == TMPFS_MAGIC || about.f_type == RAMFS_MAGIC);
}

void posix_file::bypass_cache() {
  // A file system without direct I/O refuses the flag, and the page cache is used.
  if (const int flags = ::fcntl(fd_.get(), F_GETFL); flags >= 0) (void)::fcntl(fd_.get(), F_SETFL, flags | O_DIRECT);
}

bool posix_file::end_direct_writes() {
  const int flags = ::fcntl(fd_.get(), F_GETFL);
  return flags >= 0 && (flags & O_DIRECT) != 0 && ::fcntl(fd_.get(), F_SETFL, flags & ~O_DIRECT) == 0;
}

result<void> posix_file::write_durably(std::uint64_t position, bytes_view bytes) {
  const file_call_tracker::call tracked(tracker_.get(), "write", path_);
  MOLDAU_TRY(failures_.check());
  const iovec vector{.iov_base = const_cast<std::byte*>(bytes.data()), .iov_len = bytes.size()};
  const auto written =
      retry_interrupted([&] { return ::pwritev2(fd_.get(), &vector, 1, static_cast<off_t>(position), RWF_DSYNC); });
  if (written < 0 && errno != EINVAL && !is_refusal(errno)) return file_error("write", path_, errno);
  if (std::cmp_not_equal(written, bytes.size())) {
    MOLDAU_TRY(write_at(position, bytes));
    return sync_data();
  }
  return {};
}

posix_file::nowait posix_file::learn_nowait() {
  const nowait learnt = is_in_memory() ? nowait::in_memory : nowait::unsupported;
  nowait_.store(learnt, std::memory_order_relaxed);
  return learnt;
}

result<std::size_t> posix_file::read_resident(std::uint64_t position, mutable_bytes into) {
  // The caller then reads on a worker, and handles the error there.
  if (failures_.has_failed()) return fail(errc::would_block);
  nowait how = nowait_.load(std::memory_order_relaxed);
  if (how == nowait::supported) {
    // Newer kernels start to read a missing page in spite of RWF_NOWAIT, and that can wait for the disk's queue. An
    // overlay has no pages of its own, so mincore has to confirm the lack.
    if (lacks_pages(fd_.get(), position, into.size()) && !is_resident(position, into.size())) {
      return fail(errc::would_block);
    }
    const iovec vector{.iov_base = into.data(), .iov_len = into.size()};
    const auto got =
        retry_interrupted([&] { return ::preadv2(fd_.get(), &vector, 1, static_cast<off_t>(position), RWF_NOWAIT); });
    if (got >= 0) return static_cast<std::size_t>(got);
    if (!is_refusal(errno)) return fail(errc::would_block);
    how = learn_nowait();
  }
  if (how == nowait::in_memory) return read_at(position, into);
  return fail(errc::would_block);
}

bool posix_file::is_resident(std::uint64_t position, std::uint64_t size) {
  if (failures_.has_failed()) return false;
  if (size == 0 || nowait_.load(std::memory_order_relaxed) == nowait::in_memory) return true;
  const std::uint64_t page = page_bytes();
  const std::uint64_t from = position / page * page;
  const std::uint64_t end = (position + size + page - 1) / page * page;
  return all_in_core(fd_.get(), from, end - from);
}

void posix_file::make_resident(std::uint64_t position, std::uint64_t size) {
  {
    const file_call_tracker::call tracked(tracker_.get(), "read", path_);
    ::posix_fadvise(fd_.get(), static_cast<off_t>(position), static_cast<off_t>(size), POSIX_FADV_WILLNEED);
  }
  // The advice only starts the reading; waiting for it means reading. After an error the range isn't resident.
  std::vector<std::byte> scratch(std::min<std::uint64_t>(size, 256 * 1024));
  for (std::uint64_t done = 0; done < size;) {
    const auto want = std::min<std::uint64_t>(scratch.size(), size - done);
    const auto got = read_at(position + done, std::span(scratch).first(want));
    if (!got || *got == 0) return;
    done += *got;
  }
}

void posix_file::start_writeback(std::uint64_t position, std::uint64_t size) {
  const file_call_tracker::call tracked(tracker_.get(), "write", path_);
  // If ext4 can't allocate blocks, it discards the pages. Linux 6.1 reports that only to this call.
  failures_.run_writeback([&]() -> result<void> {
    const int failed = retry_interrupted([&] {
      return ::sync_file_range(fd_.get(), static_cast<off_t>(position), static_cast<off_t>(size),
                               SYNC_FILE_RANGE_WRITE);
    });
    if (failed != 0 && !is_refusal(errno)) return file_error("write back", path_, errno);
    return {};
  });
}

void posix_file::evict(std::uint64_t position, std::uint64_t size) {
  const file_call_tracker::call tracked(tracker_.get(), "evict", path_);
  ::posix_fadvise(fd_.get(), static_cast<off_t>(position), static_cast<off_t>(size), POSIX_FADV_DONTNEED);
}

}  // namespace moldau::real_world
