#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "moldau/connect/value.hpp"

namespace moldau::sql {

/// As DuckDB stores it.
struct stored_interval {
  std::int32_t months = 0;
  std::int32_t days = 0;
  std::int64_t microseconds = 0;
};

/// Whether the schema's texts are intervals, as those of a view and of a captured table are.
[[nodiscard]] bool is_interval_text(const connect::schema& schema);
/// Reads ISO 8601, as in `P1Y-2DT3.5S`, and the text of DuckDB and PostgreSQL, as in `1 year -2 days 00:00:03.5`.
[[nodiscard]] std::optional<stored_interval> parse_interval(std::string_view text);

}  // namespace moldau::sql
