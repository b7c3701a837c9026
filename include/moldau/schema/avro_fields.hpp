#pragma once

#include <array>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/serde.hpp"

namespace moldau::schema {

/// Names the members of a struct for `avro_serde`. `MOLDAU_AVRO_RECORD` specialises it. Do that yourself if fields and
/// members have different names:
///
///     template <>
///     struct moldau::schema::avro_fields<order> {
///       static constexpr std::tuple all{std::pair("id", &order::id), std::pair("note", &order::note)};
///     };
///
/// A member is a `bool`, `std::int32_t`, `std::int64_t`, `float`, `double`, `std::string` (also for an enum),
/// `std::vector<std::byte>`, another such struct, an enum with `avro_symbols`, `std::chrono::sys_days`, a
/// `std::chrono::sys_time` or `local_time` of milliseconds, microseconds or nanoseconds, or a `connect::value` (for
/// decimals and unions); or a `std::optional`, `std::vector` or `std::map<std::string, T>` of these.
template <typename T>
struct avro_fields;

/// Names the values of an enum: `all` is an array of pairs of symbol and value. `MOLDAU_AVRO_ENUM` specialises it.
template <typename T>
struct avro_symbols;

namespace detail {

/// Within a specialisation, a name such as `error` or `format` would mean moldau's type instead of the program's.
template <typename Description>
struct described_type;
template <template <typename> class Description, typename T>
struct described_type<Description<T>> {
  using is = T;
};

template <typename T>
concept avro_enum = requires { avro_symbols<T>::all; };
template <typename T>
concept avro_time = std::same_as<T, std::chrono::sys_time<typename T::duration>> ||
                    std::same_as<T, std::chrono::local_time<typename T::duration>>;
template <typename T>
concept avro_record = requires { avro_fields<T>::all; };
template <typename T>
concept avro_map = std::same_as<T, std::map<std::string, typename T::mapped_type>>;
template <typename T>
concept avro_array = std::same_as<T, std::vector<typename T::value_type>>;

/// A tuple of pairs. `std::tuple all{std::pair(…)}` is none, because it takes its only pair apart.
template <typename T>
constexpr auto avro_members() {
  constexpr const auto& all = avro_fields<T>::all;
  if constexpr (std::tuple_size_v<std::remove_cvref_t<decltype(all)>> == 2) {
    if constexpr (std::is_member_pointer_v<std::remove_cvref_t<decltype(std::get<1>(all))>>) {
      return std::make_tuple(std::pair(std::get<0>(all), std::get<1>(all)));
    } else {
      return all;
    }
  } else {
    return all;
  }
}

/// The logical type.
template <avro_time T>
std::string avro_time_name() {
  using unit = typename T::duration;
  const std::string prefix = std::same_as<T, std::chrono::sys_time<unit>> ? "timestamp-" : "local-timestamp-";
  if constexpr (std::same_as<unit, std::chrono::days>) {
    return "date";
  } else if constexpr (std::same_as<unit, std::chrono::milliseconds>) {
    return prefix + "millis";
  } else if constexpr (std::same_as<unit, std::chrono::microseconds>) {
    return prefix + "micros";
  } else {
    static_assert(std::same_as<unit, std::chrono::nanoseconds>,
                  "Avro has times in days, milliseconds, microseconds and nanoseconds");
    return prefix + "nanos";
  }
}

template <typename T>
connect::value to_avro_value(const T& from) {
  using connect::value;
  if constexpr (avro_record<T>) {
    return std::apply(
        [&](const auto&... field) {
          return value::map({value::entry(field.first, to_avro_value(from.*field.second))...});
        },
        avro_members<T>());
  } else if constexpr (avro_enum<T>) {
    for (const auto& [symbol, each] : avro_symbols<T>::all) {
      if (each == from) return value(symbol);
    }
    // Neither an enum nor a string takes this, so the write fails.
    return value::array({});
  } else if constexpr (avro_time<T>) {
    return value(static_cast<std::int64_t>(from.time_since_epoch().count()));
  } else if constexpr (moldau::detail::is_optional<T>) {
    return from ? to_avro_value(*from) : value();
  } else if constexpr (std::same_as<T, std::vector<std::byte>>) {
    return value::bytes(from);
  } else if constexpr (avro_array<T>) {
    std::vector<value> items;
    for (const typename T::value_type& item : from) items.push_back(to_avro_value(item));
    return value::array(items);
  } else if constexpr (avro_map<T>) {
    std::vector<value::entry> entries;
    for (const auto& [key, item] : from) entries.emplace_back(key, to_avro_value(item));
    return value::map(entries);
  } else {
    return value(from);
  }
}

template <typename T>
result<void> from_avro_value(const connect::value& from, T& to);

template <typename T>
result<void> from_avro_field(const connect::value& record, std::string_view name, T& to) {
  const connect::value* const found = record.find(name);
  if (found == nullptr) return fail(errc::malformed, "the schema has no field '" + std::string(name) + "'");
  auto read = from_avro_value(*found, to);
  if (!read) read.error().message.insert(0, "field '" + std::string(name) + "': ");
  return read;
}

template <typename T>
result<void> from_avro_value(const connect::value& from, T& to) {
  using connect::value_kind;
  const auto expect = [&](value_kind kind, value_kind narrower) -> result<void> {
    if (from.kind() == kind || from.kind() == narrower) return {};
    return fail(errc::malformed, "the value doesn't have the C++ type that should hold it");
  };
  if constexpr (std::same_as<T, connect::value>) {
    to = from;
  } else if constexpr (avro_record<T>) {
    result<void> read = expect(value_kind::map, value_kind::map);
    std::apply(
        [&](const auto&... field) {
          ((read = read ? from_avro_field(from, field.first, to.*field.second) : read), ...);
        },
        avro_members<T>());
    return read;
  } else if constexpr (avro_enum<T>) {
    MOLDAU_TRY(expect(value_kind::string, value_kind::string));
    for (const auto& [symbol, each] : avro_symbols<T>::all) {
      if (from.text() != symbol) continue;
      to = each;
      return {};
    }
    return fail(errc::malformed, "the C++ enum has no symbol '" + std::string(from.text()) + "'");
  } else if constexpr (avro_time<T>) {
    typename T::rep count = 0;
    MOLDAU_TRY(from_avro_value(from, count));
    to = T(typename T::duration(count));
  } else if constexpr (moldau::detail::is_optional<T>) {
    to.reset();
    if (!from.is_null()) return from_avro_value(from, to.emplace());
  } else if constexpr (std::same_as<T, std::vector<std::byte>>) {
    MOLDAU_TRY(expect(value_kind::bytes, value_kind::bytes));
    to.assign(from.bytes().begin(), from.bytes().end());
  } else if constexpr (avro_array<T>) {
    MOLDAU_TRY(expect(value_kind::array, value_kind::array));
    to.clear();
    for (const connect::value& item : from.items()) {
      typename T::value_type one{};
      MOLDAU_TRY(from_avro_value(item, one));
      to.push_back(std::move(one));
    }
  } else if constexpr (avro_map<T>) {
    MOLDAU_TRY(expect(value_kind::map, value_kind::map));
    to.clear();
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      MOLDAU_TRY(from_avro_value(from.map_value(i), to[std::string(from.map_key(i).text())]));
    }
  } else if constexpr (std::same_as<T, std::string>) {
    MOLDAU_TRY(expect(value_kind::string, value_kind::string));
    to = from.text();
  } else if constexpr (std::floating_point<T>) {
    MOLDAU_TRY(expect(connect::value(T{}).kind(), value_kind::float32));
    to = static_cast<T>(from.number());
  } else if constexpr (std::same_as<T, bool>) {
    MOLDAU_TRY(expect(value_kind::boolean, value_kind::boolean));
    to = from.boolean();
  } else {
    MOLDAU_TRY(expect(value_kind::int64, value_kind::int32));
    if (!std::in_range<T>(from.integer())) return fail(errc::malformed, "the number is too large for its C++ type");
    to = static_cast<T>(from.integer());
  }
  return {};
}

}  // namespace detail
}  // namespace moldau::schema

