#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::manifest {

inline constexpr std::size_t file_bytes_max = std::size_t{16} << 20U;

/// A value with its aliases and merge keys expanded. A scalar keeps its text, so no number is rounded.
struct yaml_node {
  enum class form : std::uint8_t { null, scalar, list, map };

  form type = form::null;
  /// A tag such as `!vault` or `!!binary` says that the text isn't the value.
  bool has_unknown_tag = false;
  /// A scalar without quotes or a tag.
  bool is_plain = false;
  int line = 0;
  /// Set for the members of a map.
  std::string key = {};
  std::string text = {};
  std::vector<yaml_node> items = {};

  /// A member of a map, or a null node.
  [[nodiscard]] const yaml_node& operator[](std::string_view name) const;
  [[nodiscard]] bool is_null() const { return type == form::null; }
};

/// The documents of a file, without the empty ones. Size, depth and the expansion of aliases are limited.
/// Errors: `invalid_argument`, as "path:line: cause".
[[nodiscard]] result<std::vector<yaml_node>> parse_yaml(std::string text, std::string_view path);

}  // namespace moldau::manifest
