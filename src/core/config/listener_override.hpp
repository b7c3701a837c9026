#pragma once

#include <string_view>

namespace moldau::config {

/// The parts of `listener.name.<listener>.[<mechanism>.]<base>`. All are empty if the name has another form.
struct listener_override {
  std::string_view listener;
  std::string_view mechanism;
  std::string_view base;
};
[[nodiscard]] listener_override split_listener_override(std::string_view name);

/// "ssl.keystore.location" of "listener.name.internal.ssl.keystore.location" (and of the form that names a SASL
/// mechanism in between); empty if `name` is no override for one listener.
[[nodiscard]] inline std::string_view listener_override_base(std::string_view name) {
  return split_listener_override(name).base;
}

/// Whether it is one of the mechanisms that Kafka has, in any case.
[[nodiscard]] bool is_sasl_mechanism(std::string_view name);

}  // namespace moldau::config
