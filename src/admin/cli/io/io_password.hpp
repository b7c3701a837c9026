#pragma once

#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::cli::io {

/// Reads a password: the only line of a file, or of standard input for "-". On a terminal it prompts twice, without
/// echo. Errors: `invalid_argument`, and those of reading. No message holds the password.
[[nodiscard]] result<std::string> read_password(const std::string& path, std::string_view user);

}  // namespace moldau::cli::io
