#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <stop_token>
#include <string>

#include "admin/console/sample.hpp"
#include "moldau/client/consumer.hpp"
#include "sql/query/read_context.hpp"

namespace moldau::console {

/// Reads the inputs and the progress of materialized views from their state topics.
class view_sampler {
 public:
  /// Call it before `add_views`.
  void connect(const client::consumer_options& consumer);

  /// Blocks. `out` must have its topics and their offsets. A failure becomes a warning.
  void add_views(client::admin& admin, cluster_sample& out, const cluster_sample& before);
  /// Makes `add_views` end soon. Any thread.
  void close() { stop_.request_stop(); }

 private:
  std::stop_source stop_;
  std::unique_ptr<sql::read_context> reads_;
  /// The time of the next attempt, by view. The brokers log each denial.
  std::map<std::string, std::int64_t> denied_until_ms_;
};

}  // namespace moldau::console
