#pragma once

#include <string>

#include "credentials.hpp"

/// Requests temporary credentials from AWS's services.
///
/// The connector's proxy and TLS settings don't apply here. They would let a connector's author intercept the worker's
/// own tokens.
namespace moldau::connectors::s3 {

// These three only compute an address.
[[nodiscard]] std::string sts_url(const role_options& role, const credential_environment& environment);
/// Errors: the service is disabled.
[[nodiscard]] result<std::string> instance_metadata_url(const credential_environment& environment);
/// Empty outside a container. Errors: the URL would send the token to another machine without TLS.
[[nodiscard]] result<std::string> container_credentials_url(const credential_environment& environment);

/// Uses version 2 of the instance metadata service only.
[[nodiscard]] result<credentials> request_instance_role(const credential_environment& environment);
[[nodiscard]] result<credentials> request_container_role(const credential_environment& environment);
[[nodiscard]] result<credentials> assume_role(const role_options& role, const credentials& caller,
                                              const credential_environment& environment);
/// Reads the file each time, since Kubernetes rotates the token.
[[nodiscard]] result<credentials> assume_role_with_web_identity(const role_options& role, const std::string& token_file,
                                                                const credential_environment& environment);

}  // namespace moldau::connectors::s3
