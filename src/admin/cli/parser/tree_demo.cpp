#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {

void tree::add_demo() {
  const auto options = std::make_shared<demo_arguments>();
  CLI::App& demo =
      add(app_, "demo", "Run a shop on three nodes, Connect and Streams, and check its totals", [this, options] {
        if (context_.output == output_form::json)
          return report({errc::invalid_argument, "the demo has no --output json"});
        return given_.demo(*options);
      });
  demo.add_option("--seconds", options->seconds, "Close the shop after this time; by default at Ctrl-C")
      ->check(CLI::Range(1, 86'400));
  demo.add_flag("--kill", options->kill,
                "Kill a node, the worker or the Streams program every few seconds, and start it again");
  demo.add_option("--folder", options->folder, "Keep the data and the logs in this new folder");
  demo.footer(
      "The demo starts a cluster of its own, on free ports of this machine. It exits 0 only if the totals agree.");
}

}  // namespace moldau::cli
