#include "testing/sim/simulated_file.hpp"

#include <algorithm>

#include <fmt/format.h>

#include <cstring>

namespace moldau::testing::sim {
namespace {

constexpr std::uint64_t file_size_max = 1ULL << 44U;

}  // namespace

result<void> simulated_file::must_be_writable() const {
  if (!writable_) return fail(errc::io_error, fmt::format("{}: opened for reading only", path_));
  return failures_.check();
}

result<void> simulated_file::begin_read(std::uint64_t position, std::uint64_t size) {
  MOLDAU_TRY(failures_.check_read());
  return storage_.begin_read(path_, position, size, who_);
}

result<std::size_t> simulated_file::read_at(std::uint64_t position, mutable_bytes into) {
  MOLDAU_TRY(begin_read(position, into.size()));
  return node_->current.read(position, into);
}

result<std::size_t> simulated_file::read_for_sending(std::uint64_t position, mutable_bytes into) {
  MOLDAU_TRY(failures_.check_read());
  MOLDAU_TRY(storage_.begin(disk_op::read, path_, who_));
  return node_->current.read(position, into);
}

result<void> simulated_file::write_at(std::uint64_t position, std::span<const bytes_view> parts) {
  MOLDAU_TRY(must_be_writable());
  // One change on disk, however many parts: what is torn of it is sectors, not parts.
  if (parts.size() == 1) return write_whole(position, parts.front());
  std::size_t total = 0;
  for (const bytes_view part : parts) total += part.size();
  shared_bytes joined = shared_bytes::allocate(total);
  std::size_t at = 0;
  for (const bytes_view part : parts) {
    if (!part.empty()) std::memcpy(joined.writable().data() + at, part.data(), part.size());
    at += part.size();
  }
  return write_whole(position, joined);
}

result<void> simulated_file::write_whole(std::uint64_t position, bytes_view bytes) {
  if (position > file_size_max || bytes.size() > file_size_max - position) {
    return fail(errc::io_error, fmt::format("{}: file too large", path_));
  }
  const auto begun = storage_.begin(disk_op::write, path_, who_);
  if (!begun) {
    // A failed write may have got some way.
    if (!who_.dead() && begun.error().code == errc::io_error && storage_.random().chance(0.3)) {
      node_->write(position, bytes.first(storage_.random().below(bytes.size() + 1)));
    }
    return std::unexpected(begun.error());
  }
  // On a full disk, whole pages from the front as long as they fit.
  bytes_view fitting = bytes;
  if (node_->current.growth(position, bytes.size()) > 0) {
    const std::uint64_t free = storage_.free_bytes();
    while (node_->current.growth(position, fitting.size()) > free) {
      const std::uint64_t end = (position + fitting.size() - 1) / content::page_size * content::page_size;
      fitting = fitting.first(end > position ? end - position : 0);
    }
  }
  node_->write(position, fitting);
  storage_.note_written(*node_, fitting.size());
  storage_.trace(fitting);
  node_->modified_ms = wall_ms_();
  if (*begun) return storage_.crash();
  if (fitting.size() < bytes.size()) return fail(errc::disk_full, fmt::format("{}: no space left on device", path_));
  return {};
}

void simulated_file::start_writeback(std::uint64_t /*position*/, std::uint64_t /*size*/) {
  if (!who_.dead()) failures_.run_writeback([this] { return storage_.write_back(path_, *node_); });
}

result<void> simulated_file::sync_data() {
  return failures_.run_sync([this] { return sync_file(); });
}

result<void> simulated_file::sync_file() {
  const auto begun = storage_.begin(disk_op::sync, path_, who_);
  if (!begun) {
    if (!who_.dead()) node_->fail_sync(storage_.random());
    return std::unexpected(begun.error());
  }
  storage_.queue_sync(path_, node_);
  if (!*begun || storage_.random().chance(0.5)) node_->sync();
  if (*begun) return storage_.crash();
  return {};
}

result<void> simulated_file::sync() {
  return sync_data();
}

bool simulated_file::is_file_system_sync_useful(std::size_t folder_count) {
  return folder_count >= 64 || (folder_count >= 4 && storage_.random().chance(0.5));
}

result<void> simulated_file::check_earlier_writes() {
  return failures_.run_sync([this] { return storage_.write_back(path_, *node_); });
}

bool simulated_file::shares_file_system(const std::string& path) {
  return path.starts_with(rt::join_path(rt::parent_path(path_), "")) && storage_.image().find(path) != nullptr;
}

result<void> simulated_file::sync_file_system() {
  return failures_.run_sync([this] { return sync_folder_tree(); });
}

result<void> simulated_file::sync_folder_tree() {
  const auto begun = storage_.begin(disk_op::sync, path_, who_);
  if (!begun) return std::unexpected(begun.error());
  const auto sync_tree = [&](const auto& self, const disk_image::node& at) -> void {
    for (const auto& [name, child] : at->entries) self(self, child);
    if (*begun && storage_.random().chance(0.5)) return;
    if (at->directory) {
      storage_.image().sync_directory(at);
    } else {
      storage_.queue_sync(path_, at);
      at->sync();
    }
  };
  if (const auto folder = storage_.image().parent(path_)) sync_tree(sync_tree, folder);
  if (*begun) return storage_.crash();
  return {};
}

result<void> simulated_file::truncate(std::uint64_t size) {
  MOLDAU_TRY(must_be_writable());
  if (size > file_size_max) return fail(errc::io_error, fmt::format("{}: file too large", path_));
  MOLDAU_TRY_ASSIGN(const bool crashes, storage_.begin(disk_op::truncate, path_, who_));
  node_->resize(size);
  node_->modified_ms = wall_ms_();
  if (crashes) return storage_.crash();
  return {};
}

result<void> simulated_file::reserve(std::uint64_t position, std::uint64_t size) {
  MOLDAU_TRY(must_be_writable());
  MOLDAU_TRY(storage_.begin(disk_op::read, path_, who_));
  if (size <= file_size_max && position <= file_size_max &&
      node_->current.growth(position, size) > storage_.free_bytes()) {
    return fail(errc::disk_full, fmt::format("{}: no space left on device", path_));
  }
  return {};
}

result<std::uint64_t> simulated_file::size() {
  if (who_.dead()) return fail(errc::io_error, fmt::format("{}: the process has ended", path_));
  return node_->current.size();
}

result<std::size_t> simulated_file::read_resident(std::uint64_t position, mutable_bytes into) {
  if (!is_resident(position, into.size())) return fail(errc::would_block, path_);
  // Only its first pages may be there.
  if (!into.empty() && !storage_.random().chance(storage_.faults().resident)) {
    into = into.first(1 + storage_.random().below(into.size()));
  }
  return node_->current.read(position, into);
}

void simulated_file::evict(std::uint64_t position, std::uint64_t size) {
  evicted_.emplace_back(position, position + size);
  if (position == 0 && size >= node_->current.size() && !who_.dead()) node_->evict();
}

bool simulated_file::is_resident(std::uint64_t position, std::uint64_t size) {
  if (failures_.has_failed() || storage_.is_unreadable(path_, position, size)) return false;
  const auto overlaps = [&](const auto& range) { return range.first < position + size && position < range.second; };
  if (std::ranges::any_of(evicted_, overlaps)) return false;
  return !who_.dead() && storage_.random().chance(storage_.faults().resident);
}

void simulated_file::make_resident(std::uint64_t position, std::uint64_t size) {
  std::erase_if(evicted_, [&](const auto& range) { return range.first < position + size && position < range.second; });
  // Costs what a read costs; whether it helped is drawn at the next question, as pages can be evicted meanwhile.
  if (!begin_read(position, size)) return;
  storage_.random().below(position + size + 1);
}

}  // namespace moldau::testing::sim
