#pragma once

#include <map>
#include <stop_token>
#include <utility>
#include <vector>

#include "moldau/client/consumer.hpp"

namespace moldau::cli {

/// `client::committed_ends`, with a client of its own. Blocks.
[[nodiscard]] result<std::map<topic_partition, offset>> read_committed_ends(const client::client_options& cluster,
                                                                            std::vector<topic_partition> partitions,
                                                                            const std::stop_token& stop);

/// Keeps `consume -e` from taking the start of an open transaction for a partition's end.
class end_watch {
 public:
  end_watch(const client::consumer_options& options, std::stop_token stop)
      : options_(options), stop_(std::move(stop)) {}

  /// Call it once all assigned partitions have reported an end. Returns those that have more committed records, and
  /// will report another end. Errors: those of `client::committed_ends`.
  [[nodiscard]] result<std::vector<topic_partition>> find_unfinished(client::consumer& consumer) {
    std::vector<topic_partition> out;
    if (options_.isolation != client::isolation::read_committed) return out;
    MOLDAU_TRY_ASSIGN(const client::statistics counted, consumer.statistics().get());
    std::vector<topic_partition> unknown;
    for (const client::partition_statistics& one : counted.partitions) {
      if (ends_.contains(one.partition)) continue;
      // The last fetch has shown that nothing lies behind the position.
      if (one.high_watermark != no_offset && one.position >= one.high_watermark) {
        ends_[one.partition] = one.position;
      } else {
        unknown.push_back(one.partition);
      }
    }
    if (!unknown.empty()) {
      MOLDAU_TRY_ASSIGN(auto found, read_committed_ends(options_.client, std::move(unknown), stop_));
      ends_.merge(found);
    }
    for (const client::partition_statistics& one : counted.partitions) {
      if (one.position < ends_.at(one.partition)) out.push_back(one.partition);
    }
    return out;
  }

 private:
  const client::consumer_options& options_;
  std::stop_token stop_;
  /// Each is fixed once, so that a busy partition ends too.
  std::map<topic_partition, offset> ends_;
};

}  // namespace moldau::cli
