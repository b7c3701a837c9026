#pragma once

#include <cstdint>

namespace moldau::connectors::datagen {

/// SplitMix64. Unlike the standard library's distributions, it gives the same numbers on every platform.
class random_source {
 public:
  explicit random_source(std::uint64_t seed) : state_(seed) {}

  std::uint64_t next() {
    std::uint64_t mixed = state_ += 0x9e3779b97f4a7c15U;
    mixed = (mixed ^ mixed >> 30U) * 0xbf58476d1ce4e5b9U;
    mixed = (mixed ^ mixed >> 27U) * 0x94d049bb133111ebU;
    return mixed ^ mixed >> 31U;
  }
  /// From 0 to `count` - 1. A count of 0 stands for 2^64.
  std::uint64_t below(std::uint64_t count) { return count == 0 ? next() : next() % count; }
  /// Both bounds are included.
  std::int64_t between(std::int64_t least, std::int64_t most) {
    const auto first = static_cast<std::uint64_t>(least);
    return static_cast<std::int64_t>(first + below(static_cast<std::uint64_t>(most) - first + 1));
  }
  /// At least 0, and less than 1.
  double fraction() { return static_cast<double>(next() >> 11U) * 0x1p-53; }

 private:
  std::uint64_t state_;
};

}  // namespace moldau::connectors::datagen
