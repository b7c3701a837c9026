#include "server/broker/wiring/disk_monitor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <limits>
#include <optional>
#include <utility>

#include "core/rt/file.hpp"
#include "core/rt/host_disks.hpp"
#include "server/balance/plan.hpp"
#include "server/broker/reports/space_forecast.hpp"
#include "server/storage/inode_reserve.hpp"

namespace moldau::broker {
namespace {

constexpr auto disk_reading_interval = std::chrono::seconds(1);
constexpr auto low_space_interval = std::chrono::seconds(3);
/// The space is read again when this share of the room above the reserve is used: other programs may write too.
constexpr std::int64_t disk_reading_share = 8;
constexpr std::int64_t spare_file_bytes_max = std::int64_t{16} << 20U;
/// A disk that can't be asked shows its faults when it is written to.
constexpr std::int64_t unknown_free_bytes = std::numeric_limits<std::int64_t>::max() / 4;

std::int64_t spare_file_bytes(std::int64_t total_bytes) {
  return std::min(balance::default_write_reserve(total_bytes) / 4, spare_file_bytes_max);
}

std::string inode_shortage_sentence(const std::string& path, std::uint64_t free) {
  return fmt::format(
      "{} has only {} free inodes, so producers are refused. Delete a topic, or other files on that disk", path, free);
}

std::string quota_sentence(const std::string& path, const std::string& quota) {
  return fmt::format("{} is full: {}. Raise the quota if the disk has room", path, quota);
}

std::int64_t share_of_reserve(disk_monitor::writer who, std::int64_t reserve) {
  if (who == disk_monitor::writer::producer) return reserve;
  return who == disk_monitor::writer::follower ? reserve / 2 : reserve / 8;
}

}  // namespace

/// The bytes and new segments of all directories that may share a file system.
struct disk_monitor::traffic {
  std::atomic<std::int64_t> admitted = 0;
  std::atomic<std::int64_t> written = 0;
  std::atomic<std::int64_t> admitted_segments = 0;
  std::atomic<std::int64_t> created_segments = 0;
};

struct disk_monitor::directory_state {
  std::string path;
  /// The path with a trailing slash.
  std::string prefix;
  /// With workers of its own: a reading neither waits behind the logs' writes nor blocks other disks.
  std::optional<rt::worker_group_world> disk;
  std::shared_ptr<traffic> bytes = std::make_shared<traffic>();
  std::int64_t total_bytes = 0;
  std::int64_t usable_bytes = unknown_free_bytes;
  space_forecast forecast;
  rt::file_system_info file_system;
  /// Nothing while there are enough.
  std::optional<std::uint64_t> scarce_inodes;
  bool has_spare_file = false;
  bool is_refreshing = false;
  /// Another reading was asked for during this one.
  bool is_outdated = false;
  std::unique_ptr<base::gauge> usable_gauge;
  std::unique_ptr<base::gauge> total_gauge;
  std::unique_ptr<base::gauge> full_gauge;

