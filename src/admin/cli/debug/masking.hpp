#pragma once

#include <map>
#include <string>
#include <string_view>

/// A bundle goes to strangers, so these hide more than the console does.
namespace moldau::cli {

/// Hides passwords in URLs, private keys, and the rest of a line after a name such as `password=`.
[[nodiscard]] std::string mask_log(std::string_view text);

/// Takes settings whose passwords are masked. Keeps only numbers, flags, and the names of classes, modes and topics:
/// a query, a header or a URL's path may hold a secret or data.
[[nodiscard]] std::map<std::string, std::string> mask_free_text(std::map<std::string, std::string> settings);

}  // namespace moldau::cli
