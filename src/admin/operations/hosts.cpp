#include "admin/operations/hosts.hpp"

#include <algorithm>
#include <ranges>

#include "moldau/connect/config.hpp"

namespace moldau::operations {

bool is_ipv4_address(std::string_view host) {
  const auto is_octet = [](const auto& part) {
    const std::string_view digits(part.begin(), part.end());
    return digits.find_first_not_of("0123456789") == std::string_view::npos &&
           connect::detail::parse<int>(digits).value_or(256) < 256;
  };
  return std::ranges::count(host, '.') == 3 && std::ranges::all_of(std::views::split(host, '.'), is_octet);
}

bool is_loopback(std::string_view host) {
  return connect::detail::equals_without_case(host, "localhost") || host == "::1" ||
         (host.starts_with("127.") && is_ipv4_address(host));
}

}  // namespace moldau::operations
