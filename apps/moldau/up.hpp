#pragma once

#include "admin/cli/run.hpp"

namespace moldau::app {

/// `moldau up`: runs the broker and its services as child processes, until a signal comes or one of them ends.
/// Returns the exit code.
int up(cli::up_arguments options);

}  // namespace moldau::app
