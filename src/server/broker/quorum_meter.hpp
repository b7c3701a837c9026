#pragma once

#include <cstdint>
#include <deque>
#include <utility>

#include "core/rt/callback_list.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"

namespace moldau::broker {

class metadata_service;

/// Measures the metadata log's progress for the metrics that Kafka reports as recent rates and averages. Lives on
/// core 0, and must not outlive the service.
class quorum_meter {
 public:
  /// Over the last 30 to 60 seconds.
  struct readings {
    double appended_per_second = 0;
    double fetched_per_second = 0;
    double commit_latency_ms = 0;
  };

  quorum_meter(rt::world& world, metadata_service& metadata);
  [[nodiscard]] readings read();

 private:
  struct window {
    rt::time_point begun;
    std::int64_t appended = 0;
    std::int64_t fetched = 0;
    std::int64_t commits = 0;
    rt::duration commit_time{};
  };
  void on_progress();
  void rotate(rt::time_point now);

  rt::world& world_;
  metadata_service& metadata_;
  rt::callback hook_;
  offset seen_end_ = no_offset;
  /// The ends of this leader's appends that aren't committed yet, with their times.
  std::deque<std::pair<offset, rt::time_point>> uncommitted_;
  window previous_;
  window current_;
};

}  // namespace moldau::broker
