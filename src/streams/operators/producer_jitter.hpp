#pragma once

#include <cstdint>

namespace moldau::streams {

/// Several producers of one key are always a little out of order. Steps report only records that are later than this.
inline constexpr std::int64_t producer_jitter_ms = 100;

}  // namespace moldau::streams
