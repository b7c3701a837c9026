#include "admin/operations/move_progress.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace moldau::operations {
namespace {

/// The rate is the mean of this time, and moves count as stuck after it.
constexpr std::int64_t move_window_ms = 30'000;

std::string format_time_left(std::int64_t seconds) {
  if (seconds < 60) return fmt::format("{} s", seconds);
  if (seconds < 3600) return fmt::format("{} min {} s", seconds / 60, seconds % 60);
  return fmt::format("{} h {} min", seconds / 3600, seconds % 3600 / 60);
}

bool is_broker_up(const disk_usage& disks, broker_id id) {
  const auto found = std::ranges::find(disks.brokers, id, &balance::broker::id);
  return found != disks.brokers.end() && found->is_up;
}

std::string find_move_obstacle(const balance::move& one, const disk_usage& disks, bool is_stuck) {
  if (std::string pause = find_pause(one, disks); !pause.empty() || !is_stuck) return pause;
  const auto down = std::ranges::find_if_not(one.to, [&](broker_id id) { return is_broker_up(disks, id); });
  if (down == one.to.end()) return {};
  return fmt::format("{} may need broker {}, which is down, for min.insync.replicas",
                     balance::format_partition(one.name), down->value());
}

}  // namespace

std::string find_pause(const balance::move& one, const disk_usage& disks) {
  const std::string name = balance::format_partition(one.name);
  if (std::ranges::none_of(one.from, [&](broker_id id) { return is_broker_up(disks, id); })) {
    return fmt::format("{} has no running replica to copy from: start broker {}", name, format_brokers(one.from));
  }
  for (const broker_id id : one.added()) {
    if (!is_broker_up(disks, id)) return fmt::format("{} waits for broker {}, which is down", name, id.value());
    const auto disk = disks.replica_disks.find({one.name, id});
    const std::int64_t next_bytes = std::min(disks.missing_bytes(one.name, id), balance::copy_step_bytes);
    if (disk == disks.replica_disks.end() || next_bytes == 0) continue;
    const std::int64_t kept = balance::reserved_bytes(disk->second.total_bytes);
    if (disk->second.usable_bytes >= kept + next_bytes) continue;
    return fmt::format("{} waits for space on broker {}, which has {} left and keeps {} free", name, id.value(),
                       balance::format_bytes(disk->second.usable_bytes), balance::format_bytes(kept));
  }
  return {};
}

move_progress::move_progress(std::span<const balance::move> all) : moves_(all.size()) {
  for (const balance::move& one : all) planned_bytes_ += one.copied_bytes();
}

void move_progress::update(std::span<const balance::move> moving, std::span<const balance::move> waiting,
                           const disk_usage& disks, std::int64_t now_ms) {
  std::int64_t left_bytes = 0;
  for (const auto& moves : {moving, waiting}) {
    for (const balance::move& one : moves) {
      for (const broker_id id : one.added()) left_bytes += disks.missing_bytes(one.name, id);
    }
  }
  // Partitions grow while they wait.
  planned_bytes_ = std::max(planned_bytes_, left_bytes);
  const std::size_t ended = moves_ - moving.size() - waiting.size();
  if (std::exchange(ended_, ended) != ended || left_bytes < least_left_bytes_) {
    least_left_bytes_ = left_bytes;
    headway_ms_ = now_ms;
  }
  readings_.emplace_back(now_ms, left_bytes);
  while (readings_.size() > 2 && now_ms - readings_.front().first > move_window_ms) readings_.pop_front();

  const bool is_stuck = now_ms - headway_ms_ >= move_window_ms;
  obstacle_.clear();
  for (const balance::move& one : moving) {
    if (obstacle_.empty()) obstacle_ = find_move_obstacle(one, disks, is_stuck);
  }
  if (obstacle_.empty() && is_stuck) {
    obstacle_ =
        "the new replicas aren't catching up: producers may write faster than the throttle copies. If not, see the "
        "brokers' logs";
  }
}

std::string move_progress::line() const {
  const std::int64_t left_bytes = readings_.empty() ? planned_bytes_ : readings_.back().second;
  std::string out =
      fmt::format("{} of {} partitions moved, {} of {} copied", ended_, moves_,
                  balance::format_bytes(planned_bytes_ - left_bytes), balance::format_bytes(planned_bytes_));
  if (readings_.size() < 2) return out;
  const std::int64_t time_ms = std::max<std::int64_t>(readings_.back().first - readings_.front().first, 1);
  const std::int64_t rate = (readings_.front().second - left_bytes) * 1000 / time_ms;
  if (rate <= 0) return out;
  return fmt::format("{}, {}/s, {} left", out, balance::format_bytes(rate),
                     format_time_left((left_bytes + rate - 1) / rate));
}

}  // namespace moldau::operations
