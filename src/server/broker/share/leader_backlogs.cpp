#include "server/broker/share/leader_backlogs.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/wire/protocol/read_share_group_state_summary_request.hpp"
#include "core/wire/protocol/read_share_group_state_summary_response.hpp"
#include "server/broker/lag/backlog_calls.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/share/share_partition.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/wiring/broker_link.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t share_backlog_timeout_ms = 2'500;

rt::task<void> measure_share_backlog(shard& there, share_backlog_query& query, bool lists_held,
                                     rt::time_point deadline) {
  query.has_leader_responded = true;
  const auto partition = there.shares().find_partition(query.key.group, query.key.id, true);
  if (partition) query.found = co_await (*partition)->measure_backlog(lists_held, deadline);
}

rt::task<void> measure_share_backlogs_on(shard& at, unsigned core, std::span<share_backlog_query* const> queries,
                                         bool lists_held) {
  co_await at.world().call_on(core, [&]() -> rt::task<void> {
    shard& there = at.on_core(core);
    const rt::time_point deadline = there.world().now() + backlog_search_time;
    rt::gate measuring;
    for (share_backlog_query* query : queries) {
      measuring.spawn(measure_share_backlog(there, *query, lists_held, deadline));
    }
    co_await measuring.drained();
  });
}

/// The queries are for one group.
rt::task<void> ask_for_share_backlogs(broker_link& link, broker_id leader,
                                      std::span<share_backlog_query* const> queries, bool lists_held) {
  wire::protocol::read_share_group_state_summary_request request;
  request.group_id = queries.front()->key.group;
  const std::array tag{static_cast<std::byte>(lists_held)};
  request.unknown_tags.push_back({.tag = wire::share_backlog_tag, .data = tag});
  std::map<topic_id_partition, share_backlog_query*> by_partition;
  for (share_backlog_query* query : queries) by_partition.emplace(query->key.id, query);
  for (const auto& [id, query] : by_partition) {
    if (request.topics.empty() || request.topics.back().topic_id != id.topic) {
      request.topics.emplace_back().topic_id = id.topic;
    }
    request.topics.back().partitions.push_back({.partition = id.partition, .leader_epoch = no_leader_epoch});
  }
  const auto response = co_await link.ask<wire::protocol::read_share_group_state_summary_response>(
      leader, request, {.timeout_ms = share_backlog_timeout_ms});
  if (!response) co_return;
  for (share_backlog_query* query : queries) query->has_leader_responded = true;
  for (const auto& topic : response->message.results) {
    for (const auto& part : topic.partitions) {
      const auto query = by_partition.find({topic.topic_id, part.partition});
      const auto field = std::ranges::find(part.unknown_tags, wire::share_backlog_tag, &wire::unknown_tag::tag);
      if (query == by_partition.end() || field == part.unknown_tags.end()) continue;
      query->second->found = wire::share_backlog::decode(field->data);
    }
  }
}

}  // namespace

rt::task<void> measure_share_backlogs(shard& at, std::span<share_backlog_query* const> queries, bool lists_held) {
  std::map<unsigned, std::vector<share_backlog_query*>> by_core;
  for (share_backlog_query* query : queries) by_core[at.core_of(query->key.id)].push_back(query);
  rt::gate measuring;
  for (const auto& [core, its_queries] : by_core) {
    measuring.spawn(measure_share_backlogs_on(at, core, its_queries, lists_held));
  }
  co_await measuring.drained();
}

rt::task<void> find_share_backlogs(shard& at, broker_link& link, std::span<share_backlog_query> queries,
                                   bool lists_held) {
  std::map<std::pair<broker_id, std::string_view>, std::vector<share_backlog_query*>> by_leader;
  for (share_backlog_query& query : queries) {
    const metadata::topic* topic = at.image().find_topic(query.key.id.topic);
    const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(query.key.id.partition);
    if (partition != nullptr && partition->leader != no_broker) {
      by_leader[{partition->leader, query.key.group}].push_back(&query);
    }
  }
  rt::gate asking;
  for (const auto& [to, its_queries] : by_leader) {
    asking.spawn(to.first == at.owner().id() ? measure_share_backlogs(at, its_queries, lists_held)
                                             : ask_for_share_backlogs(link, to.first, its_queries, lists_held));
  }
  co_await asking.drained();
}

}  // namespace moldau::broker
