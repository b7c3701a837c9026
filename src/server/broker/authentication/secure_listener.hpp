#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/security/tls/context.hpp"
#include "server/broker/authentication/listener_settings.hpp"
#include "server/broker/authentication/principal_mapper.hpp"

namespace moldau::broker {

/// All that a listener with TLS or SASL needs to admit a connection. Immutable: a reload makes a new one.
struct secure_listener {
  /// Null without TLS.
  std::shared_ptr<const security::tls::context> tls;
  principal_mapper principals;

  /// Empty without SASL.
  std::vector<mechanism_settings> mechanisms;
  /// For OAUTHBEARER. Only core 0 may call it.
  std::shared_ptr<security::oauth::validator> tokens;
  /// On a controller's listener, the SCRAM user with which this node itself logs in. Controllers must authenticate one
  /// another before they can read the metadata log, which holds the other users.
  std::string node_user;
  std::map<security::sasl::mechanism, security::sasl::scram_credential> node_credentials;

  /// If not empty, every new connection is refused for this reason.
  std::string refusal;

  std::size_t request_max_bytes = 0;
  std::int64_t timeout_ms = 0;
  std::int64_t failure_delay_ms = 0;
};

}  // namespace moldau::broker
