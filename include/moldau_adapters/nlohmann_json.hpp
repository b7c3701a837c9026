#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "moldau/core/serde.hpp"

namespace moldau::detail {

/// Whether a cast has changed `given` into `held`. Other differences are the work of the type's own conversions.
inline bool is_narrowed(const nlohmann::json& given, const nlohmann::json& held) {
  const std::equal_to<long double> equal;
  const auto before = given.get<long double>();
  const auto after = held.get<long double>();
  if (equal(before, after)) return false;
  if (held.is_number_float()) {
    // Every binary type rounds a decimal fraction.
    if (given.is_number_float()) return std::isinf(after);
    return equal(after, given.get<float>()) || equal(after, given.get<double>());
  }
  const long double whole = std::trunc(before);
  if (equal(whole, after)) return true;
  // The cast of a floating-point number that is out of range has no defined result.
  if (given.is_number_float() && (std::abs(whole) > INT32_MAX || (whole < 0 && held.is_number_unsigned()))) return true;
  const auto bits =
      given.is_number_unsigned() ? given.get<std::uint64_t>() : static_cast<std::uint64_t>(given.get<std::int64_t>());
  const auto is_cast_to = [&](auto... types) { return (equal(after, static_cast<decltype(types)>(bits)) || ...); };
  return held.is_number_unsigned() ? is_cast_to(std::uint8_t{}, std::uint16_t{}, std::uint32_t{}, std::uint64_t{})
                                   : is_cast_to(std::int8_t{}, std::int16_t{}, std::int32_t{}, std::int64_t{});
}

/// The path of the first such number.
inline std::optional<std::string> find_narrowed(const nlohmann::json& given, const nlohmann::json& held) {
  if (given.is_number() && held.is_number() && is_narrowed(given, held)) return "";
  if (given.is_object() && held.is_object()) {
    for (auto member = held.begin(); member != held.end(); ++member) {
      const auto source = given.find(member.key());
      if (source == given.end()) continue;
      if (const auto path = find_narrowed(*source, *member)) return "/" + member.key() + *path;
    }
  } else if (given.is_array() && held.is_array()) {
    for (std::size_t i = 0; i < std::min(given.size(), held.size()); ++i) {
      const auto path = find_narrowed(given[i], held[i]);
      // A set reorders its items, so look for the unchanged item at every index.
      const auto is_item = [&](const nlohmann::json& each) {
        return each == given[i] && !find_narrowed(given[i], each);
      };
      if (path && std::none_of(held.begin(), held.end(), is_item)) return "/" + std::to_string(i) + *path;
    }
  }
  return std::nullopt;
}

/// The path of the first NaN or infinity.
inline std::optional<std::string> find_non_finite(const nlohmann::json& value) {
  if (value.is_number_float() && !std::isfinite(value.get<double>())) return "";
  if (!value.is_structured()) return std::nullopt;
  for (const auto& item : value.items()) {
    if (const auto path = find_non_finite(item.value())) return "/" + item.key() + *path;
  }
  return std::nullopt;
}

/// Never destroyed, since a global application may still run at exit.
template <typename Enum>
using json_enum_names = std::vector<std::pair<Enum, nlohmann::json>>;

[[noreturn]] inline void refuse_enumerator(const std::string& type, const nlohmann::json& value) {
  // The library's number for a value that its C++ type can't hold.
  constexpr int wrong_type = 302;
  throw nlohmann::json::type_error::create(wrong_type, "the enum " + type + " has no value " + value.dump(), nullptr);
}

template <typename Enum>
nlohmann::json enum_to_json(const char* type, const json_enum_names<Enum>& names, Enum value) {
  for (const auto& [each, name] : names) {
    if (each == value) return name;
  }
  refuse_enumerator(type, std::to_underlying(value));
}

template <typename Enum>
Enum enum_from_json(const char* type, const json_enum_names<Enum>& names, const nlohmann::json& given) {
  for (const auto& [each, name] : names) {
    if (name == given) return each;
  }
  refuse_enumerator(type, given);
}

}  // namespace moldau::detail

