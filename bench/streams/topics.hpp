#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "bench/arguments.hpp"
#include "moldau/core/result.hpp"

namespace moldau::bench {

template <typename T>
T value_or_give_up(result<T> from) {
  if (!from) give_up(from.error().message);
  return *std::move(from);
}

using record_sink = std::function<void(std::string_view key, std::string_view value, std::int64_t timestamp_ms)>;

/// Writes the records that `generate` passes to its sink to partition 0, and waits for their acknowledgements.
void write_topic(const std::string& bootstrap, const std::string& topic,
                 const std::function<void(const record_sink&)>& generate, int linger_ms = 100);
/// Reads the committed records of partition 0, up to its present end.
void read_topic(const std::string& bootstrap, const std::string& topic, const record_sink& sink);

}  // namespace moldau::bench
