#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/manifest/manifest_commands.hpp"
#include "admin/cli/parser/tree.hpp"
#include "admin/cli/parser/worker_options.hpp"

namespace moldau::cli {

void tree::add_manifests() {
  const auto given = std::make_shared<manifest_arguments>();
  CLI::App& apply = add(app_, "apply", "Make topics, users and connectors match Strimzi's YAML files",
                        [this, given] { return manifest_apply(context_, *given); });
  CLI::App& diff =
      add(app_, "diff", "Show the changes that apply would make; exits with 1 if there are any, and 2 on errors",
          [this, given] { return manifest_diff(context_, *given); });
  for (CLI::App* command : {&apply, &diff}) {
    command->add_option("-f,path", given->paths, "Files, or folders with their subfolders; - is standard input")
        ->required();
    repeated(command->add_option(
        "--prune", given->scopes,
        "Delete the resources of this scope that the files lack, such as 'topic:shop-*', or all in a bound folder"));
    command->add_option("--secrets", given->secrets_folder, "A folder with a file NAME/KEY for each secret")
        ->check(CLI::ExistingDirectory);
    command->add_flag("--set-passwords", given->sets_passwords,
                      "Also set the passwords of existing users and connectors");
    repeated(
        command->add_option("--cluster", given->clusters, "Skip the resources with another label strimzi.io/cluster"));
    add_worker_options(*command, given->connect);
  }
  CLI::App& exported = add(app_, "export", "Print topics, users and connectors as Strimzi's YAML, without passwords",
                           [this, given] { return manifest_export(context_, *given); });
  exported.add_option("scope", given->scopes, "Such as 'topic:shop-*', 'user:*' or 'connector:*'; by default all");
  add_worker_options(exported, given->connect);
}

}  // namespace moldau::cli
