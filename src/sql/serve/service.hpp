#pragma once

#include <functional>
#include <string>

#include "sql/serve/options.hpp"

/// Views and compacted topics over HTTP and PostgreSQL's protocol. docs/internals/serving.md has the design.
namespace moldau::serve {

/// Serves until SIGINT or SIGTERM, which end the process at once: it stores nothing. `on_listening` gets the URLs.
/// It returns only with the error of a start that has failed.
[[nodiscard]] error run_service(options with, const std::function<void(const std::string&)>& on_listening);

}  // namespace moldau::serve
