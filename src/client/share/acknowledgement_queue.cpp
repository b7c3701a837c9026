#include "client/share/acknowledgement_queue.hpp"

#include <algorithm>
#include <utility>

namespace moldau::client {

std::vector<wire::protocol::share_acknowledge_request::acknowledge_topic> to_request_topics(
    acknowledgement_queue& queue) {
  std::vector<wire::protocol::share_acknowledge_request::acknowledge_topic> out;
  for (auto& [key, pending] : queue) {
    if (out.empty() || out.back().topic_id != key.topic) out.push_back({.topic_id = key.topic});
    auto& partition = out.back().partitions.emplace_back();
    partition.partition_index = key.partition;
    auto& batches = partition.acknowledgement_batches;
    std::ranges::sort(pending.ranges, {}, &acknowledged_range::first);
    for (acknowledged_range range : pending.ranges) {
      const auto type = std::to_underlying(range.type);
      if (!batches.empty()) {
        auto& previous = batches.back();
        if (range.last <= previous.last_offset) continue;
        range.first = std::max(range.first, previous.last_offset + 1);
        if (range.first == previous.last_offset + 1 && previous.acknowledge_types.front() == type) {
          previous.last_offset = range.last;
          continue;
        }
      }
      batches.push_back({.first_offset = range.first, .last_offset = range.last, .acknowledge_types = {type}});
    }
  }
  return out;
}

}  // namespace moldau::client
