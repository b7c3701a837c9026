#pragma once

#include <string_view>

namespace moldau::operations {

[[nodiscard]] bool is_ipv4_address(std::string_view host);

/// False for every name but "localhost": a name may resolve to any address.
[[nodiscard]] bool is_loopback(std::string_view host);

}  // namespace moldau::operations
