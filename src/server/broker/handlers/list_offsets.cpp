#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/wire/complete_start.hpp"
#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/lag/backlog_calls.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/remote_storage.hpp"
#include "server/broker/replication/role_waits.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/wiring/stall_guard.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::list_offsets_request;
using wire::protocol::list_offsets_response;

// Timestamps that mean something else.
constexpr std::int64_t latest = -1;
constexpr std::int64_t earliest = -2;
constexpr std::int64_t max_timestamp = -3;            // KIP-734
constexpr std::int64_t earliest_local = -4;           // KIP-405
constexpr std::int64_t latest_tiered = -5;            // KIP-1005
constexpr std::int64_t earliest_pending_upload = -6;  // KIP-1023

/// From which version on a special timestamp may be asked for.
std::int16_t first_version_of(std::int64_t timestamp) {
  switch (timestamp) {
    case max_timestamp:
      return 7;
    case earliest_local:
      return 8;
    case latest_tiered:
      return 9;
    case earliest_pending_upload:
      return 11;
    default:
      return 1;
  }
}

using partition_response = list_offsets_response::list_offsets_partition_response;

struct lookup {
  topic_id_partition id;
  std::int64_t timestamp = 0;
  leader_epoch current_epoch = no_leader_epoch;
  partition_response* answer = nullptr;
  /// The `backlog_tag` of the request, and of the response.
  bytes_view backlogs_asked = {};
  std::string backlogs = {};
};

void found(partition_response& answer, offset at, std::int64_t timestamp, leader_epoch epoch) {
  answer.offset = at;
  answer.timestamp = timestamp;
  answer.leader_epoch = epoch;
}

/// Whose question it is, and how old its version.
struct offsets_reader {
  replica::isolation level = replica::isolation::read_uncommitted;
  /// Another broker, which looks for where to go on fetching: what isn't committed counts too.
  bool follows = false;
  bool knows_not_available = true;
  rt::time_point backlog_deadline = {};
  /// For the object store. Zero before version 10.
  std::int32_t timeout_ms = 0;
};

rt::task<result<std::string>> find_backlogs(shard& there, replica::partition& partition, shared_bytes asked,
                                            rt::time_point deadline) {
  co_return co_await answer_backlog_tag(there, partition, asked.view(), deadline);
}

rt::task<void> look_up(shard& there, lookup& what, const offsets_reader& reader) {
  replica::partition* held = there.find_partition(what.id);
  if (held == nullptr) {
    what.answer->error_code = errc::not_leader_or_follower;
    co_return;
  }
  const replica::partition::use partition(*held);
  if (auto known = partition->check_epoch(what.current_epoch); !known) {
    what.answer->error_code = known.error().code;
    co_return;
  }
  storage::log& log = partition->log();
  const offset end = reader.follows ? log.log_end() : partition->readable_end(reader.level);
  const errc unknown_yet = reader.knows_not_available ? errc::offset_not_available : errc::leader_not_available;
  const auto epoch_at = [&](offset at) { return partition->epoch_at(at); };
  const offset local_start = std::max(log.log_start(), partition->log_start());
  const offset remote_end = partition->remote() == nullptr ? local_start : partition->remote()->end();
  switch (what.timestamp) {
    case latest:
      if (reader.follows || partition->knows_end()) {
        found(*what.answer, end, -1, partition->epoch());
        if (what.backlogs_asked.empty()) co_return;
        auto search =
            find_backlogs(there, *partition, shared_bytes::copy_of(what.backlogs_asked), reader.backlog_deadline);
        what.backlogs = (co_await unless_disk_stalls(there, *partition, std::move(search))).value_or("");
      } else {
        what.answer->error_code = unknown_yet;
      }
      co_return;
    case earliest:
      if (!reader.follows && !partition->has_remote_segments() && may_be_unlisted(there, *partition, offset(0))) {
        what.answer->error_code = unknown_yet;
        co_return;
      }
      found(*what.answer, partition->log_start(), -1, epoch_at(partition->log_start()));
      co_return;
    case wire::complete_start_timestamp:
      if (there.has_remote()) {
        const auto checked = co_await there.remote().offset_for_timestamp(*partition, what.timestamp, {});
        if (!checked) what.answer->error_code = checked.error().code;
        if (!checked) co_return;
      }
      found(*what.answer, partition->log_start(), -1, epoch_at(partition->log_start()));
      co_return;
    case earliest_local:
      found(*what.answer, local_start, -1, epoch_at(local_start));
      co_return;
    case latest_tiered:
      if (partition->has_remote_segments()) found(*what.answer, remote_end - 1, -1, epoch_at(remote_end - 1));
      co_return;
    case earliest_pending_upload:
      if (const offset pending = std::max(remote_end, local_start); log.options().is_tiered) {
        found(*what.answer, pending, -1, epoch_at(pending));
      }
      co_return;
    default:
      break;
  }
  auto search = what.timestamp == max_timestamp
                    ? find_offset_of_max_timestamp(there, *partition, reader.timeout_ms)
                    : find_offset_for_timestamp(there, *partition, what.timestamp, reader.timeout_ms);
  auto hit = co_await unless_disk_stalls(there, *partition, std::move(search));
  if (!hit) {
    what.answer->error_code = hit.error().code == errc::would_block ? errc::kafka_storage_error : hit.error().code;
    co_return;
  }
  // What consumers can't read yet isn't there for them.
  if (*hit && (*hit)->offset < end) {
    found(*what.answer, (*hit)->offset, (*hit)->timestamp_ms, (*hit)->leader_epoch);
  } else if (*hit && !partition->knows_end()) {
    what.answer->error_code = unknown_yet;
  }
}

