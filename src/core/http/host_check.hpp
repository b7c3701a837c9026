#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/base/hosts.hpp"
#include "core/http/message.hpp"

namespace moldau::http {

/// A `check_access` for a plain port on loopback that has no login. It refuses a `Host` that is neither an address,
/// "localhost" nor in `own_names`, because a web page can point its own name at loopback (DNS rebinding).
[[nodiscard]] inline std::function<std::optional<response>(const request&)> refuse_other_hosts(
    std::vector<std::string> own_names) {
  return [own_names = std::move(own_names)](const request& head) -> std::optional<response> {
    const auto name = base::dns_name_in_host_header(head.header("Host").value_or(""));
    const auto lower = [](unsigned char letter) { return std::tolower(letter); };
    const auto is_requested = [&](const std::string& own) { return std::ranges::equal(own, *name, {}, lower, lower); };
    // Browsers always send a Host.
    if (!name || name->empty() || std::ranges::any_of(own_names, is_requested)) return std::nullopt;
    return response{.status = 403,
                    .body = fmt::format("The host name {:?} is refused, because this port is on loopback and has no "
                                        "login. Use localhost, and let a reverse proxy send that as the Host header.\n",
                                        *name)};
  };
}

}  // namespace moldau::http
