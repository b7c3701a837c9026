#include "server/metadata/address_range.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>
#include <string>

namespace moldau::metadata {
namespace {

/// Leading zeros are allowed and don't mean octal, as in the ranges that Kafka stores.
std::optional<std::uint8_t> parse_range_number(std::string_view text) {
  std::uint8_t out = 0;
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), out);
  if (failure != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return out;
}

}  // namespace

std::optional<address_range> address_range::parse_address(std::string_view text) {
  address_range out;
  out.is_ipv6_ = text.contains(':');
  out.prefix_bits_ = out.is_ipv6_ ? 128 : 32;
  if (out.is_ipv6_) {
    if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
    const std::string without_zone(text.substr(0, text.find('%')));
    if (text.contains('\0') || inet_pton(AF_INET6, without_zone.c_str(), out.bytes_.data()) != 1) return std::nullopt;
    return out;
  }
  if (std::ranges::count(text, '.') != 3) return std::nullopt;
  for (std::size_t i = 0; i < 4; ++i) {
    const std::string_view digits = text.substr(0, text.find('.'));
    const auto octet = parse_range_number(digits);
    if (!octet) return std::nullopt;
    out.bytes_[i] = *octet;
    text.remove_prefix(std::min(digits.size() + 1, text.size()));
  }
  return out;
}

std::optional<address_range> address_range::parse(std::string_view text) {
  const std::size_t slash = text.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  auto out = parse_address(text.substr(0, slash));
  const auto bits = parse_range_number(text.substr(slash + 1));
  if (!out || !bits || *bits > out->prefix_bits_) return std::nullopt;
  out->prefix_bits_ = *bits;
  return out;
}

bool address_range::contains(std::string_view address) const {
  const auto other = parse_address(address);
  if (!other || other->is_ipv6_ != is_ipv6_) return false;
  for (std::size_t i = 0; i * 8 < prefix_bits_; ++i) {
    const std::size_t ignored_bits = 8 - std::min<std::size_t>(prefix_bits_ - (i * 8), 8);
    if ((bytes_[i] >> ignored_bits) != (other->bytes_[i] >> ignored_bits)) return false;
  }
  return true;
}

bool address_range::is_ipv4_mapped() const {
  constexpr std::array<std::uint8_t, 12> mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  return is_ipv6_ && prefix_bits_ >= mapped.size() * 8 && std::equal(mapped.begin(), mapped.end(), bytes_.begin());
}

}  // namespace moldau::metadata
