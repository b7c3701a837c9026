#pragma once

#include "admin/cli/run.hpp"

namespace moldau::app {

/// Runs a Connect worker until SIGTERM or SIGINT. Returns the process's exit code.
int connect(const cli::connect_arguments& told);

/// Runs `moldau connect check`. Returns the process's exit code.
int check_connector(const cli::connect_arguments& told);

}  // namespace moldau::app
