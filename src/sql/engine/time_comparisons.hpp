#pragma once

#include <string>
#include <string_view>

#include "sql/engine/api.hpp"

/// Times in JSON and CSV stay text, so that they keep their spelling. But as text, `2026-01-31T05:00:00Z` comes after
/// `2026-01-31 06:00`.
namespace moldau::sql::duck {

/// Casts text to a time, and leaves other types alone. A plain cast would read `01/02/03` as a day in the year 1.
/// The second cast takes the forms of Python's logs, Go and Java.
inline constexpr const char* as_time_macro = R"sql(CREATE TEMP MACRO as_time(x VARCHAR) AS CASE
    WHEN x LIKE '____-__-__%' THEN coalesce(TRY_CAST(x AS TIMESTAMPTZ),
      regexp_replace(replace(x, ',', '.'), ' ?(Z|[-+]\d\d:?\d\d)( \w+|\[.*\])?$', '\1')::TIMESTAMPTZ)
    WHEN x <> '' THEN error('"' || left(x, 100) || '" is compared with a time, but isn''t one in ISO 8601; '
                            || 'convert the column with strptime, or with TRY(name::TIMESTAMPTZ)') END,
  (x) AS x)sql";

/// Puts `as_time` around each column that `<`, `<=`, `>`, `>=` or `BETWEEN` compares with a constant time.
[[nodiscard]] std::string rewrite_time_comparisons(duckdb_v2_connection_handle connection, std::string_view text);

}  // namespace moldau::sql::duck
