#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/debug/bundle.hpp"
#include "admin/cli/parser/tree.hpp"
#include "admin/cli/parser/worker_options.hpp"

namespace moldau::cli {

void tree::add_debug() {
  const auto given = std::make_shared<bundle_arguments>();
  CLI::App& bundle = add(add_folder("debug", "Collect facts for a bug report"), "bundle",
                         "Write the state, settings and metrics of all nodes to an archive, without secrets or records",
                         [this, given] { return debug_bundle(context_, *given); });
  bundle.add_option("file", given->file, "The new archive; by default moldau-bundle-TIME.tar.gz");
  repeated(bundle.add_option("--log", given->logs,
                             "Add the last 8 MiB of a node's log, with passwords masked; - is standard input"));
  repeated(bundle.add_option("--admin-url", given->admin_urls,
                             "Also read this admin port, such as a controller's: http://host:9464"));
  bundle.add_option("--admin-user", given->admin_user, "name:password, if the admin ports ask for one")
      ->envname("MOLDAU_ADMIN_USER");
  add_worker_options(bundle, given->connect);
}

}  // namespace moldau::cli
