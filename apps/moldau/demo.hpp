#pragma once

#include "admin/cli/run.hpp"

namespace moldau::app {

/// `moldau demo`: replaces this process by libexec/moldau/moldau-demo, which links SQLite so that the broker's program
/// needn't. Returns an exit code only if that fails.
int demo(const cli::demo_arguments& options);

}  // namespace moldau::app
