#include "server/broker/fetch_sync_report.hpp"

#include <algorithm>
#include <cstdint>

#include "core/wire/protocol/fetch_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/fetch_ahead.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {

bool has_room_for_reporters(shard& at, const peer_info& follower) {
  const config::broker_config& config = at.config();
  std::int64_t limit = config.int32("max.connections.per.ip");
  for (const auto& [host, count] : config.max_connections_of_hosts()) {
    if (host == follower.address) limit = count;
  }
  limit = std::min<std::int64_t>(limit, config.limit_on(follower.listener, "max.connections"));
  // A separate listener between brokers is exempt from the broker's limit.
  if (config.broker_listeners().size() == 1) limit = std::min<std::int64_t>(limit, config.int32("max.connections"));
  const std::int64_t lanes =
      std::max<std::int64_t>(std::int64_t{at.world().core_count()} * config.int32("num.replica.fetchers"), 2);
  // Twice as many as fetches and reports need, since followers may have more cores than this node.
  return limit >= 4 * lanes * (std::ssize(*at.image().brokers) - 1);
}

rt::task<answer> handle_sync_report(shard& at, request& what, broker_id follower, bytes_view field) {
  const auto report = sync_report::decode(field);
  if (!report || follower < broker_id(0) || !authorize(at, what, privileges::cluster_action)) {
    co_return answer::close_connection();
  }
  for (unsigned core = 0; core < at.world().core_count(); ++core) {
    const auto is_on_core = [&](const synced_partition& one) { return at.core_of(one.id) == core; };
    if (std::ranges::none_of(report->partitions, is_on_core)) continue;
    co_await at.world().call_on(core, [&]() -> rt::task<void> {
      for (const synced_partition& one : report->partitions) {
        replica::partition* partition = is_on_core(one) ? at.on_core(core).find_partition(one.id) : nullptr;
        if (partition == nullptr) continue;
        partition->synced_by({.follower = follower, .epoch = one.epoch, .copy_id = one.copy_id, .end = one.synced_end});
      }
      co_return;
    });
  }
  if (!report->wants_response) co_return answer::nothing();
  wire::protocol::fetch_response out;
  co_return answer_with(at, what, encode_response(what, out));
}

}  // namespace moldau::broker
