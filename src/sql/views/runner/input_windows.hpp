#pragma once

#include <cstdint>
#include <vector>

#include "sql/views/runner/definition.hpp"

namespace moldau::views {

/// A record's timestamp may be this far in the future without moving `progress::expiring_ms`.
inline constexpr std::int64_t timestamp_lead_max_ms = 60'000;

/// For each input: the age beyond which a record has no effect, because all of its rows must pass a condition such as
/// `_timestamp > now() - INTERVAL 1 HOUR` first. It is 0 if a record of any age may matter, as with a condition on a
/// field.
[[nodiscard]] std::vector<std::int64_t> find_input_windows_ms(const definition& of);

/// The time after `progress::expiring_ms` at which the records before `progress::expiring` have left all windows; 0 if
/// no input has a window.
[[nodiscard]] std::int64_t find_expiry_period_ms(const definition& of);

}  // namespace moldau::views
