#include "server/broker/membership/successors.hpp"

#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/disk_watchdog.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

/// Until it leads, it doesn't know whether its followers have the records that its predecessor acknowledged.
bool is_about_to_lead(shard& at, const replica::partition& partition) {
  if (partition.leads() || at.owner().watchdog().is_stalled(partition.log().directory())) return false;
  const metadata::partition* known = find_partition_in(at.image(), partition.id());
  return known != nullptr && known->leader == at.owner().id() && known->leader_epoch > partition.epoch() &&
         known->isr.size() > 1;
}

void prepare_on_core(shard& at, bool names_successors, unsafe_leads& found) {
  at.begin_leaving();
  for (const auto& [id, partition] : at.partitions()) {
    const bool is_lagging = partition->has_lagging_candidate();
    if (is_lagging && names_successors) partition->name_any_successor();
    if (is_lagging || is_about_to_lead(at, *partition)) ++found.lagging;
    if (partition->has_only_copy()) ++found.only_copies;
  }
}

}  // namespace

rt::task<unsafe_leads> prepare_successors(node_services& node, bool names_successors) {
  unsafe_leads found;
  for (unsigned core = 0; core < node.core_count(); ++core) {
    co_await node.main_world().call_on(core, [&]() -> rt::task<void> {
      prepare_on_core(node.shard_of(core), names_successors, found);
      co_return;
    });
  }
  co_return found;
}

}  // namespace moldau::broker
