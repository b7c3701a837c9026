#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "admin/manifest/resources.hpp"
#include "admin/manifest/yaml.hpp"

namespace moldau::manifest {

/// Reads typed fields of one file. After a mistake, a call notes it and returns a default, so one run finds them all.
struct field_reader {
  std::string path;
  std::vector<std::string>& mistakes;
  std::vector<std::string>& warnings;

  void refuse(const yaml_node& at, std::string_view cause) const;
  void warn(const yaml_node& at, std::string_view cause) const;

  /// Refuses anything but a map with these keys, or null.
  void check_fields(const yaml_node& map, std::initializer_list<std::string_view> known) const;
  [[nodiscard]] const yaml_node& required(const yaml_node& map, std::string_view name) const;

  // For a null node, these return an empty value, -1, false and 0.
  [[nodiscard]] std::span<const yaml_node> list(const yaml_node& node) const;
  [[nodiscard]] std::string text(const yaml_node& node) const;
  [[nodiscard]] std::int32_t count(const yaml_node& node, std::int32_t most) const;
  [[nodiscard]] bool flag(const yaml_node& node) const;
  /// The index of the node's text in `names`, in any case.
  [[nodiscard]] std::size_t choice(const yaml_node& node, std::span<const std::string_view> names) const;
  /// Reads `spec.config`, and adds the lines to `at`. Lists are joined with commas.
  [[nodiscard]] copy::setting_values settings(const yaml_node& config, location& at) const;
};

}  // namespace moldau::manifest
