#pragma once

#include <functional>
#include <string_view>

#include "connect/worker_config.hpp"
#include "core/http/login.hpp"
#include "core/http/secure_layer.hpp"
#include "core/rt/world.hpp"
#include "core/security/basic_auth.hpp"

namespace moldau::connect {

/// https and basic authentication for REST, by Kafka Connect's properties. Reading their files blocks.
class rest_security {
 public:
  /// Reads the users. Errors: `invalid_argument`.
  [[nodiscard]] static result<rest_security> make(rt::world& home, const worker_config& config);

  /// For an https address of `property`, which is "listeners" or "admin.listeners". Errors: `invalid_argument`.
  [[nodiscard]] result<http::secure_layer> for_listener(std::string_view property) const;
  /// For requests to other workers' https listeners. Errors: `invalid_argument`.
  [[nodiscard]] result<http::secure_layer> for_workers();

  /// Whether a request needs a password, or else a certificate on an https listener of `property`.
  [[nodiscard]] bool authenticates(std::string_view property, bool is_https) const;
  /// The password check for one listener. While `is_signed` returns true, a worker's internal request needs no
  /// password, because its signature is checked.
  [[nodiscard]] http::login_check login(std::function<bool()> is_signed) const;

 private:
  rest_security(rt::world& home, const worker_config& config) : home_(&home), config_(&config) {}

  rt::world* home_;
  const worker_config* config_;
  /// Empty if REST needs no password.
  security::basic_users users_;
  http::secure_layer to_workers_;
};

}  // namespace moldau::connect
