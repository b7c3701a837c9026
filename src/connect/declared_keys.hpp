#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "core/values/common_settings.hpp"

/// The names that a connector's configuration may have. The worker and `moldau apply` warn of all others.
namespace moldau::connect {

/// Each of these keys chooses plug-ins, whose own settings begin with that key and a dot.
inline constexpr auto converter_role_keys =
    std::to_array<std::string_view>({"key.converter", "value.converter", "header.converter"});
inline constexpr auto chain_list_keys = std::to_array<std::string_view>({"transforms", "predicates"});

/// Whether the name is a setting of a converter, a transform or a predicate.
[[nodiscard]] inline bool is_nested_plugin_key(std::string_view name) {
  const auto is_prefix = [&](std::string_view key) {
    return name.starts_with(key) && name.substr(key.size()).starts_with('.');
  };
  return std::ranges::any_of(converter_role_keys, is_prefix) || std::ranges::any_of(chain_list_keys, is_prefix);
}

/// A declared name that ends with "*" stands for all that begin like it. Client overrides and moldau's own
/// settings need no declaration.
[[nodiscard]] inline bool is_declared_key(const std::set<std::string, std::less<>>& declared, std::string_view name) {
  constexpr auto overrides =
      std::to_array<std::string_view>({"producer.override.*", "consumer.override.*", "admin.override.*"});
  const auto matches = [&](std::string_view one) {
    return one.ends_with('*') ? name.starts_with(one.substr(0, one.size() - 1)) : name == one;
  };
  return std::ranges::any_of(overrides, matches) || std::ranges::any_of(values::common::all, matches) ||
         std::ranges::any_of(declared, matches);
}

}  // namespace moldau::connect
