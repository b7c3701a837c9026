#pragma once

#include <cstdint>

#include "admin/cli/commands.hpp"

namespace moldau::cli {

/// The timestamps that `--since` and `--until` let through.
struct consumed_times {
  std::int64_t first_ms = INT64_MIN;
  std::int64_t last_ms = INT64_MAX;

  /// Errors: `invalid_argument`.
  [[nodiscard]] static result<consumed_times> parse(const consume_arguments& told, std::int64_t now_ms);

  [[nodiscard]] bool contains(std::int64_t timestamp_ms) const {
    return timestamp_ms >= first_ms && timestamp_ms <= last_ms;
  }
};

}  // namespace moldau::cli