/// Describes a struct by its Avro name and up to 256 members. Write it outside of any namespace:
///
///     MOLDAU_AVRO_RECORD(shop::order, "shop.Order", id, customer, note);
#define MOLDAU_AVRO_RECORD(type, avro_name, ...)                                                               \
  template <>                                                                                                  \
  struct moldau::schema::avro_fields<type> {                                                                   \
    using described = typename ::moldau::schema::detail::described_type<avro_fields>::is;                      \
    static constexpr const char* name = avro_name;                                                             \
    static constexpr auto all = std::make_tuple(MOLDAU_AVRO_SCAN(MOLDAU_AVRO_PAIRS(&described, __VA_ARGS__))); \
  }

/// The same for an enum: `MOLDAU_AVRO_ENUM(shop::status, "shop.Status", PLACED, PAID);`
#define MOLDAU_AVRO_ENUM(type, avro_name, ...)                                                    \
  template <>                                                                                     \
  struct moldau::schema::avro_symbols<type> {                                                     \
    using described = typename ::moldau::schema::detail::described_type<avro_symbols>::is;        \
    static constexpr const char* name = avro_name;                                                \
    static constexpr std::array all{MOLDAU_AVRO_SCAN(MOLDAU_AVRO_PAIRS(described, __VA_ARGS__))}; \
  }

