#include "bench/raw/relay_log.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "bench/arguments.hpp"

namespace moldau::bench {
namespace {

constexpr std::size_t block_bytes = 4096;
constexpr std::size_t huge_page_bytes = 2U << 20U;
constexpr std::size_t buffer_bytes = 16U << 20U;
constexpr std::size_t allocation_bytes = 64U << 20U;
static_assert(buffer_bytes <= allocation_bytes);

}  // namespace

relay_log::relay_log(const std::string& path)
    : fd_(::open(path.c_str(), O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC | O_DIRECT | O_DSYNC, 0644)),
      buffer_(static_cast<std::byte*>(std::aligned_alloc(huge_page_bytes, buffer_bytes)), &std::free) {
  if (fd_ < 0) give_up("cannot create " + path + " for direct I/O: " + std::strerror(errno));
  if (!buffer_) give_up("no memory for a log's buffer");
  // A direct write pins each page of its buffer.
  ::madvise(buffer_.get(), buffer_bytes, MADV_HUGEPAGE);
  std::memset(buffer_.get(), 0, buffer_bytes);
}

relay_log::~relay_log() {
  ::close(fd_);
}

mutable_bytes relay_log::prepare() {
  if (buffered_ == buffer_bytes) sync();
  return {buffer_.get() + buffered_, buffer_bytes - buffered_};
}

void relay_log::append(bytes_view bytes) {
  while (!bytes.empty()) {
    const mutable_bytes space = prepare();
    const std::size_t size = std::min(space.size(), bytes.size());
    std::memcpy(space.data(), bytes.data(), size);
    commit(size);
    bytes = bytes.subspan(size);
  }
}

void relay_log::sync() {
  if (buffered_ == 0) return;
  const std::size_t padded = (buffered_ + block_bytes - 1) / block_bytes * block_bytes;
  if (end_ + padded > allocated_) {
    if (::fallocate(fd_, 0, static_cast<off_t>(allocated_), allocation_bytes) != 0) {
      give_up(std::string("cannot preallocate: ") + std::strerror(errno));
    }
    allocated_ += allocation_bytes;
  }
  const ssize_t written = ::pwrite(fd_, buffer_.get(), padded, static_cast<off_t>(end_));
  if (written < 0) give_up(std::string("cannot write: ") + std::strerror(errno));
  if (static_cast<std::size_t>(written) != padded) give_up("a write to the log was short");
  end_ += padded;
  synced_bytes_ += buffered_;
  buffered_ = 0;
}

}  // namespace moldau::bench
