#include "binary_json.hpp"

#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>

#include "cells.hpp"
#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/utf8.hpp"
#include "wire.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

enum class json_type : std::uint8_t {
  small_object = 0,
  large_object = 1,
  small_array = 2,
  large_array = 3,
  literal = 4,
  int16 = 5,
  uint16 = 6,
  int32 = 7,
  uint32 = 8,
  int64 = 9,
  uint64 = 10,
  float64 = 11,
  string = 12,
  opaque = 15,
};

/// The server allows 100 levels.
constexpr int binary_json_depth_max = 150;

/// Seven bits in each byte, the lowest first.
std::string_view take_json_bytes(byte_reader& in) {
  std::uint64_t size = 0;
  for (unsigned shift = 0; shift < 35; shift += 7) {
    const std::uint64_t byte = in.byte();
    size |= (byte & 0x7fU) << shift;
    if (byte < 0x80) return in.take(size);
  }
  in.invalidate();
  return {};
}

class json_printer {
 public:
  /// Values may point at the same bytes, so the text's size is bounded separately.
  json_printer(std::string& to, std::size_t input_size) : to_(to), size_max_(64 + input_size * 16) {}

  [[nodiscard]] bool print(json_type type, byte_reader in, int depth) {
    if (depth > binary_json_depth_max || to_.size() > size_max_) return false;
    switch (type) {
      case json_type::small_object:
      case json_type::large_object:
        return print_container(in.rest(), type == json_type::large_object ? 4 : 2, true, depth);
      case json_type::small_array:
      case json_type::large_array:
        return print_container(in.rest(), type == json_type::large_array ? 4 : 2, false, depth);
      case json_type::literal: {
        const std::uint8_t which = in.byte();
        to_ += which == 0 ? "null" : which == 1 ? "true" : "false";
        return which <= 2 && in.ok();
      }
      case json_type::int16:
      case json_type::int32:
      case json_type::int64:
        to_ += std::to_string(read_signed(in, type == json_type::int16 ? 2 : type == json_type::int32 ? 4 : 8));
        return in.ok();
      case json_type::uint16:
      case json_type::uint32:
      case json_type::uint64:
        to_ += std::to_string(in.little_endian(type == json_type::uint16 ? 2 : type == json_type::uint32 ? 4 : 8));
        return in.ok();
      case json_type::float64:
        return print_double(read_double(in)) && in.ok();
      case json_type::string:
        return print_string(take_json_bytes(in)) && in.ok();
      case json_type::opaque: {
        const std::uint8_t sql_type = in.byte();
        return print_opaque(sql_type, byte_reader(take_json_bytes(in))) && in.ok();
      }
      default:
        return false;
    }
  }

 private:
  /// `width` is the size of the container's counts and offsets.
  bool print_container(std::string_view bytes, std::size_t width, bool is_object, int depth) {
    byte_reader entries(bytes);
    const std::uint64_t count = entries.little_endian(width);
    const std::uint64_t size = entries.little_endian(width);
    byte_reader keys(entries.take(is_object ? count * (width + 2) : 0));
    if (!entries.ok() || size > bytes.size()) return false;
    const auto at = [&](std::uint64_t offset) {
      byte_reader out(bytes.substr(0, size));
      out.take(offset);
      return out;
    };
    to_ += is_object ? '{' : '[';
    for (std::uint64_t i = 0; i < count; ++i) {
      if (i > 0) to_ += ", ";
      if (is_object) {
        byte_reader key = at(keys.little_endian(width));
        if (!print_string(key.take(keys.little_endian(2))) || !key.ok()) return false;
        to_ += ": ";
      }
      const auto type = static_cast<json_type>(entries.byte());
      byte_reader entry(entries.take(width));
      const bool is_inline = type >= json_type::literal && type <= (width == 4 ? json_type::uint32 : json_type::uint16);
      if (!entries.ok() || !print(type, is_inline ? entry : at(entry.little_endian(width)), depth + 1)) return false;
    }
    to_ += is_object ? '}' : ']';
    return true;
  }

  bool print_string(std::string_view text) {
    values::append_json_string(to_, text);
    return connect::is_utf8(text);
  }

  bool print_double(double number) {
    const bool is_plain = number == 0 || (std::abs(number) >= 1e-15 && std::abs(number) < 1e15);
    std::array<char, 64> digits{};
    const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), number,
                                   is_plain ? std::chars_format::fixed : std::chars_format::scientific);
    std::string text(digits.data(), end.ptr);
    std::erase(text, '+');
    to_ += text;
    if (is_plain && !text.contains('.')) to_ += ".0";
    return std::isfinite(number);
  }

  /// A value of an SQL type that JSON lacks.
  bool print_opaque(std::uint8_t sql_type, byte_reader in) {
    constexpr std::uint8_t timestamp = 7;
    constexpr std::uint8_t date = 10;
    constexpr std::uint8_t time = 11;
    constexpr std::uint8_t datetime = 12;
    constexpr std::uint8_t decimal = 246;
    if (sql_type == decimal) {
      const std::uint8_t precision = in.byte();
      const std::uint8_t scale = in.byte();
      append_decimal(to_, in, precision, scale);
    } else if (sql_type == timestamp || sql_type == date || sql_type == time || sql_type == datetime) {
      print_time(in.little_endian(8), sql_type != time, sql_type != date);
    } else {
      to_ += "\"base64:type" + std::to_string(sql_type) + ':' + values::to_base64(as_bytes(in.rest())) + '"';
    }
    return in.ok();
  }

  void print_time(std::uint64_t packed, bool has_date, bool has_time) {
    const bool is_negative = (packed >> 63U) != 0;
    if (is_negative) packed = 0 - packed;
    const auto bits = [&](unsigned from, unsigned count) {
      return static_cast<unsigned>((packed >> from) & ~(~0ULL << count));
    };
    std::array<char, 40> text{};
    to_ += is_negative ? "\"-" : "\"";
    if (has_date) {
      std::snprintf(text.data(), text.size(), "%04u-%02u-%02u", bits(46, 17) / 13, bits(46, 17) % 13, bits(41, 5));
      to_ += text.data();
    }
    if (has_time) {
      std::snprintf(text.data(), text.size(), "%s%02u:%02u:%02u.%06u", has_date ? " " : "", bits(36, has_date ? 5 : 10),
                    bits(30, 6), bits(24, 6), bits(0, 24));
      to_ += text.data();
    }
    to_ += '"';
  }

  std::string& to_;
  std::size_t size_max_;
};

}  // namespace

result<void> print_binary_json(std::string_view bytes, std::string& to) {
  // A NOT NULL column that was added to existing rows holds no bytes, which the server reads as JSON's null.
  to = bytes.empty() ? "null" : "";
  if (bytes.empty()) return {};
  byte_reader in(bytes);
  const auto type = static_cast<json_type>(in.byte());
  if (!json_printer(to, bytes.size()).print(type, in, 0)) return malformed("JSON value");
  return {};
}

}  // namespace moldau::connectors::cdc::mysql
