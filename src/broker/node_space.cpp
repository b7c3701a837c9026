// How a broker places replicas by free space, and makes room when a disk runs low.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "balance/plan.hpp"
#include "broker/node.hpp"
#include "broker/replication/directory_mover.hpp"
#include "broker/shard.hpp"
#include "broker/wiring/disk_monitor.hpp"
#include "broker/wiring/disk_watchdog.hpp"
#include "metadata/image.hpp"
#include "metadata/partition_change.hpp"
#include "replica/partition.hpp"
#include "storage/log.hpp"
#include "storage/log_manager.hpp"

namespace moldau::broker {
namespace {

/// A paused copy changes its directory only if it can grow this much there, so it doesn't go back and forth.
constexpr std::int64_t relocation_margin_bytes = std::int64_t{16} << 20U;

rt::task<void> apply_retention_on(shard& at) {
  std::vector<topic_id_partition> keys;
  for (const auto& [key, partition] : at.partitions()) keys.push_back(key);
  std::ranges::sort(keys);
  for (const topic_id_partition& key : keys) {
    replica::partition* found = at.find_partition(key);
    if (found == nullptr || at.stopping() || at.owner().watchdog().is_stalled(found->log().directory())) continue;
    const replica::partition::use held(*found);
    // The log's directory reports a failure.
    [[maybe_unused]] const auto deleted = co_await found->log().apply_retention();
  }
}

}  // namespace

rt::task<void> node::start_disk_monitor() {
  // The log directories come first, so they have the log manager's indexes.
  std::vector<std::string> paths = usable_directories();
  const std::string& metadata_path = options_.config->metadata_log_dir();
  if (std::ranges::count(paths, metadata_path) == 0) paths.push_back(metadata_path);
  disks_ = std::make_unique<disk_monitor>(
      main_world(), registry_,
      disk_monitor::options{.directories = std::move(paths),
                            .reserve_bytes = [this] { return view_.config->int64("moldau.log.reserve.bytes"); },
                            .on_low_space =
                                [this] {
                                  if (mover_ == nullptr || stopping_ || is_making_room_) return;
                                  running_.spawn(make_room());
                                }});
  co_await disks_->start();
}

std::optional<std::size_t> node::roomiest_directory() const {
  std::optional<std::size_t> best;
  for (std::size_t i = 0; i < logs_->directory_ids().size(); ++i) {
    if (logs_->has_failed(i) || is_cordoned(logs_->directory_ids()[i])) continue;
    if (!best || disks_->room_for_copies(i) > disks_->room_for_copies(*best)) best = i;
  }
  return best;
}

bool node::is_short_of_space(const directory_id& directory) const {
  const auto& ids = logs_->directory_ids();
  const auto index = static_cast<std::size_t>(std::ranges::find(ids, directory) - ids.begin());
  const auto best = roomiest_directory();
  if (!best || disks_->room_for_copies(*best) <= 0) return false;
  const std::int64_t room = disks_->room_for_copies(index);
  return room <= 0 || (!disks_->is_half_empty(index) && room < disks_->room_for_copies(*best) / 2);
}

rt::task<void> node::make_room() {
  is_making_room_ = true;
  bool is_any_full = false;
  for (std::size_t i = 0; i < usable_directories().size(); ++i) is_any_full = is_any_full || disks_->is_full(i);
  // Refused producers shouldn't wait for log.retention.check.interval.ms.
  for (unsigned core = 0; is_any_full && !stopping_ && core < core_count(); ++core) {
    co_await main_world().call_on(core, [&] { return apply_retention_on(shard_of(core)); });
  }
  if (!stopping_) co_await relocate_paused_copy();
  is_making_room_ = false;
}

rt::task<void> node::relocate_paused_copy() {
  const auto target = roomiest_directory();
  if (!target || disks_->room_for_copies(*target) <= relocation_margin_bytes) co_return;
  std::vector<std::pair<topic_id_partition, topic_partition>> paused;
  for (const auto& [key, known] : logs_->logs()) {
    const metadata::topic* topic = view_.image->find_topic(key.topic);
    const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(key.partition);
    if (partition == nullptr || !metadata::has_replica(partition->adding_replicas, id())) continue;
    if (logs_->has_failed(known.directory) || disks_->room_for_copies(known.directory) > 0) continue;
    // One at a time: the target's room doesn't include moves in progress.
    if (logs_->find_future(key) != nullptr) co_return;
    paused.emplace_back(key, known.partition);
  }
  std::ranges::sort(paused);
  for (const auto& [key, name] : paused) {
    const unsigned core = storage::core_of(key.topic, key.partition, core_count());
    const std::uint64_t size_bytes = co_await main_world().call_on(core, [&]() -> rt::task<std::uint64_t> {
      const storage::log* log = logs_->find(core, key);
      co_return log == nullptr ? 0 : log->size_bytes();
    });
    if (std::cmp_greater(size_bytes, disks_->room_for_copies(*target) - relocation_margin_bytes)) continue;
    const std::string path = full_path(usable_directories()[*target]);
    const errc begun = co_await mover_->request(name.topic, name.partition, path);
    if (begun != errc::none) continue;
    log_.warn("the new replica of {} has no room on its disk, and goes on in {}", balance::format_partition(name),
              path);
    co_return;
  }
}

}  // namespace moldau::broker
