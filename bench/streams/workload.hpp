#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "bench/arguments.hpp"
#include "bench/streams/topics.hpp"

namespace moldau::bench {

/// The size of the tumbling windows, and the largest distance between joined records. StreamsLoop.java has the same.
inline constexpr std::int64_t window_ms = 600'000;
inline constexpr std::int64_t join_ms = 60'000;

/// The input of a topology and the output that it must give. Both depend on these fields alone.
struct workload {
  std::string topology;
  std::size_t keys = 0;
  /// Records of the main input. Each key occurs equally often, in a shuffled order.
  std::size_t records = 0;
  std::size_t key_bytes = 0;
  std::size_t value_bytes = 0;
  /// The first record's timestamp, a multiple of `window_ms`. The records span three windows.
  std::int64_t start_ms = 0;

  [[nodiscard]] static workload from(const arguments& given);
};

void write_main_input(const workload& load, const record_sink& sink);
/// The table of a join with one, the right stream of `stream_stream`, or the changelog of `restore`.
void write_second_input(const workload& load, const record_sink& sink);
/// Computes the results without a Streams library, in the order in which they must appear.
void write_expected_output(const workload& load, const record_sink& sink);

}  // namespace moldau::bench
