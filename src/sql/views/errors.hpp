#pragma once

#include <fmt/format.h>

#include <exception>
#include <type_traits>
#include <utility>

#include "moldau/core/result.hpp"

/// The planner and the operators throw `error` internally. No exception leaves the library's public functions.
namespace moldau::views {

template <typename T>
T value_or_throw(result<T> from) {
  if (!from) throw std::move(from).error();
  if constexpr (!std::is_void_v<T>) return *std::move(from);
}

/// Other exceptions come from unexpected JSON or damaged rows. They get `code`, and `subject` begins their message.
template <typename Body>
[[nodiscard]] auto catch_errors(errc code, std::string_view subject, const Body& body) -> result<decltype(body())> {
  try {
    if constexpr (std::is_void_v<decltype(body())>) {
      body();
      return {};
    } else {
      return body();
    }
  } catch (const error& why) {
    return std::unexpected(why);
  } catch (const std::exception& why) {
    return fail(code, fmt::format("{}: {}", subject, why.what()));
  }
}

}  // namespace moldau::views
