#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "sql/query/read_options.hpp"
#include "sql/views/runner/definition.hpp"

namespace moldau::console {

struct live_query {
  const sql::read_options& reading;
  views::view_query query;
  std::uint64_t engine_bytes = 0;
  /// Those that `reading` has collected.
  const std::vector<std::string>& warnings;
  std::function<std::int64_t()> steady_ms;
  std::function<std::int64_t()> wall_ms;
  /// Takes the whole result as JSON, or an empty text if it hasn't changed. It is called about every second from the
  /// first result on.
  std::function<void(const std::string&)> send;
};

/// Keeps a result up to date in memory, and returns only with an error. Only a query's process may call it.
[[nodiscard]] result<void> follow_page_query(const live_query& asked);

}  // namespace moldau::console
