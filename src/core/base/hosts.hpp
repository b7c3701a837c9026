#pragma once

#include <optional>
#include <string_view>

namespace moldau::base {

/// False for every name but "localhost": a name may resolve to any address.
[[nodiscard]] bool is_loopback(std::string_view host);

/// The name in an HTTP request's `Host` header that DNS could point at this machine, without its port. Nothing for an
/// IP address and for "localhost", which DNS rebinding can't use. A malformed header is returned whole.
[[nodiscard]] std::optional<std::string_view> dns_name_in_host_header(std::string_view header);

}  // namespace moldau::base
