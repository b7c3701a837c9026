#include "broker/fetch_sync_report.hpp"

#include <algorithm>

#include "broker/access/authorize.hpp"
#include "broker/fetch_ahead.hpp"
#include "broker/serve.hpp"
#include "broker/shard.hpp"
#include "replica/partition.hpp"
#include "wire/protocol/fetch_response.hpp"

namespace moldau::broker {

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
