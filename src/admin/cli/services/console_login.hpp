#pragma once

#include "admin/cli/services/console_command.hpp"
#include "admin/console/options.hpp"

/// Reads the options with which the console acts as the cluster's users. Errors: `invalid_argument`.
namespace moldau::cli {

/// With a login, it leaves `of_client` without credentials: the console then has none of its own.
[[nodiscard]] result<console::login_options> read_console_login(const console_arguments& given,
                                                                client::properties& of_client);

/// The properties of the registry's client for `--registry-login`.
[[nodiscard]] result<client::properties> read_registry_without_login(const context& in, const console::options& chosen);

}  // namespace moldau::cli
