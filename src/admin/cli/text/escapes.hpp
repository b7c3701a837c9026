#pragma once

#include <string>
#include <string_view>

namespace moldau::cli {

/// "\n", "\t", "\r", "\\", "\xHH", "\0" and "\033" (octal) as the bytes they stand for; anything else as it is.
[[nodiscard]] std::string unescape(std::string_view text);

}  // namespace moldau::cli
