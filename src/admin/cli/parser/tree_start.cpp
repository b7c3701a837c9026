#include <fmt/format.h>

#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/parser/tree.hpp"
#include "core/config/default_listener.hpp"

namespace moldau::cli {

void tree::add_start() {
  const auto port = std::make_shared<int>(0);
  CLI::App& start = add(app_, "start", "Run a broker (and controller) until SIGTERM", [this, port] {
    const auto pairs = parse_pairs(start_overrides_);
    if (!pairs) return report(pairs.error());
    start_.overrides = {pairs->begin(), pairs->end()};
    if (*port != 0) {
      const std::string& advertised =
          start_.overrides.emplace("advertised.listeners", fmt::format("PLAINTEXT://localhost:{}", *port))
              .first->second;
      if (!start_.overrides.emplace("listeners", config::default_listener(*port, advertised, io::provider_sources()))
               .second) {
        return report_usage("--port can't be combined with --override listeners");
      }
    }
    return given_.start(start_);
  });
  start.add_option("file", start_.file,
                   "A server.properties; without one a single node with its data in ./moldau-data");
  start.add_option("--nodes", start_.nodes, "Start a local test cluster with this many nodes")->check(CLI::Range(1, 9));
  start.add_option("--port", *port, "The clients' port of a single node without a file; by default 9092")
      ->check(CLI::Range(1, 65535))
      ->excludes("file", "--nodes");
  repeated(start.add_option("--override", start_overrides_, "Override a property of the file, name=value"));
}

}  // namespace moldau::cli
