#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/http/message.hpp"

/// HTTP's basic authentication (RFC 7617).
namespace moldau::security {

/// Names with passwords or their hashes. Of two entries with one name, the later counts.
using basic_users = std::vector<std::pair<std::string, std::string>>;

/// The `Authorization` header for "name:password".
[[nodiscard]] http::name_value basic_authorization(std::string_view name_and_password);

}  // namespace moldau::security
