#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"

/// The `moldau cluster` commands that move replicas between brokers.
namespace moldau::cli {

struct move_arguments {
  bool dry_run = false;
  /// Bytes per second and broker; 0: unthrottled.
  std::optional<std::int64_t> throttle;
  std::size_t parallel = 50;
  std::int32_t keep_free_percent = 10;
  std::int32_t tolerance_percent = 5;
  std::vector<std::int32_t> nodes;
  std::size_t factor = 0;
  std::vector<std::string> topics;
  bool lower = false;
  bool wait = false;
  bool cancel = false;
};

int cluster_balance(const context& in, const move_arguments& told);
int cluster_drain(const context& in, const move_arguments& told);
int cluster_replicate(const context& in, const move_arguments& told);
/// Lists the moves in progress, waits for them, or cancels them.
int cluster_moves(const context& in, const move_arguments& told);

}  // namespace moldau::cli
