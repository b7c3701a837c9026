#pragma once

#include <cstdint>
#include <map>

#include "core/http/secure_layer.hpp"
#include "sql/serve/access.hpp"
#include "sql/serve/channel.hpp"
#include "sql/serve/postgres/session.hpp"
#include "sql/serve/postgres/startup.hpp"

namespace moldau::serve::postgres {

/// Serves connections from their first byte: TLS, the login, and then a session. Belongs to the service's core.
class server {
 public:
  /// `tls` may be empty.
  server(service_parts& parts, login_desk& logins, http::secure_layer tls)
      : parts_(parts), logins_(logins), tls_(std::move(tls)) {}

  rt::task<void> serve(channel& client);

 private:
  /// Nothing if the connection ends without a session.
  rt::task<outcome<std::optional<startup_request>>> negotiate(channel& client);
  rt::task<outcome<std::shared_ptr<user_access>>> log_in(channel& client, const std::string& user);
  rt::task<void> run_session(channel& client, startup_request startup, user_access& user);

  service_parts& parts_;
  login_desk& logins_;
  const http::secure_layer tls_;
  /// By the random key with which a client cancels.
  std::map<std::uint64_t, session*> sessions_;
};

}  // namespace moldau::serve::postgres
