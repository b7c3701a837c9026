#include "core/base/hosts.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <ranges>
#include <system_error>

namespace moldau::base {
namespace {

bool has_only(std::string_view text, std::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == std::string_view::npos;
}

bool is_ipv4_address(std::string_view host) {
  const auto is_octet = [](const auto& part) {
    const std::string_view digits(part);
    std::uint8_t octet = 0;
    return has_only(digits, "0123456789") &&
           std::from_chars(digits.data(), digits.data() + digits.size(), octet).ec == std::errc();
  };
  return std::ranges::count(host, '.') == 3 && std::ranges::all_of(std::views::split(host, '.'), is_octet);
}

bool is_localhost(std::string_view host) {
  const auto lower_case = [](char one) { return one >= 'A' && one <= 'Z' ? static_cast<char>(one - 'A' + 'a') : one; };
  return std::ranges::equal(host, std::string_view("localhost"), {}, lower_case);
}

}  // namespace

bool is_loopback(std::string_view host) {
  return is_localhost(host) || host == "::1" || (host.starts_with("127.") && is_ipv4_address(host));
}

std::optional<std::string_view> dns_name_in_host_header(std::string_view header) {
  std::string_view host = header;
  if (const auto colon = host.rfind(':'); colon != std::string_view::npos && !host.ends_with(']')) {
    if (!has_only(host.substr(colon + 1), "0123456789")) return header;
    host = host.substr(0, colon);
  }
  const bool is_ipv6_address = host.starts_with('[') && host.ends_with(']') && host.contains(':') &&
                               has_only(host.substr(1, host.size() - 2), "0123456789abcdefABCDEF:.");
  if (is_ipv6_address || is_ipv4_address(host) || is_localhost(host)) return std::nullopt;
  return host;
}

}  // namespace moldau::base
