#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "core/http/login.hpp"
#include "core/rt/world.hpp"
#include "core/security/basic_auth.hpp"
#include "moldau/core/result.hpp"

/// The server's side of basic authentication, shared by all HTTP ports.
namespace moldau::security {

/// Refuses a password hash that can't be verified: it would otherwise serve as the password itself.
/// Errors: `invalid_config`.
[[nodiscard]] result<void> check_password_hashes(const basic_users& users);

/// The login check for one server on `world`'s core; empty if there are no users. It refuses with 401, or with 429 as
/// `login_throttle` says. Requests for which `is_exempt` returns true need no login.
[[nodiscard]] http::login_check basic_login(rt::world& world, const basic_users& users,
                                            std::function<bool(const http::request&)> is_exempt = {});

/// A user's password in a store that may change at any time.
struct stored_password {
  /// Differs whenever the password does, and for an unknown user.
  std::string version = {};
  /// Runs on a worker. For an unknown user it should take as long, and return false.
  std::function<bool(const std::string& password)> matches = {};
  bool is_known = false;
};
using password_store = std::function<stored_password(std::string_view user)>;

/// As `basic_login`, but names that aren't among `users` are looked up in `store`, for each request.
[[nodiscard]] http::login_check basic_login_with(rt::world& world, const basic_users& users, password_store store);

}  // namespace moldau::security
