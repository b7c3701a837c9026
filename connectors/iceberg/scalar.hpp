#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

#include "types.hpp"

/// Values of Iceberg's primitive types, and their form in a buffered row.
namespace moldau::connectors::iceberg {

static_assert(std::endian::native == std::endian::little);

__extension__ using int128 = __int128;
__extension__ using uint128 = unsigned __int128;

/// Its field's kind says which member counts.
struct scalar {
  /// Booleans, integers, days, microseconds and unscaled decimals.
  int128 integer = 0;
  double real = 0;
  std::string_view bytes = {};
};

[[nodiscard]] constexpr bool has_bytes(type_kind kind) {
  return kind == type_kind::string || kind == type_kind::binary || kind == type_kind::uuid || kind == type_kind::fixed;
}

/// Inlined whole, it is a check and a store; `append` calls `memcpy`.
template <typename Number>
[[gnu::flatten]] void append_number(std::string& to, Number number) {
  const std::size_t size = to.size();
  to.resize_and_overwrite(size + sizeof number, [&](char* bytes, std::size_t) {
    std::memcpy(bytes + size, &number, sizeof number);
    return size + sizeof number;
  });
}

template <typename Number>
[[nodiscard]] Number take_number(const char*& from) {
  Number out;
  std::memcpy(&out, from, sizeof out);
  from += sizeof out;
  return out;
}

void append_scalar(std::string& to, type_kind kind, const scalar& one);
/// Reads the output of `append_scalar`. The result points into it.
[[nodiscard]] scalar take_scalar(const char*& from, type_kind kind);

/// Iceberg's order: bytes are unsigned, and -0.0 is less than 0.0. Neither is NaN.
[[nodiscard]] bool is_less(type_kind kind, const scalar& a, const scalar& b);

/// Two's complement, with the most significant byte first. Length 0 asks for the fewest bytes.
[[nodiscard]] std::string big_endian(int128 number, std::int32_t length = 0);
[[nodiscard]] bool fits_precision(int128 unscaled, std::int32_t precision);
/// The first `count` code points of a string, or bytes of another kind.
[[nodiscard]] std::string_view prefix_of(type_kind kind, std::string_view bytes, std::size_t count);

/// The least and the greatest of some values, without NaN.
class value_range {
 public:
  explicit value_range(type_kind kind) : kind_(kind) {}

  /// The value's bytes must outlive this object.
  void add(const scalar& one);

  [[nodiscard]] std::int64_t nan_count() const { return nan_count_; }
  /// In the specification's binary form. Strings and binaries are cut to `length_max`, and still enclose all values.
  [[nodiscard]] std::optional<std::string> lower_bound(std::size_t length_max) const;
  [[nodiscard]] std::optional<std::string> upper_bound(std::size_t length_max) const;

 private:
  [[nodiscard]] std::optional<std::string> serialize(const scalar& one, std::size_t length_max) const;

  type_kind kind_;
  bool is_empty_ = true;
  scalar least_;
  scalar greatest_;
  std::int64_t nan_count_ = 0;
};

}  // namespace moldau::connectors::iceberg
