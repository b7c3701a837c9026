#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "cdc/core/basics.hpp"
#include "cdc/core/byte_reader.hpp"
#include "core/values/hex.hpp"

namespace moldau::connectors::cdc::mysql {

/// The two servers share the binary log's format, but differ in GTIDs and in details.
enum class flavor : std::uint8_t { mysql, mariadb };

[[nodiscard]] inline std::unexpected<error> malformed(std::string_view what) {
  return fatal("The binary log holds a malformed " + std::string(what));
}

/// `size` is between 1 and 8.
[[nodiscard]] inline std::int64_t read_signed(byte_reader& in, std::size_t size) {
  const std::size_t unused_bits = 64 - 8 * size;
  return static_cast<std::int64_t>(in.little_endian(size) << unused_bits) >> unused_bits;
}

[[nodiscard]] inline double read_double(byte_reader& in) {
  return std::bit_cast<double>(in.little_endian(8));
}

[[nodiscard]] inline std::string_view read_packed_string(byte_reader& in) {
  return in.take(in.packed());
}

inline void append_little_endian(std::string& to, std::uint64_t number, std::size_t size) {
  for (std::size_t i = 0; i < size; ++i) to.push_back(static_cast<char>(number >> (8 * i)));
}

/// Bit `index` of a bitmap whose lowest bit comes first. The bitmap must be long enough.
[[nodiscard]] inline bool bit_at(std::string_view bitmap, std::size_t index) {
  return ((static_cast<unsigned char>(bitmap[index / 8]) >> (index % 8)) & 1U) != 0;
}

/// `bytes` has 16 bytes.
[[nodiscard]] inline std::string uuid_text(std::string_view bytes) {
  std::string out = values::to_hex(bytes);
  for (const std::size_t at : {8U, 13U, 18U, 23U}) out.insert(at, 1, '-');
  return out;
}

}  // namespace moldau::connectors::cdc::mysql
