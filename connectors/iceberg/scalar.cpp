#include "scalar.hpp"

#include <array>
#include <cmath>

namespace moldau::connectors::iceberg {
namespace {

constexpr auto powers_of_ten = [] {
  std::array<int128, decimal_precision_max + 1> out{1};
  for (std::size_t i = 1; i < out.size(); ++i) out[i] = out[i - 1] * 10;
  return out;
}();

bool is_continuation_byte(char byte) {
  return (static_cast<unsigned char>(byte) & 0xc0U) == 0x80U;
}

}  // namespace

void append_scalar(std::string& to, type_kind kind, const scalar& one) {
  switch (kind) {
    case type_kind::boolean:
      return to.push_back(static_cast<char>(one.integer));
    case type_kind::int32:
    case type_kind::date:
      return append_number(to, static_cast<std::int32_t>(one.integer));
    case type_kind::float32:
      return append_number(to, static_cast<float>(one.real));
    case type_kind::float64:
      return append_number(to, one.real);
    case type_kind::decimal:
      return append_number(to, one.integer);
    default:
      if (!has_bytes(kind)) return append_number(to, static_cast<std::int64_t>(one.integer));
      append_number(to, static_cast<std::uint32_t>(one.bytes.size()));
      to += one.bytes;
  }
}

scalar take_scalar(const char*& from, type_kind kind) {
  switch (kind) {
    case type_kind::boolean:
      return {.integer = take_number<std::uint8_t>(from)};
    case type_kind::int32:
    case type_kind::date:
      return {.integer = take_number<std::int32_t>(from)};
    case type_kind::float32:
      return {.real = take_number<float>(from)};
    case type_kind::float64:
      return {.real = take_number<double>(from)};
    case type_kind::decimal:
      return {.integer = take_number<int128>(from)};
    default:
      if (!has_bytes(kind)) return {.integer = take_number<std::int64_t>(from)};
      const auto size = take_number<std::uint32_t>(from);
      from += size;
      return {.bytes = {from - size, size}};
  }
}

bool is_less(type_kind kind, const scalar& a, const scalar& b) {
  if (has_bytes(kind)) return a.bytes < b.bytes;
  if (kind != type_kind::float32 && kind != type_kind::float64) return a.integer < b.integer;
  return a.real < b.real || (a.real == b.real && std::signbit(a.real) && !std::signbit(b.real));
}

std::string big_endian(int128 number, std::int32_t length) {
  if (length == 0) {
    length = 1;
    while (length < 16 && (number >> (8 * length - 1)) != 0 && (number >> (8 * length - 1)) != -1) ++length;
  }
  std::string out;
  while (length-- > 0) out.push_back(static_cast<char>(number >> (8 * length)));
  return out;
}

bool fits_precision(int128 unscaled, std::int32_t precision) {
  const int128 limit = powers_of_ten.at(static_cast<std::size_t>(precision));
  return unscaled > -limit && unscaled < limit;
}

std::string_view prefix_of(type_kind kind, std::string_view bytes, std::size_t count) {
  if (kind != type_kind::string) return bytes.substr(0, count);
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    if (!is_continuation_byte(bytes[at]) && count-- == 0) return bytes.substr(0, at);
  }
  return bytes;
}

void value_range::add(const scalar& one) {
  if (std::isnan(one.real)) {
    ++nan_count_;
  } else if (is_empty_) {
    least_ = greatest_ = one;
    is_empty_ = false;
  } else if (is_less(kind_, greatest_, one)) {
    greatest_ = one;
  } else if (is_less(kind_, one, least_)) {
    least_ = one;
  }
}

std::optional<std::string> value_range::serialize(const scalar& one, std::size_t length_max) const {
  // Readers disagree about the order of UUIDs.
  if (is_empty_ || kind_ == type_kind::uuid) return std::nullopt;
  if (kind_ == type_kind::decimal) return big_endian(one.integer);
  if (kind_ == type_kind::fixed) return std::string(one.bytes);
  if (has_bytes(kind_)) return std::string(prefix_of(kind_, one.bytes, length_max));
  std::string out;
  append_scalar(out, kind_, one);
  return out;
}

std::optional<std::string> value_range::lower_bound(std::size_t length_max) const {
  return serialize(least_, length_max);
}

std::optional<std::string> value_range::upper_bound(std::size_t length_max) const {
  auto out = serialize(greatest_, length_max);
  if (!out || out->size() >= greatest_.bytes.size()) return out;
  // Round up. Raising the last byte of a code point gives the next one, unless it would carry.
  const bool is_text = kind_ == type_kind::string;
  while (!out->empty()) {
    const auto last = static_cast<unsigned char>(out->back());
    if (is_text ? last != 0x7f && last != 0xbf : last != 0xff) {
      out->back() = static_cast<char>(last + 1);
      return out;
    }
    while (is_text && is_continuation_byte(out->back())) out->pop_back();
    out->pop_back();
  }
  return std::nullopt;
}

}  // namespace moldau::connectors::iceberg
