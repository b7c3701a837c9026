#include "streams/runtime/thread/traffic_watcher.hpp"

#include <chrono>
#include <map>
#include <utility>

namespace moldau::streams {

void traffic_watcher::check() {
  constexpr std::chrono::milliseconds interval{150};
  constexpr std::chrono::seconds timeout{1};
  if (std::exchange(known_sum_of_ends_, request_->sum_of_ends) != request_->sum_of_ends) with_.hurry();
  const rt::time_point now = with_.home.now();
  // A thread with recent traffic stays hurried without asking.
  if (request_->is_pending || now < next_request_ || with_.hurried_until > now + (2 * timeout)) return;
  std::map<topic_partition, client::offset_spec> others;
  bool has_internal_topics = false;
  for (const auto& [topic, input] : with_.plan.inputs) {
    const bool is_internal = with_.plan.parts().is_internal(input.topic);
    has_internal_topics |= is_internal;
    for (std::int32_t number = 0; !is_internal && number < input.partitions; ++number) {
      const topic_partition partition{topic, partition_id(number)};
      if (tasks_.find(partition) == nullptr) others[partition] = client::offset_spec::latest();
    }
  }
  // The interval grows with the request, by a millisecond for each partition.
  next_request_ = now + interval + std::chrono::milliseconds(others.size());
  if (!has_internal_topics || others.empty()) return;
  request_->is_pending = true;
  admin_.list_offsets(std::move(others), client::isolation::read_uncommitted)
      .within(timeout)
      .then([request = request_](const auto& ends) {
        request->is_pending = false;
        if (!ends) return;
        request->sum_of_ends = 0;
        for (const auto& [partition, end] : *ends) request->sum_of_ends += end ? end->offset.value() : 0;
      });
}

}  // namespace moldau::streams
