#include "server/broker/directories/directory_space.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/balance/plan.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/replication/directory_mover.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/disk_watchdog.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/partition_change.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log.hpp"
#include "server/storage/log_manager.hpp"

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

directory_space::directory_space(control_plane& node, lifecycle& life)
    : node_(node),
      life_(life),
      monitor_(node.main_world(), node.registry(),
               {.directories = with_metadata_directory(node.directories().usable(), node.static_config()),
                .reserve_bytes = [this] { return node_.view().config->int64("moldau.log.reserve.bytes"); },
                .on_low_space = [this] { space_is_low(); }}) {}

void directory_space::space_is_low() {
  const bool has_replicas = life_.phase() == node_phase::serving && node_.static_config().is_broker();
  if (has_replicas && !is_making_room_) life_.spawn(make_room());
}

std::optional<std::size_t> directory_space::roomiest_directory() const {
  std::optional<std::size_t> best;
  for (std::size_t i = 0; i < node_.logs().directory_ids().size(); ++i) {
    if (node_.logs().has_failed(i) || node_.directories().is_cordoned(node_.logs().directory_ids()[i])) continue;
    if (!best || monitor_.room_for_copies(i) > monitor_.room_for_copies(*best)) best = i;
  }
  return best;
}

bool directory_space::is_short_of_space(const directory_id& directory) const {
  const auto& ids = node_.logs().directory_ids();
  const auto index = static_cast<std::size_t>(std::ranges::find(ids, directory) - ids.begin());
  const auto best = roomiest_directory();
  if (!best || monitor_.room_for_copies(*best) <= 0) return false;
  const std::int64_t room = monitor_.room_for_copies(index);
  return room <= 0 || (!monitor_.is_half_empty(index) && room < monitor_.room_for_copies(*best) / 2);
}

rt::task<void> directory_space::make_room() {
  is_making_room_ = true;
  bool is_any_full = false;
  for (std::size_t i = 0; i < node_.directories().usable().size(); ++i)
    is_any_full = is_any_full || monitor_.is_full(i);
  // Refused producers shouldn't wait for log.retention.check.interval.ms.
  for (unsigned core = 0; is_any_full && !life_.is_closing() && core < node_.core_count(); ++core) {
    co_await node_.main_world().call_on(core, [&] { return apply_retention_on(node_.shard_of(core)); });
  }
  if (!life_.is_closing()) co_await relocate_paused_copy();
  is_making_room_ = false;
}

rt::task<void> directory_space::relocate_paused_copy() {
  const auto target = roomiest_directory();
  if (!target || monitor_.room_for_copies(*target) <= relocation_margin_bytes) co_return;
  std::vector<std::pair<topic_id_partition, topic_partition>> paused;
  for (const auto& [key, known] : node_.logs().logs()) {
    const metadata::partition* partition = find_partition_in(*node_.view().image, key);
    if (partition == nullptr || !metadata::has_replica(partition->adding_replicas, node_.id())) continue;
    if (node_.logs().has_failed(known.directory) || monitor_.room_for_copies(known.directory) > 0) continue;
    // One at a time: the target's room doesn't include moves in progress.
    if (node_.logs().find_future(key) != nullptr) co_return;
    paused.emplace_back(key, known.partition);
  }
  std::ranges::sort(paused);
  for (const auto& [key, name] : paused) {
    const unsigned core = storage::core_of(key.topic, key.partition, node_.core_count());
    const std::uint64_t size_bytes = co_await node_.main_world().call_on(core, [&]() -> rt::task<std::uint64_t> {
      const storage::log* log = node_.logs().find(core, key);
      co_return log == nullptr ? 0 : log->size_bytes();
    });
    if (std::cmp_greater(size_bytes, monitor_.room_for_copies(*target) - relocation_margin_bytes)) continue;
    const std::string path = node_.directories().full_path(node_.directories().usable()[*target]);
    const errc begun = co_await node_.mover().request(name.topic, name.partition, path);
    if (begun != errc::none) continue;
    node_.log().warn("the new replica of {} has no room on its disk, and goes on in {}",
                     balance::format_partition(name), path);
    co_return;
  }
}

}  // namespace moldau::broker
