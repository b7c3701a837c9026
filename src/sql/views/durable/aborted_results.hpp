#pragma once

#include <map>
#include <optional>
#include <string>

#include "sql/query/read_context.hpp"

namespace moldau::views {

struct committed_row {
  /// Nothing if the key has no row.
  std::optional<std::string> value = {};
  std::string header = {};
};

/// The keys that aborted transactions have written after the range's last commit, each with its committed row.
///
/// Most consumers read uncommitted records by default. They would keep an aborted row for ever if no later step
/// changed its key, so the view writes these rows again. The range must have no open transaction.
[[nodiscard]] result<std::map<std::string, committed_row>> find_aborted_results(sql::read_context& context,
                                                                                const sql::offset_range& range);

}  // namespace moldau::views