  // Other cores read these.
  std::atomic<std::int64_t> reserve = 0;
  /// The values of `traffic::admitted` at which the disk has no space left, and at which it is read again.
  std::atomic<std::int64_t> exhausted_at = unknown_free_bytes;
  std::atomic<std::int64_t> reading_due_at = unknown_free_bytes;
  /// The value of `traffic::admitted_segments` at which there are no inodes for another.
  std::atomic<std::int64_t> segments_max = unknown_free_bytes;
  std::atomic<bool> is_full = false;
};

disk_monitor::disk_monitor(rt::world& world, base::metrics& registry, options chosen)
    : world_(world), options_(std::move(chosen)) {
  for (const std::string& path : options_.directories) {
    directory_state& one = *directories_.emplace_back(std::make_unique<directory_state>());
    one.path = path;
    one.disk.emplace(world, rt::host_disks::of(world).add_worker_group());
    one.prefix = rt::join_path(path, "x");
    one.prefix.pop_back();
    const base::labels of{{"directory", path}};
    one.usable_gauge = registry.make_gauge("moldau_log_directory_usable_bytes", "Free space of a directory's disk", of);
    one.total_gauge = registry.make_gauge("moldau_log_directory_total_bytes", "Size of a directory's disk", of);
    one.full_gauge =
        registry.make_gauge("moldau_log_directory_full", "1 while a directory's free space is below its reserve", of);
  }
}

disk_monitor::~disk_monitor() = default;

rt::task<void> disk_monitor::start() {
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    directory_state& one = *directories_[i];
    one.file_system = co_await world_.offload([&] { return rt::host_disks::of(world_).file_system_of(one.path); });
    if (!one.file_system.weakness.empty()) world_.log().warn("{}", describe_weakness(i));
    co_await measure(one);
  }
  for (const auto& one : directories_) {
    // Separate disks of one size count together too, which only makes the readings more frequent.
    const auto has_same_size = [&](const auto& other) { return other->total_bytes == one->total_bytes; };
    one->bytes = (*std::ranges::find_if(directories_, has_same_size))->bytes;
    if (one->usable_bytes >= spare_file_bytes(one->total_bytes)) continue;
    const std::string path = rt::join_path(one->path, spare_file_name);
    if (co_await world_.offload([&] { return world_.files().remove(path); })) {
      world_.log().warn("the disk is full, so the space of {} is released for this start", path);
    }
  }
  for (const auto& one : directories_) co_await keep_spare_file(*one);
  for (const auto& one : directories_) co_await measure(*one);
  running_.spawn(run());
}

rt::task<void> disk_monitor::stop() {
  stopping_ = true;
  wake_.notify_all();
  co_await running_.drained();
}

rt::task<void> disk_monitor::run() {
  while (!stopping_) {
    if (!is_reading_due_) {
      const auto timer = world_.post_at(world_.now() + disk_reading_interval, [this] { wake_.notify_all(); });
      co_await wake_.wait();
      if (stopping_) co_return;
    }
    is_reading_due_ = false;
    for (const auto& one : directories_) {
      one->is_outdated = true;
      if (!one->is_refreshing) refreshing_.spawn(refresh(*one));
    }
  }
}

rt::task<void> disk_monitor::refresh(directory_state& one) {
  one.is_refreshing = true;
  while (!stopping_ && std::exchange(one.is_outdated, false)) {
    co_await measure(one);
    co_await keep_spare_file(one);
  }
  one.is_refreshing = false;
  bool is_low = false;
  for (std::size_t i = 0; i < directories_.size(); ++i) is_low = is_low || is_full(i) || room_for_copies(i) <= 0;
  if (stopping_ || !is_low || world_.now() < low_space_due_) co_return;
  low_space_due_ = world_.now() + low_space_interval;
  options_.on_low_space();
}

