#pragma once

#include <functional>
#include <string>
#include <vector>

#include "admin/console/options.hpp"

namespace moldau::console {

/// Serves the console on the calling thread until SIGINT or SIGTERM; `on_listening` gets its URL. If a request to
/// another server is still waiting two seconds after the signal, the process exits with 0.
/// `clusters` has one without a name, or any number with names.
/// Errors: `invalid_argument` for options that are wrong or unsafe; those of opening the port.
[[nodiscard]] result<void> serve(std::vector<options> clusters,
                                 const std::function<void(const std::string&)>& on_listening);

}  // namespace moldau::console
