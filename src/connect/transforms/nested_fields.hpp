#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "moldau/connect/connector.hpp"

/// A path such as `customer.ssn` leads through structures and maps, and through all items of a list.
namespace moldau::connect {

/// From the worst match to the best.
enum class path_match : std::uint8_t {
  none,
  /// The path leads into JSON text, which no transform changes.
  inside_text,
  other_case,
  exact,
};

/// `type` may be none. With a schema, a field also counts if its parent is null.
[[nodiscard]] path_match match_path(const schema& type, const value& one, std::string_view path);

/// Replaces each value at the path that isn't null. Errors: those of `replace`.
[[nodiscard]] result<value> replace_at_path(const value& one, std::string_view path,
                                            const std::function<result<value>(const value&)>& replace);

[[nodiscard]] schema remove_at_path(const schema& type, std::string_view path);
/// `remaining` is the schema without that field, or none.
[[nodiscard]] value remove_at_path(const schema& remaining, const value& one, std::string_view path);

}  // namespace moldau::connect
