#pragma once

namespace CLI {
class App;
}  // namespace CLI

namespace moldau::cli {

struct connector_arguments;

/// `--worker` and `--user`, for every command that uses Connect's REST API.
void add_worker_options(CLI::App& command, connector_arguments& into);

}  // namespace moldau::cli