/// As NLOHMANN_JSON_SERIALIZE_ENUM, but a value that isn't listed is an error instead of the first one. Write it in the
/// enum's namespace:
///
///     MOLDAU_JSON_ENUM(status, {{status::placed, "placed"}, {status::paid, "paid"}})
#define MOLDAU_JSON_ENUM(Enum, ...)                                                                 \
  [[maybe_unused]] inline void to_json(::nlohmann::json& moldau_json, const Enum& moldau_value) {   \
    static const auto& moldau_names = *new ::moldau::detail::json_enum_names<Enum> __VA_ARGS__;     \
    moldau_json = ::moldau::detail::enum_to_json(#Enum, moldau_names, moldau_value);                \
  }                                                                                                 \
  [[maybe_unused]] inline void from_json(const ::nlohmann::json& moldau_json, Enum& moldau_value) { \
    static const auto& moldau_names = *new ::moldau::detail::json_enum_names<Enum> __VA_ARGS__;     \
    moldau_value = ::moldau::detail::enum_from_json(#Enum, moldau_names, moldau_json);              \
  }

namespace moldau::adapters {

/// JSON text of any type that nlohmann-json (3.11 or later) converts: with `to_json` and `from_json` of its own, or
/// NLOHMANN_DEFINE_TYPE_INTRUSIVE.
///
///     struct order { std::string customer; int amount; NLOHMANN_DEFINE_TYPE_INTRUSIVE(order, customer, amount) };
///     typed_producer<std::string, order, serde<std::string>, json_serde<order>> orders(producer, "orders");
///
/// `nlohmann::json` itself has it as its `serde`. What the library throws becomes an error: `errc::invalid_argument`
/// for a value that can't be written (text that isn't UTF-8), `errc::malformed` for bytes that can't be read.
///
/// A number that its member can't hold, such as 12.99 for an `int`, is `errc::malformed` too. The serde finds it by
/// converting the value back, so a type without `to_json` isn't checked.
///
/// The library writes NaN and infinity as null. That is `errc::invalid_argument` if `T` would fail to read the null.
template <typename T>
struct json_serde {
  using value_type = T;

  result<void> write(const T& value, std::vector<std::byte>& out) const {
    try {
      const nlohmann::json held(value);
      const std::string text = held.dump();
      const bytes_view bytes = as_bytes(text);
      if constexpr (requires { held.template get<T>(); }) {
        const auto path = text.contains("null") ? detail::find_non_finite(held) : std::nullopt;
        if (path && !read(bytes)) {
          return fail(errc::invalid_argument, "the number" + (path->empty() ? "" : " at " + *path) +
                                                  " is NaN or infinite, which JSON can't hold");
        }
      }
      out.insert(out.end(), bytes.begin(), bytes.end());
      return {};
    } catch (const nlohmann::json::exception& failed) {
      return fail(errc::invalid_argument, std::string("it can't be written as JSON: ") + failed.what());
    }
  }
  result<T> read(bytes_view from) const {
    if (as_text(from).starts_with('\0')) {
      return fail(errc::malformed,
                  "it isn't JSON: it begins with a zero byte, so it may be Avro, Protobuf or a binary number");
    }
    try {
      const nlohmann::json given = nlohmann::json::parse(as_text(from));
      T value = given.template get<T>();
      if constexpr (!std::is_same_v<T, nlohmann::json> && std::is_constructible_v<nlohmann::json, const T&>) {
        if (const auto path = detail::find_narrowed(given, nlohmann::json(value))) {
          return fail(errc::malformed,
                      "the number" + (path->empty() ? "" : " at " + *path) + " doesn't fit its C++ type");
        }
      }
      return result<T>(std::in_place, std::move(value));
    } catch (const nlohmann::json::exception& failed) {
      return fail(errc::malformed, std::string("it isn't the JSON that is expected: ") + failed.what());
    }
  }
};

}  // namespace moldau::adapters

namespace moldau {

/// Makes JSON text the default serde of `nlohmann::json`.
template <>
struct serde<nlohmann::json> : adapters::json_serde<nlohmann::json> {};

}  // namespace moldau