rt::task<void> disk_monitor::measure(directory_state& one) {
  // Before the reading, which includes at least these bytes.
  const std::int64_t written = one.bytes->written;
  const std::int64_t created_segments = one.bytes->created_segments;
  std::optional<rt::inode_count> inodes;
  const auto space = co_await one.disk->offload([&] {
    inodes = rt::host_disks::of(world_).inodes_of(one.path);
    return world_.files().space_of(one.path);
  });
  const bool is_known = space && space->total_bytes > 0;
  const auto bounded = [](std::uint64_t bytes) {
    return static_cast<std::int64_t>(std::min<std::uint64_t>(bytes, unknown_free_bytes));
  };
  one.total_bytes = is_known ? bounded(space->total_bytes) : 0;
  one.usable_bytes = is_known ? bounded(space->usable_bytes) : unknown_free_bytes;
  if (is_known) one.forecast.add(one.usable_bytes, world_.now());
  const std::int64_t configured = std::min(options_.reserve_bytes(), unknown_free_bytes);
  one.reserve = configured >= 0 ? configured : balance::default_write_reserve(one.total_bytes);
  // XFS counts the inodes that its free blocks could hold, so a lack of bytes is named first.
  const bool lacks_inodes = one.reserve > 0 && one.usable_bytes >= one.reserve && inodes &&
                            inodes->free < storage::inode_reserve(inodes->total);
  one.scarce_inodes = lacks_inodes ? std::optional(inodes->free) : std::nullopt;
  // Half of them until the next reading: new logs, checkpoints and other programs take inodes too.
  one.segments_max =
      inodes && one.reserve > 0
          ? created_segments + bounded((storage::segments_within_inodes(inodes->total, inodes->free) + 1) / 2)
          : unknown_free_bytes;
  one.exhausted_at = written + one.usable_bytes;
  const std::int64_t room = std::max(one.usable_bytes - one.reserve, one.usable_bytes / disk_reading_share);
  one.reading_due_at = one.bytes->admitted + room / disk_reading_share;
  one.total_gauge->set(static_cast<double>(one.total_bytes));
  one.usable_gauge->set(is_known ? static_cast<double>(one.usable_bytes) : 0);
  if (!one.is_full && (one.usable_bytes < one.reserve || lacks_inodes)) {
    // The quota may have been set or changed since the start.
    one.file_system.quota =
        co_await one.disk->offload([&] { return rt::host_disks::of(world_).file_system_of(one.path).quota; });
  }
  update_full(one);
}

void disk_monitor::update_full(directory_state& of) {
  // Writes resume a little above the reserve, so that the state doesn't change with every batch.
  const std::int64_t needed = of.is_full ? of.reserve + of.reserve / 16 : of.reserve.load();
  const bool is_full_now = of.usable_bytes < needed || of.scarce_inodes.has_value();
  if (of.is_full.exchange(is_full_now) == is_full_now) return;
  of.full_gauge->set(is_full_now ? 1 : 0);
  if (!is_full_now) return world_.log().warn("{} has space again, and takes writes", of.path);
  if (!of.file_system.quota.empty()) world_.log().error("{}", quota_sentence(of.path, of.file_system.quota));
  if (of.scarce_inodes) return world_.log().error("{}", inode_shortage_sentence(of.path, *of.scarce_inodes));
  world_.log().error(
      "{} has {} free, less than its reserve of {} (moldau.log.reserve.bytes): producers are refused until there is "
      "space. Lower a topic's retention, delete a topic, or check 'moldau log strays {}'",
      of.path, balance::format_bytes(of.usable_bytes), balance::format_bytes(of.reserve), of.path);
}

rt::task<void> disk_monitor::keep_spare_file(directory_state& one) {
  const std::int64_t bytes = spare_file_bytes(one.total_bytes);
  if (one.has_spare_file || one.reserve == 0 || one.usable_bytes < 2 * (one.reserve + bytes)) co_return;
  one.has_spare_file = true;
  const auto made = co_await one.disk->offload([&]() -> result<void> {
    const std::string path = rt::join_path(one.path, spare_file_name);
    MOLDAU_TRY_ASSIGN(const auto file, world_.files().open(path, rt::open_mode::create));
    return file->reserve(0, static_cast<std::uint64_t>(bytes));
  });
  if (!made) world_.log().warn("{}: this node may not start on a full disk", made.error().message);
}

disk_monitor::directory_state* disk_monitor::find_directory(std::string_view folder) const {
  const std::string_view parent = folder.substr(0, folder.rfind('/') + 1);
  const auto found = std::ranges::find_if(directories_, [&](const auto& one) { return one->prefix == parent; });
  return found == directories_.end() ? nullptr : found->get();
}

std::shared_ptr<void> disk_monitor::admit_segment(std::string_view folder) {
  const directory_state* const in = find_directory(folder);
  const std::shared_ptr<traffic> counts = in == nullptr ? std::make_shared<traffic>() : in->bytes;
  if (in != nullptr && counts->admitted_segments++ >= in->segments_max) {
    --counts->admitted_segments;
    if (!in->is_full && !is_reading_due_.exchange(true)) world_.post([this] { wake_.notify_all(); });
    return nullptr;
  }
  return {counts.get(), [counts](const traffic*) { ++counts->created_segments; }};
}

