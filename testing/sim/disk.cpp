#include "testing/sim/disk.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <exception>

namespace moldau::testing::sim {

void disk::fail_nth(disk_op op, std::uint64_t n, errc code) {
  planned_[op].push_back({n, code});
}

std::size_t disk::failures_to_come() const {
  std::size_t out = failing_writeback_ ? 1 : 0;
  for (const auto& [op, failures] : planned_) out += failures.size();
  return out;
}

void disk::crash_at_change(std::uint64_t n, ending how) {
  crash_at_ = changes_ + n;
  crash_as_ = how;
}

std::optional<std::string> disk::read_all(std::string_view path, bool durable) const {
  disk_image::node at = image_.root();
  while (!path.empty() && at != nullptr) {
    const auto slash = path.find('/');
    const std::string_view part = path.substr(0, slash);
    path = slash == std::string_view::npos ? std::string_view() : path.substr(slash + 1);
    if (part.empty() || part == ".") continue;
    const auto& names = durable ? at->durable_entries : at->entries;
    const auto found = names.find(part);
    at = found == names.end() ? nullptr : found->second;
  }
  if (at == nullptr || at->directory) return std::nullopt;
  const content& bytes = durable ? at->durable : at->current;
  std::string out(bytes.size(), '\0');
  bytes.read(0, {reinterpret_cast<std::byte*>(out.data()), out.size()});
  return out;
}

std::optional<std::string> disk::content_of(std::string_view path) const {
  return read_all(path, false);
}

std::optional<std::string> disk::durable_content_of(std::string_view path) const {
  return read_all(path, true);
}

void disk::put(std::string_view path, bytes_view bytes) {
  for (std::size_t slash = path.find('/', 1); slash != std::string_view::npos; slash = path.find('/', slash + 1)) {
    const std::string_view directory = path.substr(0, slash);
    if (image_.find(directory) == nullptr) image_.create(directory, true);
    image_.sync_directory(image_.parent(directory));
  }
  auto file = image_.find(path);
  if (file == nullptr) file = image_.create(path, false);
  file->resize(0);
  file->write(0, bytes);
  file->sync();
  image_.sync_directory(image_.parent(path));
}

bool disk::corrupt(std::string_view path, std::uint64_t position, std::byte flipped) {
  const auto file = image_.find(path);
  if (file == nullptr || position >= file->current.size()) return false;
  for (content* layer : {&file->current, &file->durable}) {
    std::byte value{};
    if (layer->read(position, {&value, 1}) == 0) continue;
    value ^= flipped;
    layer->write(position, {&value, 1});
  }
  return true;
}

std::vector<std::string> disk::files() const {
  std::vector<std::string> out;
  const auto walk = [&](const auto& self, const inode& at, const std::string& prefix) -> void {
    for (const auto& [name, child] : at.entries) {
      if (child->directory) {
        self(self, *child, prefix + name + "/");
      } else {
        out.push_back(prefix + name);
      }
    }
  };
  walk(walk, *image_.root(), "");
  return out;
}

std::uint64_t disk::free_bytes() const {
  // Adding up every file at every write would be slow, and such a disk is never full.
  if (faults_.capacity_bytes >= disk_options{}.capacity_bytes) return faults_.capacity_bytes;
  const std::uint64_t used = image_.allocated();
  return used < faults_.capacity_bytes ? faults_.capacity_bytes - used : 0;
}

bool disk::is_in_hung_directory(std::string_view path) const {
  return !hung_directory_.empty() && (path == hung_directory_ || path.starts_with(hung_directory_ + "/"));
}

bool disk::is_hung(const rt::pending_file_call& call) const {
  return is_in_hung_directory(call.path) ||
         (call.operation == "read" && unreadable_ && unreadable_->hangs && unreadable_->is_in(call.path));
}

bool disk::is_unreadable(std::string_view path, std::uint64_t position, std::uint64_t size) const {
  return unreadable_ && unreadable_->is_in(path) && position < unreadable_->to && unreadable_->from < position + size;
}

result<void> disk::begin_read(std::string_view path, std::uint64_t position, std::uint64_t size, const actor& who) {
  MOLDAU_TRY(begin(disk_op::read, path, who));
  if (!is_unreadable(path, position, size)) return {};
  ++bad_reads_;
  if (!unreadable_->hangs) return fail(errc::io_error, fmt::format("{}: unreadable sector", path));
  if (!is_on_worker_) path_blocking_core_ = path;
  if (!hung_call_) hung_call_ = {.operation = "read", .path = std::string(path)};
  return {};
}

result<void> disk::write_back(std::string_view path, inode& file) {
  queue_writes(file);
  if (!failing_writeback_ || !path.starts_with(*failing_writeback_)) return {};
  if (std::erase_if(file.unsynced, [](const inode::unsynced_change& one) { return !one.resize; }) == 0) return {};
  failing_writeback_.reset();
  file.evict();
  return fail(errc::io_error, fmt::format("{}: the writeback has discarded its pages", path));
}

std::uint64_t disk::completed_bytes() {
  const std::chrono::duration<double> passed = queue_.now() - std::exchange(completed_at_, queue_.now());
  const auto all = static_cast<double>(queued_bytes_);
  const auto rate = static_cast<double>(faults_.bytes_per_second);
  completed_bytes_ = rate == 0 ? all : std::min(all, completed_bytes_ + rate * passed.count());
  return static_cast<std::uint64_t>(completed_bytes_);
}

std::uint64_t disk::backlog_bytes() {
  std::uint64_t out = queued_bytes_ - completed_bytes();
  for (const std::string& path : files()) out += image_.find(path)->dirty_bytes;
  return out;
}

rt::duration disk::time_left(const queued_sync& sync) {
  const std::uint64_t completed = completed_bytes();
  if (sync.file->queue_position <= completed) return {};
  return std::chrono::ceil<rt::duration>(std::chrono::duration<double>(
      static_cast<double>(sync.file->queue_position - completed) / static_cast<double>(faults_.bytes_per_second)));
}

void disk::note_written(inode& file, std::uint64_t bytes) const {
  if (faults_.bytes_per_second > 0) file.dirty_bytes += bytes;
}

void disk::queue_writes(inode& file) {
  if (file.dirty_bytes == 0) return;
  // An idle disk saves no bandwidth for later.
  static_cast<void>(completed_bytes());
  queued_bytes_ += std::exchange(file.dirty_bytes, 0);
  file.queue_position = queued_bytes_;
}

void disk::queue_sync(std::string_view path, const disk_image::node& file) {
  queue_writes(*file);
  if (is_on_worker_ && faults_.bytes_per_second > 0) queued_syncs_.push_back({std::string(path), file});
}

result<bool> disk::begin(disk_op op, std::string_view path, const actor& who) {
  if (who.dead()) return fail(errc::io_error, fmt::format("{}: the process has ended", path));
  queue_.trace(path);
  queue_.trace(static_cast<std::uint64_t>(op));
  const bool syncs = op == disk_op::sync || op == disk_op::sync_directory;
  const bool slow = random_.chance(faults_.slow);
  queue_.charge(random_.within(slow ? faults_.slow_latency : syncs ? faults_.sync_latency : faults_.latency));

  if (!hung_call_ && is_in_hung_directory(path)) {
    hung_call_ = {.operation = syncs ? "sync" : op == disk_op::read ? "read" : "write", .path = std::string(path)};
  }
  if (!dead_directory_.empty() && (path == dead_directory_ || path.starts_with(dead_directory_ + "/"))) {
    return fail(errc::io_error, fmt::format("{}: input/output error", path));
  }
  bool crashes = false;
  if (op != disk_op::read) {
    ++changes_;
    crashes = crash_at_ == changes_ || random_.chance(faults_.crash);
    if (read_only_) return fail(errc::io_error, fmt::format("{}: read-only file system", path));
  }
  if (const auto planned = planned_.find(op); planned != planned_.end()) {
    std::optional<errc> due;
    std::erase_if(planned->second, [&](planned_failure& failure) {
      if (--failure.after > 0) return false;
      due = failure.code;
      return true;
    });
    if (due) return fail(*due, fmt::format("{}: planned failure", path));
  }
  const double chance = op == disk_op::read    ? faults_.read_error
                        : op == disk_op::write ? faults_.write_error
                        : syncs                ? faults_.sync_error
                                               : 0;
  if (random_.chance(chance)) return fail(errc::io_error, fmt::format("{}: input/output error", path));
  return crashes;
}

void disk::trace(bytes_view written) {
  queue_.trace(as_text(written));
}

std::unexpected<error> disk::crash() {
  const ending how = crash_at_ == changes_ ? crash_as_ : ending::power_cut;
  crash_at_.reset();
  if (end_process_) end_process_(how);
  if (std::uncaught_exceptions() == 0) throw host_crashed();
  return fail(errc::io_error, "the power is gone");
}

}  // namespace moldau::testing::sim
