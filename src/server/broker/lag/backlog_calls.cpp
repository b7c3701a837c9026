#include "server/broker/lag/backlog_calls.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/partition_calls.hpp"
#include "server/broker/wiring/broker_link.hpp"
#include "server/broker/wiring/group_service.hpp"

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

using listed_offset = wire::protocol::list_offsets_response::list_offsets_partition_response;

void take_backlogs(const listed_offset& from, offset log_start, const std::vector<const backlog_query*>& queries) {
  const auto tag = std::ranges::find(from.unknown_tags, backlog_tag, &wire::unknown_tag::tag);
  const bool has_tag = tag != from.unknown_tags.end() && tag->data.size() == 2 * backlog_number_bytes * queries.size();
  for (std::size_t i = 0; i < queries.size(); ++i) {
    const offset first = std::max(queries[i]->from, log_start);
    // Apache Kafka tells only the partition's end.
    backlog found = has_tag ? backlog{.records = backlog_number_at(tag->data, 2 * i),
                                      .oldest_ms = backlog_number_at(tag->data, (2 * i) + 1)}
                            : backlog{.records = std::max<std::int64_t>(from.offset - first, 0)};
    found.expired = first - queries[i]->from;
    *queries[i]->found = found;
  }
}

/// The partitions of a response that have no error.
std::map<topic_id_partition, const listed_offset*> listed_offsets(const wire::protocol::list_offsets_response& response,
                                                                  const metadata::image& image) {
  std::map<topic_id_partition, const listed_offset*> out;
  for (const auto& topic : response.topics) {
    const metadata::topic* known = image.find_topic(topic.name);
    for (const auto& part : topic.partitions) {
      if (known != nullptr && part.error_code == errc::none) out[{known->id, part.partition_index}] = &part;
    }
  }
  return out;
}

rt::task<void> ask_for_backlogs(shard& at, broker_link& link, broker_id leader, const backlog_queries& queries) {
  constexpr std::int64_t latest_timestamp = -1;
  constexpr std::int64_t earliest_timestamp = -2;
  const auto image = at.view().image;
  wire::protocol::list_offsets_request for_starts;
  for_starts.replica_id = no_broker;
  wire::protocol::list_offsets_request for_ends = for_starts;
  std::deque<std::string> tags;
  for (const auto& [id, of_partition] : queries) {
    const metadata::topic* topic = image->find_topic(id.topic);
    if (topic == nullptr) continue;
    if (for_ends.topics.empty() || for_ends.topics.back().name != topic->name) {
      for_starts.topics.emplace_back().name = topic->name;
      for_ends.topics.emplace_back().name = topic->name;
    }
    for_starts.topics.back().partitions.push_back({.partition_index = id.partition, .timestamp = earliest_timestamp});
    std::string& tag = tags.emplace_back();
    for (const backlog_query* query : of_partition) append_backlog_number(tag, query->from.value());
    auto& partitions = for_ends.topics.back().partitions;
    partitions.push_back({.partition_index = id.partition, .timestamp = latest_timestamp});
    partitions.back().unknown_tags.push_back({.tag = backlog_tag, .data = as_bytes(tag)});
  }
  const auto starts = co_await link.ask<wire::protocol::list_offsets_response>(leader, for_starts);
  if (!starts) co_return;
  const auto ends = co_await link.ask<wire::protocol::list_offsets_response>(leader, for_ends);
  if (!ends) co_return;
  const auto start_of = listed_offsets(starts->message, *image);
  for (const auto& [id, end] : listed_offsets(ends->message, *image)) {
    if (queries.contains(id) && start_of.contains(id)) take_backlogs(*end, start_of.at(id)->offset, queries.at(id));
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
