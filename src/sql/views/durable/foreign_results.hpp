#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "sql/views/durable/aborted_results.hpp"

namespace moldau::views {

/// The records that other producers have written to a view's topic.
struct foreign_results {
  std::optional<offset> last = {};
  /// The timestamp of the first one.
  std::int64_t first_ms = 0;
  /// The keys whose last record is such a one, each with the view's own last row. Its header is empty if there is none.
  std::map<std::string, committed_row> rows = {};
};

/// Looks for them from `from` on. `range` is the whole topic, which has the view's name.
[[nodiscard]] result<foreign_results> find_foreign_results(sql::read_context& context, const sql::offset_range& range,
                                                           offset from);

}  // namespace moldau::views
