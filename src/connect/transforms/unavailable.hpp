#pragma once

#include <string>
#include <string_view>

#include "core/values/placeholder.hpp"
#include "moldau/connect/connector.hpp"

/// Change data capture sends a placeholder for a large value that an update has left alone. Whatever a transform
/// computed from it would be wrong.
namespace moldau::connect {

inline constexpr std::string_view placeholder_key = "unavailable.value.placeholder";

[[nodiscard]] inline values::value_placeholder read_placeholder(const settings& with) {
  return values::value_placeholder(with.has(placeholder_key) ? with.text(placeholder_key)
                                                             : values::default_placeholder);
}

[[nodiscard]] inline std::unexpected<error> refuse_placeholder(std::string_view field) {
  return bad_data("the field " + std::string(field) +
                  " holds only the placeholder for a large value that an update has left alone. Set REPLICA IDENTITY "
                  "FULL on the source table to get whole rows");
}

}  // namespace moldau::connect
