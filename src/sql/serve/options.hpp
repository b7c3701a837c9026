#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/transport.hpp"
#include "core/security/tls/settings.hpp"
#include "sql/query/read_options.hpp"

namespace moldau::serve {

struct options {
  /// A protocol without an address is off.
  std::optional<rt::endpoint> http = {};
  std::optional<rt::endpoint> postgres = {};
  std::optional<security::tls::settings> tls = {};
  /// Tried in this order with a user's password. Empty: no login.
  std::vector<client::sasl_mechanism> login_mechanisms = {};
  /// Host names that the service is reached by, beside "localhost" and IP addresses.
  std::vector<std::string> host_names = {};
  /// Origins such as "https://app.example", whose pages may call the service.
  std::vector<std::string> origins = {};

  /// The service's own clients, which fill the copies. Without logins, they also read for queries.
  sql::read_options reading = {};
  std::int64_t memory_bytes = 0;
  /// For the rows beyond `memory_bytes`.
  std::string data_folder = {};
  /// For each query, and for all unsent results together.
  std::int64_t query_memory_bytes = 0;
  /// Also for loading a copy, and for waiting for earlier writes.
  std::int64_t query_timeout_ms = 60'000;
  int query_threads = 1;
  /// Called on any thread.
  std::function<void(const std::string&)> log = [](const std::string&) {};
};

}  // namespace moldau::serve
