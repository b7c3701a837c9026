#pragma once

#include "core/http/login.hpp"
#include "core/http/message.hpp"

namespace moldau::http {

/// Sees a server's logins and responses, on the server's core.
class observer {
 public:
  virtual ~observer() = default;

  /// For each refused login or TLS handshake, and for the first request of a user on a connection, without a refusal.
  virtual void on_login(const request& head, const login_refusal* refusal) = 0;
  /// For the responses of handlers and of `check_access`.
  virtual void on_response(const request& request, const response& response) = 0;
};

}  // namespace moldau::http
