#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

/// The values of a Bind message. A type of 0 is one that the client has left open. Errors: `invalid_argument`.
namespace moldau::serve::postgres {

/// Appends the text form of a binary value.
[[nodiscard]] result<void> append_parameter_text(std::string& to, std::uint32_t type, std::string_view binary);

/// The constant for a value in text form, or for null.
[[nodiscard]] result<std::string> to_literal(std::uint32_t type, std::optional<std::string_view> text);

}  // namespace moldau::serve::postgres
