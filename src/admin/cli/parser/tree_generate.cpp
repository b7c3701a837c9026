#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/parser/tree.hpp"
#include "admin/cli/setup/generate.hpp"

namespace moldau::cli {

void tree::add_cluster_generate(CLI::App& cluster) {
  const auto given = std::make_shared<generate_arguments>();
  CLI::App& generate = add(cluster, "generate", "Write the certificates, passwords and properties of a secured cluster",
                           [this, given] { return cluster_generate(context_, *given); });
  generate.add_option("folder", given->folder, "A new folder, or that of an earlier run, whose files are kept")
      ->required();
  repeated(generate.add_option("--hosts", given->hosts,
                               "Each node's machine, separated by commas; by default localhost, three times"))
      ->delimiter(',');
  generate.add_flag("--for-package", given->is_for_package,
                    "Name the Debian package's folders in the files, instead of this one");
  generate.add_flag("--renew", given->renews, "Replace the certificates with new ones of the same authority");
}

}  // namespace moldau::cli
