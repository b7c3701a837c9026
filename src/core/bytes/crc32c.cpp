#include "core/bytes/crc32c.hpp"

#include <isa-l/crc.h>

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>
#else
#error "moldau supports x86-64 and arm64"
#endif

#include <climits>
#include <cstring>

namespace moldau::bytes {
namespace {

/// Below this the plain instruction is faster than ISA-L's folding (measured: 100 bytes 17 GB/s against 4).
constexpr std::size_t isal_from_bytes = 1024;

std::uint32_t by_isal(bytes_view data, std::uint32_t state) {
  // ISA-L reads only, though its signature says otherwise.
  auto* start = const_cast<unsigned char*>(reinterpret_cast<const unsigned char*>(data.data()));
  return crc32_iscsi(start, static_cast<int>(data.size()), state);
}

#if defined(__x86_64__)

std::uint32_t by_instruction(bytes_view data, std::uint32_t state) {
  std::uint64_t wide = state;
  while (data.size() >= 8) {
    std::uint64_t word;
    std::memcpy(&word, data.data(), 8);
    wide = _mm_crc32_u64(wide, word);
    data = data.subspan(8);
  }
  state = static_cast<std::uint32_t>(wide);
  for (std::byte b : data) state = _mm_crc32_u8(state, std::to_integer<std::uint8_t>(b));
  return state;
}

#else

[[gnu::target("+crc")]] std::uint32_t by_crc_extension(bytes_view data, std::uint32_t state) {
  while (data.size() >= 8) {
    std::uint64_t word = 0;
    std::memcpy(&word, data.data(), 8);
    state = __crc32cd(state, word);
    data = data.subspan(8);
  }
  for (std::byte b : data) state = __crc32cb(state, std::to_integer<std::uint8_t>(b));
  return state;
}

/// The CRC instructions are optional in ARMv8.0. ISA-L has a table for processors without them.
std::uint32_t by_instruction(bytes_view data, std::uint32_t state) {
  static const bool has_crc_extension = (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
  return has_crc_extension ? by_crc_extension(data, state) : by_isal(data, state);
}

#endif

}  // namespace

std::uint32_t crc32c(bytes_view data, std::uint32_t seed) {
  std::uint32_t state = ~seed;
  while (data.size() >= isal_from_bytes) {
    const std::size_t part = data.size() < INT_MAX ? data.size() : INT_MAX;
    state = by_isal(data.first(part), state);
    data = data.subspan(part);
  }
  return ~by_instruction(data, state);
}

}  // namespace moldau::bytes
