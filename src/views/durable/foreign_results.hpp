#pragma once

#include <map>
#include <optional>
#include <string>

#include "views/durable/aborted_results.hpp"

namespace moldau::views {

/// The records that other writers have put into a view's topic.
struct foreign_results {
  std::optional<offset> first = {};
  /// The keys whose last record is such a one, each with the view's own last row.
  std::map<std::string, committed_row> rows = {};
};

/// Looks for them from `from` on. `range` is the whole topic, which has the view's name.
[[nodiscard]] result<foreign_results> find_foreign_results(sql::read_context& context, const sql::offset_range& range,
                                                           offset from);

}  // namespace moldau::views
