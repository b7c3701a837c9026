#pragma once

#include <string>
#include <string_view>

#include "admin/operations/connectors.hpp"
#include "connect/setting_secrets.hpp"
#include "moldau/core/record.hpp"

/// Keeps connectors' secrets from the console's pages and the tool's output. Kafka Connect's workers send them in the
/// clear.
namespace moldau::operations {

/// The definitions of a connector's plug-ins, which tell its secrets.
struct secret_keys {
  connect::setting_types types = {};
  /// False if the definition couldn't be read. All but Connect's own properties then count as secret.
  bool is_complete = true;
};

[[nodiscard]] connector_config hide_secrets(const connector_config& config, const secret_keys& keys);
/// For stack traces and error messages, which may quote the configuration.
[[nodiscard]] std::string hide_secrets_in(std::string text, const connector_config& config, const secret_keys& keys);

/// Puts the stored secrets, which `keys` describes, in the place of their masks.
/// Errors: `invalid_argument` for a mask without a stored secret.
[[nodiscard]] result<connector_config> restore_secrets(connector_config given, const connector_config& stored,
                                                       const secret_keys& keys = {});

/// Whether a distributed worker has stored a configuration, its session key or a stack trace in the record's value.
/// Connect's REST API doesn't name its topics, so the records are recognised by their form.
[[nodiscard]] bool holds_connect_secrets(const record_view& record);
inline constexpr std::string_view connect_secrets_refusal =
    "This record of Connect's may hold secrets, so its value is hidden.";

}  // namespace moldau::operations
