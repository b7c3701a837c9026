#pragma once

#include <string>
#include <vector>

#include "admin/cli/context.hpp"

namespace moldau::cli {

/// `moldau log replay`. It goes through all directories, and fails if any may still lack acknowledged records.
int log_replay(const context& in, const std::vector<std::string>& directories);

}  // namespace moldau::cli
