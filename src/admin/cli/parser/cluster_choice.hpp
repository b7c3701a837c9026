#pragma once

#include <string>

#include "admin/cli/context.hpp"

namespace CLI {
class App;
}

namespace moldau::cli {

/// Decides which brokers, registry and workers the parsed command talks to, and with which login. An option beats a
/// variable, and a variable beats the current profile. `named_profile` is the value of `--profile`.
///
/// Errors: `invalid_argument`, also if a command that changes something has a variable and a file that disagree.
[[nodiscard]] result<void> choose_cluster(CLI::App& root, context& in, const std::string& named_profile);

}  // namespace moldau::cli
