#pragma once

#include <cstdint>
#include <ctime>
#include <functional>
#include <optional>
#include <string>

#include "moldau/core/result.hpp"

namespace moldau::connectors::s3 {

struct credentials {
  std::string access_key;
  std::string secret_key;
  std::string session_token;
  /// In seconds since 1970. Only a role's credentials have it.
  std::optional<std::time_t> expiry_s = {};

  friend bool operator==(const credentials&, const credentials&) = default;
};

enum class credential_provider : std::uint8_t {
  any,
  environment,
  web_identity,
  profile,
  container,
  instance,
  container_or_instance,
};

struct role_options {
  /// Empty: no role is assumed.
  std::string arn;
  /// STS's or our defaults apply to the empty ones.
  std::string session_name = {};
  std::string external_id = {};
  std::string duration_s = {};
  std::string sts_region = {};
  std::string sts_url = {};
};

struct credential_options {
  /// Used if set.
  credentials configured;
  credential_provider provider = credential_provider::any;
  /// Empty: `AWS_PROFILE`, or "default".
  std::string profile;
  /// Assumed with the credentials that the other options give.
  role_options role = {};
};

/// Empty if the variable isn't set.
[[nodiscard]] std::string process_variable(const char* name);

/// The surroundings of a search for credentials, which tests replace.
struct credential_environment {
  std::function<std::string(const char* name)> variable = process_variable;
  std::function<std::time_t()> now_s = [] { return std::time(nullptr); };
  /// The region of STS, if neither the role nor a variable names one.
  std::string region = "us-east-1";
  std::function<bool()> is_cancelled = {};
  std::function<void(const std::string& line)> warn = {};
};

/// Follows the AWS SDK's chain: settings, environment, web identity, profile, container and instance. The first source
/// that is configured decides, so its failure never leads to another identity. Errors are retriable if a service is
/// unreachable or overloaded.
[[nodiscard]] result<credentials> find_credentials(const credential_options& options,
                                                   const credential_environment& environment = {});

}  // namespace moldau::connectors::s3
