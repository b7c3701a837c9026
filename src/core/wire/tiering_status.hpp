#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "core/bytes/endian.hpp"
#include "moldau/core/bytes.hpp"

namespace moldau::wire {

/// The tagged field of a partition in a DescribeLogDirs response in which a tiered partition's leader reports.
inline constexpr std::uint32_t tiering_status_tag = 0x6d6f6c;

struct tiering_status {
  std::int64_t remote_bytes = 0;
  /// The bytes of finished segments that await their upload.
  std::int64_t lag_bytes = 0;
  /// Empty unless the last attempt at an upload, a download or a deletion has failed.
  std::string error;

  [[nodiscard]] std::string encode() const {
    std::string out(text_at, '\0');
    bytes::store_be(reinterpret_cast<std::byte*>(out.data()), remote_bytes);
    bytes::store_be(reinterpret_cast<std::byte*>(out.data()) + lag_at, lag_bytes);
    return out + error;
  }
  [[nodiscard]] static std::optional<tiering_status> decode(bytes_view field) {
    if (field.size() < text_at) return std::nullopt;
    return tiering_status{.remote_bytes = bytes::load_be<std::int64_t>(field.data()),
                          .lag_bytes = bytes::load_be<std::int64_t>(field.data() + lag_at),
                          .error = std::string(as_text(field.subspan(text_at)))};
  }

  static constexpr std::size_t lag_at = 8;
  static constexpr std::size_t text_at = 16;
};

}  // namespace moldau::wire
