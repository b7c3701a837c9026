#include "server/broker/access/client_address.hpp"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <cstdint>
#include <iterator>

#include "core/bytes/endian.hpp"

namespace moldau::broker {
namespace {

constexpr std::size_t ipv4_bytes = 4;
constexpr std::size_t ipv6_bytes = 16;

}  // namespace

std::vector<std::byte> address_bytes(std::string_view text) {
  const bool is_ipv6 = text.contains(':');
  // A link-local address ends with its interface.
  const std::string address(is_ipv6 ? text.substr(0, text.find('%')) : text);
  std::vector<std::byte> out(is_ipv6 ? ipv6_bytes : ipv4_bytes);
  if (text.contains('\0') || inet_pton(is_ipv6 ? AF_INET6 : AF_INET, address.c_str(), out.data()) != 1) out.clear();
  return out;
}

std::optional<std::string> address_text(bytes_view address) {
  std::string out;
  if (address.size() == ipv4_bytes) {
    for (const std::byte part : address) fmt::format_to(std::back_inserter(out), "{}.", std::to_integer<int>(part));
  } else if (address.size() == ipv6_bytes) {
    for (std::size_t i = 0; i < address.size(); i += 2) {
      fmt::format_to(std::back_inserter(out), "{:x}:", bytes::load_be<std::uint16_t>(address.data() + i));
    }
  } else {
    return std::nullopt;
  }
  out.pop_back();
  return out;
}

std::string canonical_address(std::string_view text) {
  if (!text.contains(':')) return std::string(text);
  return address_text(address_bytes(text)).value_or(std::string(text));
}

}  // namespace moldau::broker