result<disk_monitor::pending_write> disk_monitor::admit(std::string_view folder, writer who, std::size_t bytes) {
  directory_state* const found = find_directory(folder);
  if (found == nullptr) return pending_write();
  directory_state& in = *found;
  const std::int64_t reserve = in.reserve.load(std::memory_order_relaxed);
  if (reserve == 0) return pending_write();
  const auto size = static_cast<std::int64_t>(bytes);
  const std::int64_t before = in.bytes->admitted.fetch_add(size, std::memory_order_relaxed);
  const std::int64_t left = in.exhausted_at.load(std::memory_order_relaxed) - before;
  const bool is_known_full = who == writer::producer && in.is_full.load(std::memory_order_relaxed);
  const bool is_refused = is_known_full || left < share_of_reserve(who, reserve) || left <= size;
  const bool wants_reading = is_refused ? !in.is_full : before + size >= in.reading_due_at;
  if (wants_reading && !is_reading_due_.exchange(true)) world_.post([this] { wake_.notify_all(); });
  if (!is_refused) return pending_write(in.bytes->written, size);
  in.bytes->admitted.fetch_sub(size, std::memory_order_relaxed);
  return fail(errc::kafka_storage_error, "The broker's disk is full. Writes resume when it has space again.");
}

bool disk_monitor::is_full(std::size_t directory) const {
  return directories_.at(directory)->is_full;
}

std::int64_t disk_monitor::room_for_copies(std::size_t directory) const {
  const directory_state& of = *directories_.at(directory);
  const std::int64_t kept = std::max(balance::reserved_bytes(of.total_bytes), of.reserve.load());
  return of.usable_bytes - kept - balance::copy_step_bytes;
}

const std::string& disk_monitor::file_system_id(std::size_t directory) const {
  return directories_.at(directory)->file_system.id;
}

std::string disk_monitor::describe_weakness(std::size_t directory) const {
  const directory_state& of = *directories_.at(directory);
  if (of.file_system.weakness.empty()) return {};
  return fmt::format("a power cut may lose acknowledged records in {}: it is on {}. Use XFS, or ext4 with its journal",
                     of.path, of.file_system.weakness);
}

std::string disk_monitor::describe_inode_shortage(std::size_t directory) const {
  const directory_state& of = *directories_.at(directory);
  return of.scarce_inodes ? inode_shortage_sentence(of.path, *of.scarce_inodes) : std::string();
}

std::string disk_monitor::describe_quota(std::size_t directory) const {
  const directory_state& of = *directories_.at(directory);
  return of.is_full && !of.file_system.quota.empty() ? quota_sentence(of.path, of.file_system.quota) : std::string();
}

std::vector<std::string> disk_monitor::describe_low_space() const {
  std::vector<std::string> out;
  for (const auto& one : directories_) {
    if (one->total_bytes == 0) continue;
    const std::int64_t room = one->usable_bytes - one->reserve;
    const auto hours = one->forecast.hours_to_fill(room);
    const bool fills_soon = room > 0 && hours && *hours < 24;
    if (!fills_soon && one->usable_bytes >= one->total_bytes / 10 && room >= one->reserve / 2) continue;
    std::string text = fmt::format("{} has only {} of {} free", one->path, balance::format_bytes(one->usable_bytes),
                                   balance::format_bytes(one->total_bytes));
    if (fills_soon) text += fmt::format(", and will be full in about {:.1f} hours at its present growth", *hours);
    out.push_back(text + ". Lower a topic's retention, or enlarge the disk");
  }
  return out;
}

bool disk_monitor::is_half_empty(std::size_t directory) const {
  const directory_state& of = *directories_.at(directory);
  return of.usable_bytes >= of.total_bytes / 2;
}

}  // namespace moldau::broker
