#pragma once

#include <string>
#include <vector>

#include "moldau/client/options.hpp"
#include "moldau/core/result.hpp"

/// A profile is a file of client properties: ~/.config/moldau/profiles/NAME.properties.
namespace moldau::cli::profiles {

inline constexpr const char* brokers_key = "bootstrap.servers";
inline constexpr const char* registry_key = "schema.registry.url";
inline constexpr const char* connect_key = "moldau.connect.url";
inline constexpr const char* connect_user_key = "moldau.connect.user";
/// With `true`, the registry and Connect get the brokers' password and TLS settings, unless they have their own.
inline constexpr const char* shares_login_key = "moldau.share.login";

[[nodiscard]] result<std::vector<std::string>> names();
/// Errors: `invalid_argument`, which lists the existing profiles.
[[nodiscard]] result<std::string> path_of(const std::string& name);
/// The name in MOLDAU_PROFILE, or else the one of `profile use`. Empty if there is none.
[[nodiscard]] result<std::string> current();
/// An empty name leaves no profile current.
[[nodiscard]] result<void> make_current(const std::string& name);

/// All properties of a file, those for the registry too.
[[nodiscard]] result<client::properties> read_all(const std::string& path);
[[nodiscard]] result<void> save(const std::string& name, const client::properties& content);
[[nodiscard]] result<void> remove(const std::string& name);

/// Empty if the property is missing.
[[nodiscard]] std::string value_in(const client::properties& from, const std::string& key);

}  // namespace moldau::cli::profiles
