#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace moldau::metadata {

/// A range of IP addresses in CIDR notation, as an ACL's host (KIP-1276): "10.0.0.0/8" or "2001:db8::/32".
class address_range {
 public:
  /// Nothing if `text` isn't such a range. Bits of the address behind the prefix are ignored.
  [[nodiscard]] static std::optional<address_range> parse(std::string_view text);

  /// False for an address of the other family, and for any other text.
  [[nodiscard]] bool contains(std::string_view address) const;
  /// Whether it lies within `::ffff:0:0/96`. No client has such an address, because IPv4 clients are shown as IPv4.
  [[nodiscard]] bool is_ipv4_mapped() const;

 private:
  [[nodiscard]] static std::optional<address_range> parse_address(std::string_view text);

  std::array<std::uint8_t, 16> bytes_{};
  bool is_ipv6_ = false;
  std::size_t prefix_bits_ = 0;
};

}  // namespace moldau::metadata
