#pragma once

#include <string>

#include "admin/cli/run.hpp"

namespace moldau::app {

/// This machine's name, or "localhost".
[[nodiscard]] std::string host_name();

/// Runs a node until SIGTERM or SIGINT (a clean stop) or until its disk fails. Returns the process's exit code.
int start(const cli::start_arguments& told);

}  // namespace moldau::app
