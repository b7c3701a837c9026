#include "sql/serve/copy/block_store.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

namespace moldau::serve {

struct block_store::mapped_file {
  mapped_file() = default;
  mapped_file(const mapped_file&) = delete;
  mapped_file& operator=(const mapped_file&) = delete;
  ~mapped_file() {
    if (start != MAP_FAILED) ::munmap(start, size_bytes);
    if (descriptor >= 0) ::close(descriptor);
  }

  int descriptor = -1;
  void* start = MAP_FAILED;
  std::size_t size_bytes = 0;
  std::size_t used_bytes = 0;
};

result<block_store::block> block_store::store(std::string_view bytes) {
  const auto size_bytes = static_cast<std::int64_t>(bytes.size());
  if (memory_bytes_ + size_bytes > memory_bytes_max_) return store_on_disk(bytes);
  char* const copy = new char[bytes.size()];
  bytes.copy(copy, bytes.size());
  charge(size_bytes);
  return block(copy, [this, size_bytes](const char* gone) {
    delete[] gone;
    charge(-size_bytes);
  });
}

result<block_store::block> block_store::store_on_disk(std::string_view bytes) {
  constexpr std::size_t file_bytes = std::size_t{256} << 20U;
  const auto failure = [&](int number) {
    return fail(errc::io_error, fmt::format("a copy exceeds --memory, and can't be written to {}: {}; --data names "
                                            "another folder",
                                            folder_, std::generic_category().message(number)));
  };
  // A freed block leaves a hole of whole pages.
  const auto page_bytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  const std::size_t taken_bytes = (bytes.size() + page_bytes - 1) / page_bytes * page_bytes;
  const std::scoped_lock lock(mutex_);
  if (!file_ || file_->used_bytes + taken_bytes > file_->size_bytes) {
    auto next = std::make_shared<mapped_file>();
    // If this fails, so does the next call.
    std::error_code ignored;
    std::filesystem::create_directories(folder_, ignored);
    std::string path = folder_ + "/moldau-serve-XXXXXX";
    next->descriptor = ::mkostemp(path.data(), O_CLOEXEC);
    if (next->descriptor < 0 || ::unlink(path.c_str()) != 0) return failure(errno);
    next->size_bytes = std::max(file_bytes, taken_bytes);
    next->start = ::mmap(nullptr, next->size_bytes, PROT_READ, MAP_SHARED, next->descriptor, 0);
    if (next->start == MAP_FAILED) return failure(errno);
    file_ = std::move(next);
  }
  // A write reports a full disk, where a store into the mapping would end the process.
  const auto position = static_cast<off_t>(file_->used_bytes);
  for (std::size_t done = 0; done < bytes.size();) {
    const ssize_t written =
        ::pwrite(file_->descriptor, bytes.data() + done, bytes.size() - done, position + static_cast<off_t>(done));
    if (written < 0 && errno != EINTR) return failure(errno);
    done += static_cast<std::size_t>(std::max<ssize_t>(written, 0));
  }
  file_->used_bytes += taken_bytes;
  const auto length = static_cast<off_t>(taken_bytes);
  disk_bytes_ += length;
  return block(static_cast<const char*>(file_->start) + position, [this, file = file_, position, length](const char*) {
    // Without holes, the space is freed with the file's last block.
    std::ignore = ::fallocate(file->descriptor, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, position, length);
    disk_bytes_ -= length;
  });
}

}  // namespace moldau::serve