rt::task<list_offsets_response> answer_list_offsets(shard& at, request& what, const list_offsets_request& message) {
  list_offsets_response out;
  out.topics.reserve(message.topics.size());
  std::vector<std::vector<lookup>> of_core(at.world().core_count());
  // One that is named twice is refused, as in Kafka: each look-up may read the disk.
  std::map<std::pair<std::string_view, partition_id>, int> times;
  for (const auto& topic : message.topics) {
    for (const auto& wanted : topic.partitions) ++times[{topic.name, wanted.partition_index}];
  }
  for (const auto& topic : message.topics) {
    auto& to = out.topics.emplace_back();
    to.name = topic.name;
    to.partitions.reserve(topic.partitions.size());
    const topic_view* known = at.find_topic(topic.name);
    const bool is_allowed = authorize(at, what, privileges::describe_topic, topic.name);
    for (const auto& wanted : topic.partitions) {
      auto& answer = to.partitions.emplace_back();
      answer.partition_index = wanted.partition_index;
      if (!is_allowed) {
        answer.error_code = errc::topic_authorization_failed;
      } else if (times[{topic.name, wanted.partition_index}] > 1) {
        answer.error_code = errc::invalid_request;
      } else if (known == nullptr || !known->has_partition(wanted.partition_index)) {
        answer.error_code = errc::unknown_topic_or_partition;
      } else if ((wanted.timestamp < earliest_pending_upload && wanted.timestamp != wire::complete_start_timestamp) ||
                 what.api_version < first_version_of(wanted.timestamp)) {
        answer.error_code = errc::unsupported_version;
      } else {
        const topic_id_partition id{known->id, wanted.partition_index};
        of_core[at.core_of(id)].push_back({id, wanted.timestamp, wanted.current_leader_epoch, &answer});
        const auto tag = std::ranges::find(wanted.unknown_tags, backlog_tag, &wire::unknown_tag::tag);
        if (tag != wanted.unknown_tags.end()) of_core[at.core_of(id)].back().backlogs_asked = tag->data;
      }
    }
  }
  if (at.owner().has_pending_roles()) {
    std::vector<topic_id_partition> keys;
    for (const auto& lookups : of_core) {
      for (const lookup& one : lookups) keys.push_back(one.id);
    }
    co_await await_leads(at, std::move(keys));
  }
  constexpr std::int16_t first_with_not_available = 5;
  const offsets_reader reader{.level = static_cast<replica::isolation>(message.isolation_level),
                              .follows = message.replica_id >= broker_id(0),
                              .knows_not_available = what.api_version >= first_with_not_available,
                              .backlog_deadline = at.world().now() + backlog_search_time,
                              .timeout_ms = message.timeout_ms};
  for (unsigned core = 0; core < of_core.size(); ++core) {
    if (of_core[core].empty()) continue;
    co_await at.world().call_on(core, [&]() -> rt::task<void> {
      shard& there = at.on_core(core);
      // Lookups that may wait for the object store run side by side.
      rt::gate remote;
      for (lookup& one : of_core[core]) {
        const replica::partition* partition = there.find_partition(one.id);
        if (partition != nullptr && partition->has_remote_segments() && one.timestamp != latest) {
          remote.spawn(look_up(there, one, reader));
        } else {
          co_await look_up(there, one, reader);
        }
      }
      co_await remote.drained();
    });
    for (const lookup& one : of_core[core]) {
      if (one.backlogs.empty()) continue;
      one.answer->unknown_tags.push_back({.tag = backlog_tag, .data = what.arena.store(as_bytes(one.backlogs))});
    }
  }
  // The epoch came with version 4, and an older response can't hold one.
  if (what.api_version < 4) {
    for (auto& topic : out.topics) {
      for (auto& partition : topic.partitions) partition.leader_epoch = no_leader_epoch;
    }
  }
  co_return out;
}

}  // namespace

rt::task<answer> list_offsets(shard& at, request& what) {
  return serve<list_offsets_request>(at, what, answer_list_offsets);
}

}  // namespace moldau::broker
