#pragma once

#include <algorithm>
#include <cstdint>

#include "server/storage/log.hpp"

namespace moldau::broker {

/// An offset above all records of a read that returned `size_bytes`, and not far above: a reader that is far behind
/// must not get the aborted transactions of the whole log in every response.
///
/// A read from a file doesn't say where it ends. If a read with a lower bound returns as much, it ends below that.
[[nodiscard]] inline offset end_of_read(storage::log& log, storage::read_options read, std::uint64_t size_bytes) {
  constexpr std::uint64_t usual_record_bytes_min = 64;
  constexpr std::int64_t first_span_min = 256;
  constexpr std::int64_t growth = 4;
  const offset limit = read.upper_bound;
  std::int64_t span = std::max(static_cast<std::int64_t>(size_bytes / usual_record_bytes_min), first_span_min);
  for (; span < (limit - read.from) / growth; span *= growth) {
    read.upper_bound = read.from + span;
    const auto shorter = log.try_read(read);
    if (shorter && shorter->size_bytes >= size_bytes) return read.upper_bound;
  }
  return limit;
}

}  // namespace moldau::broker
