#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "core/http/observer.hpp"
#include "core/security/audit/log.hpp"

namespace moldau::security::audit {

/// The audit events of one HTTP port. A request's query, headers and body are left out, because they may hold secrets.
/// Cheap to copy. Without a log it does nothing.
struct http_events {
  /// Null, or outlives the port.
  log* to = nullptr;
  const rt::world* home = nullptr;
  /// A literal.
  std::string_view listener = {};

  /// For `http::server`: logs logins, and responses with 403. Any other request for which `is_change` returns true is
  /// logged as a change. Null without a log.
  [[nodiscard]] std::shared_ptr<http::observer> observer(
      std::function<bool(const http::request&)> is_change = {}) const;

  /// `user` is empty if it is unknown, and `failure` if the login has succeeded.
  void login(const http::request& request, std::string_view user, std::string_view failure) const;
  /// The outcome follows from `status`. A 403 is left to the observer.
  void change(const http::request& request, int status, const std::function<void(json_line&)>& describe = {}) const;
};

}  // namespace moldau::security::audit
