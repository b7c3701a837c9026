#pragma once

#include "admin/cli/services/console_command.hpp"
#include "admin/console/options.hpp"

/// Reads the options with which the console acts as the cluster's users. Errors: `invalid_argument`.
namespace moldau::cli {

/// Reads the file of `--tls`. `moldau serve` shares these two functions.
[[nodiscard]] result<security::tls::settings> read_server_tls(const std::string& path);
/// The mechanisms with which to try a user's password.
[[nodiscard]] std::vector<client::sasl_mechanism> password_mechanisms(const client::properties& of_client);

/// With a login, it leaves `of_client` without credentials: the console then has none of its own.
[[nodiscard]] result<console::login_options> read_console_login(const console_arguments& given,
                                                                client::properties& of_client);

/// The properties of the registry's client for `--registry-login`.
[[nodiscard]] result<client::properties> read_registry_without_login(const context& in, const console::options& chosen);

}  // namespace moldau::cli
