#pragma once

#include <cstdint>

/// Kinds of the keys and values in stores. Commits record these numbers, so they must not change.
namespace moldau::streams {

enum class value_encoding : std::uint8_t {
  unknown = 0,
  text = 1,
  int32 = 2,
  int64 = 3,
  float64 = 4,
  json = 5,
  json_floats = 6,
  /// A serde of the program, which may well write text or JSON.
  other = 7,
};

/// `_BUILT_IN` in `python/moldau/streams/_grouped.py` has the same.
enum class built_in_aggregate : std::uint8_t { unknown = 0, count = 1, sum = 2, min = 3, max = 4, mean = 5 };

}  // namespace moldau::streams
