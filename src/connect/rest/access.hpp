#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "connect/worker_config.hpp"
#include "core/http/server.hpp"
#include "core/rt/world.hpp"

namespace moldau::connect {

/// Applies `access.control.allow.origin`, `access.control.allow.methods` and `response.http.headers.config` to REST.
///
/// A browser sends some cross-origin requests without a preflight, so any web page could create a connector on a worker
/// that its visitor can reach. Requests that change something are therefore refused if their `Origin` is foreign.
class rest_access {
 public:
  /// Errors: `errc::invalid_argument` for a malformed `response.http.headers.config`.
  [[nodiscard]] static result<rest_access> make(rt::world& home, const worker_config& config);

  /// Adds a guarded route. This object must outlive the server, and stay in its place.
  void route(http::server& to, http::method verb, std::string_view path, http::handler handler) const;
  /// For a listener that only its loopback address guards. A web page can point its own name at that address, and then
  /// counts as the same origin. So this refuses each `Host` that isn't known to mean this worker.
  [[nodiscard]] std::optional<http::response> check_host(const http::request& head, std::string_view machine) const;
  /// Adds the configured headers.
  void add_headers(http::response& to) const;

 private:
  struct header_rule {
    bool replaces = false;
    /// The value is a time in milliseconds from now.
    bool is_date = false;
    std::string name;
    std::string value;
  };

  explicit rest_access(rt::world& home) : home_(&home) {}
  [[nodiscard]] static result<header_rule> parse_rule(std::string_view text);
  [[nodiscard]] bool allows(std::string_view origin) const;
  [[nodiscard]] rt::task<http::response> serve(const http::request& request, const http::handler& handler) const;
  [[nodiscard]] rt::task<http::response> preflight(const http::request& request) const;

  rt::world* home_;
  std::vector<std::string> origins_;
  std::string advertised_host_;
  std::string methods_;
  std::vector<header_rule> rules_;
};

}  // namespace moldau::connect
