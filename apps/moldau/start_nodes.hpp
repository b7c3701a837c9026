#pragma once

#include "admin/cli/run.hpp"

namespace moldau::app {

/// `moldau start --nodes N`: a cluster of N nodes on this machine, for trying it out. Each is a process of this program
/// with its data in ./moldau-data/<node>, on the next free pair of ports from 9092 on; its output comes after its
/// number. SIGINT or SIGTERM stops all of them. Returns the exit code: 1 if a node ended before that.
int start_nodes(const cli::start_arguments& told);

}  // namespace moldau::app
