#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "moldau/connect/config.hpp"

namespace moldau::connect {

/// As the REST API spells them, in the order of `config_type`.
inline constexpr auto config_type_names = std::to_array<std::string_view>(
    {"BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD"});

/// The defined types of a connector's settings, from which the worker and the console tell its secrets.
class setting_types {
 public:
  /// A name that ends in `*` defines all names with that prefix.
  void define(std::string name, config_type type) { types_.insert_or_assign(std::move(name), type); }

  /// The setting's own definition counts first, then the one with the longest prefix.
  [[nodiscard]] std::optional<config_type> find(std::string_view name) const;

  /// Whether the whole value must be hidden. An empty value and a reference reveal nothing.
  [[nodiscard]] bool hides(std::string_view name, std::string_view value) const;

 private:
  std::map<std::string, config_type, std::less<>> types_;
};

/// A password is secret, and a number, a flag or a class isn't. The name decides only for text and for a setting
/// without a definition: client overrides and misspelt names have none, and some plug-ins define their passwords as
/// text.
[[nodiscard]] bool is_secret_setting(std::string_view name, std::optional<config_type> type);

}  // namespace moldau::connect
