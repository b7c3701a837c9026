#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "moldau/core/result.hpp"

/// The framing of PostgreSQL's protocol, version 3.0.
namespace moldau::serve::postgres {

/// An error with its SQLSTATE.
struct failure {
  std::string_view state;
  std::string message;
};
template <typename T>
using outcome = std::expected<T, failure>;
[[nodiscard]] inline std::unexpected<failure> refuse(std::string_view state, std::string message) {
  return std::unexpected(failure{state, std::move(message)});
}
[[nodiscard]] failure to_failure(const error& from);

inline constexpr std::string_view protocol_violation = "08P01";
inline constexpr std::string_view not_supported = "0A000";
inline constexpr std::string_view invalid_value = "22023";
inline constexpr std::string_view limit_exceeded = "54000";

template <typename Number>
void append_big_endian(std::string& to, Number number) {
  const auto swapped = std::byteswap(static_cast<std::make_unsigned_t<Number>>(number));
  to.append(reinterpret_cast<const char*>(&swapped), sizeof swapped);
}

/// Writes the length of the bytes that are appended during its life.
class length_prefix {
 public:
  /// For a value, whose length leaves out its own four bytes.
  explicit length_prefix(std::string& to) : to_(to), at_(to.size()), counted_from_(at_ + 4) { to.append(4, '\0'); }
  /// For a message.
  length_prefix(std::string& to, char type) : length_prefix(to += type) { counted_from_ = at_; }
  length_prefix(const length_prefix&) = delete;
  length_prefix& operator=(const length_prefix&) = delete;
  ~length_prefix() {
    const auto length = std::byteswap(static_cast<std::uint32_t>(to_.size() - counted_from_));
    std::char_traits<char>::copy(to_.data() + at_, reinterpret_cast<const char*>(&length), sizeof length);
  }

 private:
  std::string& to_;
  std::size_t at_;
  std::size_t counted_from_;
};

/// Appends the text up to its first zero byte, and a zero byte.
inline void append_string(std::string& to, std::string_view text) {
  to.append(text.substr(0, text.find('\0'))).push_back('\0');
}
inline void append_empty_message(std::string& to, char type) {
  const length_prefix message(to, type);
}
/// `severity` is "ERROR", "FATAL" or "WARNING".
void append_report(std::string& to, std::string_view severity, const failure& what);

/// Takes a body apart. A read beyond its end gives zeros, and `is_complete` is then false.
class body_reader {
 public:
  explicit body_reader(std::string_view body) : rest_(body) {}

  std::string_view take_bytes(std::size_t count) {
    has_failed_ |= count > rest_.size();
    const std::string_view out = rest_.substr(0, count);
    rest_.remove_prefix(out.size());
    return out;
  }
  template <typename Number>
  Number take() {
    std::make_unsigned_t<Number> number = 0;
    take_bytes(sizeof number).copy(reinterpret_cast<char*>(&number), sizeof number);
    return has_failed_ ? 0 : static_cast<Number>(std::byteswap(number));
  }
  std::string_view take_string() {
    const std::string_view out = take_bytes(rest_.find('\0'));
    take_bytes(1);
    return out;
  }
  /// A length and that many bytes; nothing for null.
  std::optional<std::string_view> take_value() {
    const auto length = take<std::int32_t>();
    return length == -1 ? std::nullopt : std::optional(take_bytes(static_cast<std::uint32_t>(length)));
  }

  [[nodiscard]] bool has_failed() const { return has_failed_; }
  [[nodiscard]] bool is_complete() const { return !has_failed_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool has_failed_ = false;
};

struct message {
  /// 0 for those that begin a connection.
  char type = 0;
  std::string_view body;
  /// With the header.
  std::size_t size_bytes = 0;
};

/// The first message, or nothing if it isn't whole yet. `has_type` is false until the StartupMessage has come.
[[nodiscard]] outcome<std::optional<message>> find_message(std::string_view input, bool has_type,
                                                           std::size_t size_bytes_max);

}  // namespace moldau::serve::postgres
