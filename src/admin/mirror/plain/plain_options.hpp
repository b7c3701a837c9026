#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "admin/mirror/records/fetcher.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::mirror {

/// One topic's counts in one run of a plain mirror.
struct plain_topic_counts {
  std::string copy;
  std::uint64_t partitions = 0;
  std::uint64_t records = 0;
  /// Of keys and values.
  std::uint64_t bytes = 0;
  /// Records that a killed run had copied.
  std::uint64_t already_there = 0;
  /// Offsets that the source is known to have beyond those that were read.
  std::uint64_t lag = 0;
};
/// By the source's topics.
using plain_counts = std::map<std::string, plain_topic_counts>;

/// A plain mirror writes with an ordinary producer, so its destination may be any Kafka. Its copies get new offsets.
struct plain_options {
  /// Of the copies' names.
  std::string prefix = {};
  /// Holds the resume points at the destination.
  std::string group = "moldau-mirror";
  /// For the partitions that exist at the start and have no resume point.
  client::offset_spec from = client::offset_spec::earliest();
  /// Ignores the resume points of earlier runs.
  bool restarts = false;
  fetch_options fetch = {};
  /// The mirror sets `on_delivery`, `when_full` and `stop_at_failure`.
  client::producer_options producer = {};
  /// Polled during a stop. True drops the records that the destination hasn't acknowledged.
  std::function<bool()> should_give_up = [] { return false; };
  /// Called several times a second, if it is set.
  std::function<void(const plain_counts&)> on_progress = {};
  /// Called at the end of a run that has started, also after a failure.
  std::function<void(const plain_counts&)> on_end = [](const plain_counts&) {};
};

}  // namespace moldau::mirror
