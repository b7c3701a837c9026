#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "core/bytes/crc32c.hpp"
#include "core/bytes/endian.hpp"
#include "moldau/core/record.hpp"

namespace moldau::wire {

/// The value of the header `__dlq.errors.checksum`, by which a dead letter without a copy recognises its job. After an
/// unclean election or a restore, another record may have the job's offset. Stored letters rely on this definition.
[[nodiscard]] inline std::uint32_t job_checksum(const record_view& job) {
  std::uint32_t out = 0;
  const auto add_number = [&](std::int64_t number) {
    std::array<std::byte, sizeof number> encoded{};
    bytes::store_be(encoded.data(), number);
    out = bytes::crc32c(encoded, out);
  };
  const auto add_field = [&](std::optional<bytes_view> field) {
    add_number(field ? static_cast<std::int64_t>(field->size()) : -1);
    if (field) out = bytes::crc32c(*field, out);
  };
  add_number(job.timestamp_ms);
  add_field(job.key);
  add_field(job.value);
  for (const header_view& one : job.headers) {
    add_field(as_bytes(one.key));
    add_field(one.value);
  }
  return out;
}

}  // namespace moldau::wire
