#pragma once

#include <concepts>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/record.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/serde.hpp"

namespace moldau {

/// The place of a key or value. A serde that needs it, as those of a schema registry do, adds the overloads
/// `write(value, out, context)` and `read(bytes, context)`, which both return a `result`. The views are valid during
/// the call.
struct serde_context {
  std::string_view topic = {};
  bool is_key = false;
  /// The headers of the record that is being read.
  std::span<const header_view> headers = {};
  /// Streams is writing to a store or a repartition topic.
  bool is_internal = false;
  /// Streams is writing with the serde of one of its sources.
  bool is_source_serde = false;
  /// The input topics of the Streams application that is writing.
  std::span<const std::string> input_topics = {};
};

/// `S` is a serde of `T` that has both overloads with a `serde_context`.
template <typename S, typename T>
concept serde_with_context =
    serde_for<S, T> && requires(const S& s, const T& value, std::vector<std::byte>& out, const serde_context& context) {
      { s.write(value, out, context) } -> std::same_as<result<void>>;
      { s.read(bytes_view(), context) } -> std::same_as<result<T>>;
    };

namespace detail {

/// A view of a serde that passes it the context, if it takes one.
template <typename T, typename S>
struct serde_in_context {
  const S& inner;
  serde_context context;

  auto write(const T& value, std::vector<std::byte>& out) const {
    if constexpr (serde_with_context<S, T>) {
      return inner.write(value, out, context);
    } else {
      return inner.write(value, out);
    }
  }
  result<T> read(bytes_view from) const {
    if constexpr (serde_with_context<S, T>) {
      return inner.read(from, context);
    } else {
      return inner.read(from);
    }
  }
};

template <typename T, typename S>
[[nodiscard]] serde_in_context<T, S> in_context(const S& inner, const serde_context& context) {
  return {inner, context};
}

}  // namespace detail

/// Turns a serde of `T` into one of `std::optional<T>`, whose empty value is a null, or tombstone: `nullable(orders)`.
template <typename S>
class nullable {
  using inner_type = typename decltype(std::declval<const S&>().read(bytes_view()))::value_type;

 public:
  using value_type = std::optional<inner_type>;

  nullable() = default;
  explicit nullable(S inner) : inner_(std::move(inner)) {}

  auto write(const value_type& value, std::vector<std::byte>& out) const { return inner_.write(*value, out); }
  auto write(const value_type& value, std::vector<std::byte>& out, const serde_context& context) const
    requires serde_with_context<S, inner_type>
  {
    return inner_.write(*value, out, context);
  }
  result<value_type> read(bytes_view from) const { return wrap(inner_.read(from)); }
  result<value_type> read(bytes_view from, const serde_context& context) const
    requires serde_with_context<S, inner_type>
  {
    return wrap(inner_.read(from, context));
  }

 private:
  static result<value_type> wrap(result<inner_type> got) {
    if (!got) return std::unexpected(std::move(got).error());
    return value_type(std::in_place, std::move(*got));
  }

  S inner_;
};

}  // namespace moldau
