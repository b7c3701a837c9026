#pragma once

#include <cstdint>
#include <string>

#include "core/security/sasl/jaas.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::kerberos {

/// A Kerberos identity, and where its keys or tickets are. With both sources, the ticket cache is tried first.
struct settings {
  /// May be empty with only a ticket cache, which then names it.
  std::string principal = {};
  bool uses_keytab = false;
  /// Empty: the library's default.
  std::string keytab = {};
  bool uses_ticket_cache = false;
  /// Empty: the library's default.
  std::string ticket_cache = {};

  /// The first part of the brokers' principals: "kafka" for kafka/host@REALM.
  std::string service_name = "kafka";
  double renew_window_factor = 0.8;
  double renew_jitter = 0.05;
  std::int64_t relogin_interval_min_ms = 60'000;
};

/// Reads the options of a `Krb5LoginModule`, except for `serviceName`. Errors: `invalid_config`.
[[nodiscard]] result<settings> read_login_options(const sasl::jaas_entry& entry);

}  // namespace moldau::security::kerberos
