#include "server/broker/share/end_offsets.hpp"

#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/partition_calls.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/wiring/broker_link.hpp"

namespace moldau::broker {

rt::task<std::map<topic_id_partition, offset>> find_end_offsets(shard& at,
                                                                const std::set<topic_id_partition>& partitions) {
  constexpr std::int64_t latest_timestamp = -1;
  const auto image = at.view().image;
  std::map<broker_id, wire::protocol::list_offsets_request> requests;
  partition_calls<topic_id_partition> own(at);
  for (const topic_id_partition& id : partitions) {
    const metadata::topic* topic = image->find_topic(id.topic);
    const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(id.partition);
    if (partition == nullptr || partition->leader == no_broker) continue;
    if (partition->leader == at.owner().id()) {
      own.add(at.find_topic(id.topic), id.partition, id);
      continue;
    }
    auto& request = requests[partition->leader];
    request.replica_id = no_broker;
    if (request.topics.empty() || request.topics.back().name != topic->name)
      request.topics.emplace_back().name = topic->name;
    request.topics.back().partitions.push_back({.partition_index = id.partition, .timestamp = latest_timestamp});
  }
  std::map<topic_id_partition, offset> out;
  co_await own.run([&](replica::partition* partition, const topic_id_partition& id) -> rt::task<void> {
    if (partition != nullptr && partition->leads() && partition->knows_end()) out[id] = partition->high_watermark();
    co_return;
  });
  for (const auto& [leader, request] : requests) {
    const auto response = co_await at.shares().link().ask<wire::protocol::list_offsets_response>(leader, request);
    if (!response) continue;
    for (const auto& topic : response->message.topics) {
      const metadata::topic* known = image->find_topic(topic.name);
      for (const auto& part : topic.partitions) {
        if (known != nullptr && part.error_code == errc::none) out[{known->id, part.partition_index}] = part.offset;
      }
    }
  }
  co_return out;
}

}  // namespace moldau::broker
