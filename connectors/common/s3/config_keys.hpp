#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/values/letter_case.hpp"
#include "moldau/connect/config.hpp"

/// Short forms for defining and reading settings.
namespace moldau::connectors::s3 {

using mistakes = std::vector<connect::config_mistake>;

inline connect::config_key text_key(const char* name, const char* default_value, const char* doc) {
  return {.name = name, .default_value = default_value, .doc = doc};
}
inline connect::config_key required_key(const char* name, const char* doc) {
  return {.name = name,
          .is_required = true,
          .importance = connect::importance::high,
          .doc = doc,
          .check = [name](std::string_view text) {
            return connect::detail::trim(text).empty() ? std::string(name) + " must not be empty" : std::string();
          }};
}
inline connect::config_key secret_key(const char* name, const char* doc) {
  return {.name = name, .type = connect::config_type::password, .doc = doc};
}
inline connect::config_key flag_key(const char* name, const char* default_value, const char* doc) {
  return {.name = name, .type = connect::config_type::boolean, .default_value = default_value, .doc = doc};
}
inline connect::config_key number_key(const char* name, const char* default_value, double least, double most,
                                      const char* doc) {
  return {.name = name,
          .type = connect::config_type::int64,
          .default_value = default_value,
          .doc = doc,
          .least = least,
          .most = most};
}
/// The first choice is the default.
inline connect::config_key choice_key(const char* name, std::vector<std::string> choices, const char* doc) {
  return {.name = name, .default_value = choices.front(), .doc = doc, .choices = choices, .ignores_case = true};
}
inline void add_group(connect::config_definition& to, const char* group, connect::config_definition keys) {
  for (connect::config_key& key : keys) {
    key.group = group;
    to.push_back(std::move(key));
  }
}

/// A bound for times and sizes that keeps sums and products within 64 bits.
inline constexpr double large_number = 1e15;

using values::lower_case;

inline std::string trimmed(const connect::settings& with, std::string_view key) {
  return std::string(connect::detail::trim(with.text(key)));
}
inline bool is_choice(const connect::settings& with, std::string_view key, std::string_view choice) {
  return connect::detail::equals_without_case(trimmed(with, key), choice);
}
/// A Java class's name without its package.
inline std::string class_of(const connect::settings& with, std::string_view key) {
  const std::string name = trimmed(with, key);
  return name.substr(name.rfind('.') + 1);
}
inline void refuse(mistakes& out, const std::string& key, const std::string& why) {
  out.push_back({key, key + " " + why});
}

/// A key of a Java connector that has no counterpart here.
struct foreign_key {
  const char* name;
  /// This value, and an empty one, ask for nothing.
  const char* neutral_value;
  const char* reason;
};
/// Returns those of `keys` that ask for something.
inline std::vector<foreign_key> keys_in_use(const connect::settings& with, std::span<const foreign_key> keys) {
  std::vector<foreign_key> out;
  for (const foreign_key& key : keys) {
    if (!trimmed(with, key.name).empty() && !is_choice(with, key.name, key.neutral_value)) out.push_back(key);
  }
  return out;
}
inline void refuse_in_use(const connect::settings& with, std::span<const foreign_key> keys, mistakes& out) {
  for (const foreign_key& key : keys_in_use(with, keys)) {
    refuse(out, key.name, std::string("isn't supported: ") + key.reason);
  }
}
inline std::vector<std::string> warnings_for(const connect::settings& with, std::span<const foreign_key> keys) {
  std::vector<std::string> out;
  for (const foreign_key& key : keys_in_use(with, keys)) {
    out.push_back(std::string(key.name) + " is ignored: " + key.reason);
  }
  return out;
}

}  // namespace moldau::connectors::s3
