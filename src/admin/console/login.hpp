#pragma once

#include <memory>
#include <optional>
#include <string>

#include "admin/console/sessions.hpp"
#include "core/http/server.hpp"
#include "core/rt/event.hpp"
#include "core/security/login_throttle.hpp"

namespace moldau::console {

/// The routes that log a browser in to the cluster and out, and its session cookie. Belongs to its world's core.
class login_routes {
 public:
  /// `chosen` and `users` must outlive it.
  login_routes(rt::world& home, const options& chosen, sessions& users);

  void add_to(http::server& to);
  /// The server's login check: without a session, only the pages and these routes are served.
  [[nodiscard]] rt::task<std::optional<http::login_refusal>> check(http::request& head) const;

 private:
  rt::task<http::response> log_in_with_password(const http::request& request);
  rt::task<http::response> log_out(const http::request& request);
  rt::task<http::response> begin_oidc(const http::request& request);
  rt::task<http::response> finish_oidc(const http::request& request);
  rt::task<result<std::string>> redeem_oidc_response(const http::request& request);

  [[nodiscard]] bool is_https(const http::request& request) const;
  [[nodiscard]] std::string redirect_url(const http::request& request) const;
  [[nodiscard]] http::name_value cookie_header(const http::request& request, std::string_view kind,
                                               std::string_view value, std::string_view attributes) const;
  /// The path of this cluster's API, as the browser sees it during a sign-on.
  [[nodiscard]] std::string api_path(const http::request& request) const;
  /// Runs a handler that waits for the identity provider, unless too many do.
  rt::task<http::response> limit_sign_ons(rt::task<http::response> (login_routes::*handler)(const http::request&),
                                          const http::request& request);
  void log_login(const http::request& request, const std::string& user, const result<std::string>& outcome) const;

  rt::world& home_;
  const options& options_;
  sessions& sessions_;
  security::login_throttle throttle_;
  bool is_checking_password_ = false;
  rt::event password_checked_;
  std::size_t waiting_sign_ons_ = 0;
};

/// The secret id in a request's session cookie; empty if it has none.
[[nodiscard]] std::string session_id_of(const http::request& request);

}  // namespace moldau::console
