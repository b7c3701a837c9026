#include "broker/lag/backlog_calls.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <vector>

#include "broker/node_services.hpp"
#include "broker/partition_calls.hpp"
#include "broker/wiring/broker_link.hpp"
#include "broker/wiring/group_service.hpp"
#include "bytes/endian.hpp"
#include "wire/protocol/list_offsets_request.hpp"
#include "wire/protocol/list_offsets_response.hpp"

namespace moldau::broker {
namespace {

using backlog_queries = std::map<topic_id_partition, std::vector<const backlog_query*>>;

constexpr std::size_t backlog_number_bytes = sizeof(std::int64_t);
/// For one partition. More offsets than that get no response.
constexpr std::size_t backlog_offsets_max = 100'000;

void append_backlog_number(std::string& to, std::int64_t number) {
  std::array<std::byte, backlog_number_bytes> encoded{};
  bytes::store_be(encoded.data(), number);
  to += as_text(bytes_view(encoded));
}

std::int64_t backlog_number_at(bytes_view in, std::size_t index) {
  return bytes::load_be<std::int64_t>(in.data() + (index * backlog_number_bytes));
}

rt::task<void> find_own_backlogs(shard& at, const backlog_queries& queries) {
  struct lookup {
    const backlog_query* query;
    std::optional<backlog> found;
  };
  // Other cores write here, because the caller may read its own results at any time.
  std::deque<lookup> lookups;
  partition_calls<lookup*> calls(at);
  for (const auto& [id, of_partition] : queries) {
    for (const backlog_query* query : of_partition) {
      calls.add(at.find_topic(id.topic), id.partition, &lookups.emplace_back(query, std::nullopt));
    }
  }
  const rt::time_point deadline = at.world().now() + backlog_search_time;
  std::map<topic_id_partition, shard*> homes;
  for (const auto& [id, of_partition] : queries) homes[id] = &at.on_core(at.core_of(id));
  co_await calls.run([&](replica::partition* partition, lookup* one) -> rt::task<void> {
    if (partition == nullptr || !partition->leads() || !partition->knows_end()) co_return;
    shard& there = *homes.at(one->query->id);
    one->found = co_await there.groups().backlogs().find(there, *partition, one->query->from, deadline);
  });
  for (const lookup& one : lookups) *one.query->found = one.found;
}

void take_backlogs(const wire::protocol::list_offsets_response::list_offsets_partition_response& from,
                   const std::vector<const backlog_query*>& queries) {
  const auto tag = std::ranges::find(from.unknown_tags, backlog_tag, &wire::unknown_tag::tag);
  const bool has_tag = tag != from.unknown_tags.end() && tag->data.size() == 2 * backlog_number_bytes * queries.size();
  for (std::size_t i = 0; i < queries.size(); ++i) {
    // Apache Kafka and earlier releases tell only the partition's end.
    *queries[i]->found = has_tag ? backlog{.records = backlog_number_at(tag->data, 2 * i),
                                           .oldest_ms = backlog_number_at(tag->data, (2 * i) + 1)}
                                 : backlog{.records = std::max<std::int64_t>(from.offset - queries[i]->from, 0)};
  }
}

rt::task<void> ask_for_backlogs(shard& at, broker_link& link, broker_id leader, const backlog_queries& queries) {
  constexpr std::int64_t latest_timestamp = -1;
  const auto image = at.view().image;
  wire::protocol::list_offsets_request request;
  request.replica_id = no_broker;
  std::deque<std::string> tags;
  for (const auto& [id, of_partition] : queries) {
    const metadata::topic* topic = image->find_topic(id.topic);
    if (topic == nullptr) continue;
    if (request.topics.empty() || request.topics.back().name != topic->name) {
      request.topics.emplace_back().name = topic->name;
    }
    std::string& tag = tags.emplace_back();
    for (const backlog_query* query : of_partition) append_backlog_number(tag, query->from.value());
    auto& partitions = request.topics.back().partitions;
    partitions.push_back({.partition_index = id.partition, .timestamp = latest_timestamp});
    partitions.back().unknown_tags.push_back({.tag = backlog_tag, .data = as_bytes(tag)});
  }
  const auto response = co_await link.ask<wire::protocol::list_offsets_response>(leader, request);
  if (!response) co_return;
  for (const auto& topic : response->message.topics) {
    const metadata::topic* known = image->find_topic(topic.name);
    for (const auto& part : topic.partitions) {
      const auto asked = known == nullptr ? queries.end() : queries.find({known->id, part.partition_index});
      if (asked != queries.end() && part.error_code == errc::none) take_backlogs(part, asked->second);
    }
  }
}

}  // namespace

rt::task<void> find_backlogs(shard& at, broker_link& link, std::span<const backlog_query> queries) {
  std::map<broker_id, backlog_queries> by_leader;
  for (const backlog_query& query : queries) {
    const metadata::topic* topic = at.image().find_topic(query.id.topic);
    const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(query.id.partition);
    if (partition != nullptr && partition->leader != no_broker)
      by_leader[partition->leader][query.id].push_back(&query);
  }
  rt::gate asking;
  for (const auto& [leader, its_queries] : by_leader) {
    asking.spawn(leader == at.owner().id() ? find_own_backlogs(at, its_queries)
                                           : ask_for_backlogs(at, link, leader, its_queries));
  }
  co_await asking.drained();
}

rt::task<std::string> answer_backlog_tag(shard& there, replica::partition& of, bytes_view asked,
                                         rt::time_point deadline) {
  std::string out;
  const std::size_t count = asked.size() / backlog_number_bytes;
  if (count > backlog_offsets_max) co_return out;
  for (std::size_t i = 0; i < count; ++i) {
    const offset from(backlog_number_at(asked, i));
    const backlog found = co_await there.groups().backlogs().find(there, of, from, deadline);
    append_backlog_number(out, found.records);
    append_backlog_number(out, found.oldest_ms);
  }
  co_return out;
}

}  // namespace moldau::broker
