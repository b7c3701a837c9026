#pragma once

#include <optional>
#include <string>
#include <string_view>

/// Databases read dates by their own settings, and guess the rest: "01.02.2024" is 2 January in PostgreSQL, and
/// "01.02.24" is in 2001 in MariaDB. So the sink reads text itself, and accepts only forms with one meaning.
namespace moldau::connectors::sql {

/// Rewrites a date, with or without a time, as ISO 8601. The year needs four digits. It must come first, unless the
/// month has its English name: "2024/02/01 10:30", "20240201T103000Z", "Thu, 01 Feb 2024 10:30:00 GMT".
/// Nothing for other text. The result may still name a day that doesn't exist.
[[nodiscard]] std::optional<std::string> to_iso_timestamp(std::string_view text);

/// The same for a time of day: "10:30 PM", "103000".
[[nodiscard]] std::optional<std::string> to_iso_time(std::string_view text);

}  // namespace moldau::connectors::sql
