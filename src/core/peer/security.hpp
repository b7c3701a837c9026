#pragma once

#include <memory>

#include "moldau/core/errc.hpp"

namespace moldau::security::tls {
class context;
}
namespace moldau::security::sasl {
class login;
}

namespace moldau::peer {

/// How a connection is encrypted and authenticated. The four combinations are Kafka's four security protocols.
struct security_options {
  /// A client's context. The host name that is dialled is checked against the certificate.
  std::shared_ptr<const security::tls::context> tls = {};
  /// Must belong to the connection's core.
  std::shared_ptr<security::sasl::login> login = {};
  /// Without a login: ask whether the listener needs one, and fail if it does. It costs a request, so set it only after
  /// the broker has closed connections without responding.
  bool detect_sasl = false;
};

/// Whether `connection::open` failed because of certificates, credentials or a wrong security protocol. A retry fails
/// too until one side changes.
[[nodiscard]] constexpr bool is_refusal(errc code) {
  return code == errc::invalid_config || code == errc::sasl_authentication_failed ||
         code == errc::unsupported_sasl_mechanism || code == errc::illegal_sasl_state;
}

}  // namespace moldau::peer
