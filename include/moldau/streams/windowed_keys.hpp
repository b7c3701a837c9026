#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "moldau/core/serde.hpp"
#include "moldau/streams/values.hpp"

/// Keys of results in windows, as `moldau::consumer` and others read them from topics.
namespace moldau::streams {

/// A key in one window of time, `[start_ms, end_ms)`; both ends are inside a sliding one.
template <typename K>
struct windowed {
  K key;
  std::int64_t start_ms = 0;
  std::int64_t end_ms = 0;

  friend bool operator==(const windowed&, const windowed&) = default;
};

/// A key in one session: the times of its first and its last record.
template <typename K>
struct session {
  K key;
  std::int64_t start_ms = 0;
  std::int64_t end_ms = 0;

  friend bool operator==(const session&, const session&) = default;
};

namespace detail {

template <typename T>
inline constexpr bool is_windowed = false;
template <typename K>
inline constexpr bool is_windowed<windowed<K>> = true;
template <typename K>
inline constexpr bool is_windowed<session<K>> = true;

inline void append_time(std::vector<std::byte>& to, std::int64_t time_ms) {
  moldau::detail::number_serde<std::int64_t, std::uint64_t>{}.write(time_ms, to);
}
inline std::int64_t time_at(bytes_view from, std::size_t at) {
  return *moldau::detail::number_serde<std::int64_t, std::uint64_t>{}.read(from.subspan(at, sizeof(std::int64_t)));
}

template <typename K>
result<void> write_inner_key(const serde<K>& with, const K& key, std::vector<std::byte>& out) {
  if constexpr (std::is_void_v<decltype(with.write(key, out))>) {
    with.write(key, out);
    return {};
  } else {
    return with.write(key, out);
  }
}

}  // namespace detail

}  // namespace moldau::streams

/// The key, then the start. The end isn't there: it is `start_ms + size_ms`, or the highest time. Java:
/// `WindowedSerdes.timeWindowedSerdeFrom`.
template <typename K>
  requires moldau::streams::has_serde<K>
struct moldau::serde<moldau::streams::windowed<K>> {
  using value_type = streams::windowed<K>;
  std::int64_t size_ms = 0;
  serde<K> inner = {};

  result<void> write(const value_type& value, std::vector<std::byte>& out) const {
    MOLDAU_TRY(streams::detail::write_inner_key(inner, value.key, out));
    streams::detail::append_time(out, value.start_ms);
    return {};
  }
  result<value_type> read(bytes_view from) const {
    constexpr std::size_t times = sizeof(std::int64_t);
    if (from.size() < times) return fail(errc::malformed, "a windowed key ends with the 8 bytes of its start");
    const std::size_t size = from.size() - times;
    MOLDAU_TRY_ASSIGN(K key, inner.read(from.first(size)));
    const std::int64_t start_ms = streams::detail::time_at(from, size);
    constexpr std::int64_t highest = std::numeric_limits<std::int64_t>::max();
    const std::int64_t end_ms = start_ms > 0 && size_ms > highest - start_ms ? highest : start_ms + size_ms;
    return value_type{.key = std::move(key), .start_ms = start_ms, .end_ms = end_ms};
  }
};

/// The key, then the session's end and start. Java: `WindowedSerdes.sessionWindowedSerdeFrom`.
template <typename K>
  requires moldau::streams::has_serde<K>
struct moldau::serde<moldau::streams::session<K>> {
  using value_type = streams::session<K>;
  serde<K> inner = {};

  result<void> write(const value_type& value, std::vector<std::byte>& out) const {
    MOLDAU_TRY(streams::detail::write_inner_key(inner, value.key, out));
    streams::detail::append_time(out, value.end_ms);
    streams::detail::append_time(out, value.start_ms);
    return {};
  }
  result<value_type> read(bytes_view from) const {
    constexpr std::size_t times = 2 * sizeof(std::int64_t);
    if (from.size() < times)
      return fail(errc::malformed, "a session's key ends with the 16 bytes of its end and start");
    const std::size_t size = from.size() - times;
    MOLDAU_TRY_ASSIGN(K key, inner.read(from.first(size)));
    return value_type{.key = std::move(key),
                      .start_ms = streams::detail::time_at(from, size + sizeof(std::int64_t)),
                      .end_ms = streams::detail::time_at(from, size)};
  }
};

namespace moldau::streams::detail {

/// The same formats for a key whose type has no serde of its own. `Window` is `windowed` or `session`.
template <typename Key>
class named_window_serde;
template <template <typename> class Window, typename K>
class named_window_serde<Window<K>> final : public any_serde {
 public:
  named_window_serde(serde_ptr inner, serde<Window<bytes_view>> times) : inner_(std::move(inner)), times_(times) {}

  [[nodiscard]] const serde_ptr& inner() const { return inner_; }
  [[nodiscard]] std::unique_ptr<any_value> make_value() const override {
    return std::make_unique<read_value<Window<K>, named_window_serde>>(*this);
  }
  [[nodiscard]] const std::type_info* value_type() const override { return &typeid(Window<K>); }
  result<void> write(const void* value, std::vector<std::byte>& out) const override {
    const auto& window = value_at<Window<K>>(value);
    MOLDAU_TRY(inner_->write(&window.key, out));
    return times_.write({.key = {}, .start_ms = window.start_ms, .end_ms = window.end_ms}, out);
  }
  result<Window<K>> read(bytes_view from) const {
    MOLDAU_TRY_ASSIGN(const Window<bytes_view> window, times_.read(from));
    const std::unique_ptr<any_value> key = inner_->make_value();
    MOLDAU_TRY(key->read(window.key));
    return Window<K>{.key = value_at<K>(key->get()), .start_ms = window.start_ms, .end_ms = window.end_ms};
  }

 private:
  serde_ptr inner_;
  serde<Window<bytes_view>> times_;
};

/// The serde of the record's key within a windowed one; null if it isn't known.
template <typename Key>
[[nodiscard]] serde_ptr inner_key_serde([[maybe_unused]] const serde_ptr& outer) {
  if constexpr (has_serde<decltype(Key::key)>) {
    return make_serde<decltype(Key::key)>();
  } else {
    const auto* const named = dynamic_cast<const named_window_serde<Key>*>(outer.get());
    return named == nullptr ? nullptr : named->inner();
  }
}

}  // namespace moldau::streams::detail
