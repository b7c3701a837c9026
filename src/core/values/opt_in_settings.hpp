#pragma once

#include <array>
#include <string_view>

#include "moldau/connect/config.hpp"
#include "moldau/core/result.hpp"

/// The settings that every connector may have beside Kafka's. src/connect/edition.cpp describes them and has the
/// editions that turn them on.
namespace moldau::values::opt_in {

inline constexpr std::string_view edition = "moldau.edition";
inline constexpr std::string_view rows = "moldau.rows";
inline constexpr std::string_view typed_values = "moldau.typed.values";
inline constexpr std::string_view type_headers = "moldau.type.headers";
inline constexpr std::string_view keep_nulls = "moldau.keep.nulls";
inline constexpr std::string_view retry_outages = "moldau.retry.outages";
inline constexpr std::string_view topics_refresh_ms = "moldau.topics.refresh.ms";
inline constexpr std::string_view skip_only_bad_records = "moldau.skip.only.bad.records";
inline constexpr std::string_view strict_masks = "moldau.strict.masks";

inline constexpr std::array all = {edition,     rows,          typed_values,      type_headers,
                                   keep_nulls,  retry_outages, topics_refresh_ms, skip_only_bad_records,
                                   strict_masks};

/// Whether the connector waits for this error to pass, also at its start. It is then no mistake in the settings.
[[nodiscard]] inline bool waits_out(const connect::settings& with, const error& why) {
  return why.retriable() && with.flag(retry_outages);
}

}  // namespace moldau::values::opt_in
