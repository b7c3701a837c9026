#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/bytes.hpp"

namespace moldau::broker {

/// The 4 or 16 bytes of an IP address; empty if `text` isn't one.
[[nodiscard]] std::vector<std::byte> address_bytes(std::string_view text);
/// An address as Java prints it: "10.0.0.7", "0:0:0:0:0:0:0:1". Nothing unless there are 4 or 16 bytes.
[[nodiscard]] std::optional<std::string> address_text(bytes_view address);
/// The form in which ACLs compare hosts: Java's for an IP address, and any other text unchanged.
[[nodiscard]] std::string canonical_address(std::string_view text);

}  // namespace moldau::broker