/// A helper of `MOLDAU_AVRO_RECORD`: each scan by the preprocessor turns one more name into a pair.
#define MOLDAU_AVRO_PAIRS(scope, first, ...) \
  std::pair(#first, scope::first) __VA_OPT__(, MOLDAU_AVRO_AGAIN MOLDAU_AVRO_CALL(scope, __VA_ARGS__))
/// A helper of `MOLDAU_AVRO_PAIRS`.
#define MOLDAU_AVRO_AGAIN() MOLDAU_AVRO_PAIRS
/// A helper of `MOLDAU_AVRO_PAIRS`.
#define MOLDAU_AVRO_CALL ()
/// A helper of `MOLDAU_AVRO_RECORD`.
#define MOLDAU_AVRO_SCAN(...) \
  MOLDAU_AVRO_SCAN64(MOLDAU_AVRO_SCAN64(MOLDAU_AVRO_SCAN64(MOLDAU_AVRO_SCAN64(__VA_ARGS__))))
/// A helper of `MOLDAU_AVRO_RECORD`.
#define MOLDAU_AVRO_SCAN64(...) \
  MOLDAU_AVRO_SCAN16(MOLDAU_AVRO_SCAN16(MOLDAU_AVRO_SCAN16(MOLDAU_AVRO_SCAN16(__VA_ARGS__))))
/// A helper of `MOLDAU_AVRO_RECORD`.
#define MOLDAU_AVRO_SCAN16(...) MOLDAU_AVRO_SCAN4(MOLDAU_AVRO_SCAN4(MOLDAU_AVRO_SCAN4(MOLDAU_AVRO_SCAN4(__VA_ARGS__))))
/// A helper of `MOLDAU_AVRO_RECORD`.
#define MOLDAU_AVRO_SCAN4(...) MOLDAU_AVRO_SCAN1(MOLDAU_AVRO_SCAN1(MOLDAU_AVRO_SCAN1(MOLDAU_AVRO_SCAN1(__VA_ARGS__))))
/// A helper of `MOLDAU_AVRO_RECORD`.
#define MOLDAU_AVRO_SCAN1(...) __VA_ARGS__
