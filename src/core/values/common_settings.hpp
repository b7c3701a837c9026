#pragma once

#include <array>
#include <string_view>

#include "moldau/connect/config.hpp"
#include "moldau/core/result.hpp"

/// The settings that every connector may have beside Kafka's. src/connect/validation.cpp describes them.
namespace moldau::values::common {

inline constexpr std::string_view rows = "moldau.rows";
inline constexpr std::string_view apply_changes = "moldau.apply.changes";
inline constexpr std::string_view typed_values = "moldau.typed.values";
inline constexpr std::string_view type_headers = "moldau.type.headers";
inline constexpr std::string_view strict_masks = "moldau.strict.masks";
inline constexpr std::string_view iso_times = "moldau.json.iso.times";

inline constexpr std::array all = {rows, apply_changes, typed_values, type_headers, strict_masks, iso_times};

/// For a flag that is true unless it is set, as all of these but `iso_times` are.
[[nodiscard]] inline bool is_on(const connect::settings& with, std::string_view name) {
  return !with.has(name) || with.flag(name);
}

/// Whether the connector retries an outage for ever. It does unless the user has limited its attempts.
[[nodiscard]] inline bool retries_outages(const connect::settings& with) {
  return !with.has("connection.attempts") && (!with.has("max.retries") || with.integer("max.retries") < 0);
}

/// Whether the connector waits for this error to pass, also at its start. It is then no mistake in the settings.
[[nodiscard]] inline bool waits_out(const connect::settings& with, const error& why) {
  return why.retriable() && retries_outages(with);
}

}  // namespace moldau::values::common
