#include "admin/cli/records/consume_last.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

namespace moldau::cli {
namespace {

/// The offsets of the records in each partition's window from `starts` to `ends`.
result<std::map<topic_partition, std::vector<offset>>> list_record_offsets(
    client::consumer& consumer, std::map<topic_partition, offset> starts, const std::map<topic_partition, offset>& ends,
    std::chrono::milliseconds timeout) {
  std::map<topic_partition, std::vector<offset>> out;
  MOLDAU_TRY(consumer.assign(starts).get());
  while (!starts.empty()) {
    MOLDAU_TRY_ASSIGN(const client::polled polled, consumer.poll(timeout).get());
    if (polled.empty()) return fail(errc::timed_out, "the last records can't be counted: no broker has sent them");
    std::vector<topic_partition> finished = polled.ends;
    for (const client::record_batch& batch : polled.batches) {
      const topic_partition partition{batch.topic(), batch.partition()};
      const offset end = ends.at(partition);
      std::vector<offset>& found = out[partition];
      for (const record_view& record : batch) {
        if (record.offset < end) found.push_back(record.offset);
      }
      if (batch.next_offset() >= end) finished.push_back(partition);
    }
    for (const topic_partition& partition : finished) starts.erase(partition);
    if (!finished.empty()) MOLDAU_TRY(consumer.pause(std::move(finished)).get());
  }
  MOLDAU_TRY(consumer.unsubscribe().get());
  return out;
}

}  // namespace

result<std::map<topic_partition, offset>> find_last_records(client::consumer_options options,
                                                            const std::map<topic_partition, offset>& begins,
                                                            const std::map<topic_partition, offset>& ends,
                                                            std::int64_t count) {
  std::map<topic_partition, offset> out = begins;
  std::map<topic_partition, std::int64_t> missing;
  for (const auto& [partition, end] : ends) {
    if (end - begins.at(partition) > count) missing[partition] = count;
  }
  if (missing.empty()) return out;
  const std::chrono::milliseconds timeout(options.client.api_timeout_ms);
  // A fetch that waits at a partition's end would delay the next window.
  options.fetch_max_wait_ms = std::min(options.fetch_max_wait_ms, 10);
  MOLDAU_TRY_ASSIGN(auto consumer, client::consumer::make(std::move(options)));
  std::map<topic_partition, offset> window_ends = ends;
  for (std::int64_t window = count; !missing.empty(); window *= 2) {
    std::map<topic_partition, offset> starts;
    for (const auto& [partition, left] : missing) {
      starts[partition] = std::max(begins.at(partition), window_ends.at(partition) + -window);
    }
    MOLDAU_TRY_ASSIGN(auto found, list_record_offsets(consumer, starts, window_ends, timeout));
    for (const auto& [partition, start] : starts) {
      const std::vector<offset>& offsets = found[partition];
      const std::int64_t left = missing.at(partition) -= std::ssize(offsets);
      if (left <= 0) out[partition] = offsets.at(static_cast<std::size_t>(-left));
      if (left <= 0 || start == begins.at(partition)) missing.erase(partition);
    }
    window_ends = std::move(starts);
  }
  return out;
}

}  // namespace moldau::cli
