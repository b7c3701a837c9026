#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {

void tree::add_up() {
  const auto options = std::make_shared<up_arguments>();
  CLI::App& up = add(app_, "up", "Run a broker, the registry, a Connect worker, the console and serve on this machine",
                     [this, options] {
                       if (context_.output == output_form::json)
                         return report({errc::invalid_argument, "up has no --output json"});
                       return given_.up(*options);
                     });
  up.add_option("--folder", options->folder, "The folder for the data")->capture_default_str();
  const auto add_port = [&](const char* name, auto& port, const char* help) {
    return up.add_option(name, port, help)->check(CLI::Range(1, 65535));
  };
  add_port("--port", options->broker_port, "The broker's port")->capture_default_str();
  add_port("--registry-port", options->registry_port, "The schema registry's port")->capture_default_str();
  add_port("--connect-port", options->connect_port, "The Connect worker's port")->capture_default_str();
  add_port("--http-port", options->http_port, "The port for reading views over HTTP")->capture_default_str();
  add_port("--postgres-port", options->postgres_port, "The port for PostgreSQL's clients")->capture_default_str();
  add_port("--console-port", options->console_port, "The console's port; by default 8080, or the next free one");
  up.footer("Everything listens on loopback and has no login. Ctrl-C stops all parts, and the data stays.");
}

}  // namespace moldau::cli
