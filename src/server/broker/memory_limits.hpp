#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"

/// Limits for requests that need many times their own size.
namespace moldau::broker {

class shard;

/// The most that one response or one decompressed record may take. Each exists twice while it is encoded or copied.
[[nodiscard]] constexpr std::size_t expanded_bytes_max(std::int64_t budget_bytes) {
  return static_cast<std::size_t>(budget_bytes / 5 * 2);
}

/// Runs `work` on a worker, with the number of decompressed bytes that it may hold. It first gets its core's share.
/// After `message_too_large` it runs again with the whole node's, which one batch has at a time.
[[nodiscard]] rt::task<result<void>> decompress_within_budget(shard& at,
                                                              std::function<result<void>(std::size_t bytes_max)> work);

}  // namespace moldau::broker
