#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sql/serve/postgres/settings.hpp"

namespace moldau::serve::postgres {

/// The first message of a connection.
struct startup_request {
  enum class purpose : std::uint8_t { session, tls, kerberos, cancel };

  purpose kind = purpose::session;
  std::string user = {};

  settings variables = {};
  /// Whether the client must be told that the protocol is 3.0, and which of its extensions are unknown.
  bool needs_negotiation = false;
  std::vector<std::string> unknown_extensions = {};
  /// To cancel: the key of the session.
  std::uint64_t key = 0;
};

[[nodiscard]] outcome<startup_request> parse_startup(std::string_view body);

}  // namespace moldau::serve::postgres
