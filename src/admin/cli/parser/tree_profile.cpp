#include <memory>
#include <string>

#include <CLI/CLI.hpp>

#include "admin/cli/parser/cluster_choice.hpp"
#include "admin/cli/parser/tree.hpp"
#include "admin/cli/profile/profile_commands.hpp"

namespace moldau::cli {

void tree::add_profile() {
  const auto named = std::make_shared<std::string>();
  app_.add_option("--profile", *named, "Use this profile instead of the current one, which MOLDAU_PROFILE may name")
      ->check([](const std::string& name) { return name.empty() ? "the name is empty" : ""; });
  // This runs after the callback that chooses the command.
  app_.callback([this, named] {
    chosen_ = [this, named, run = chosen_] {
      const auto chosen = choose_cluster(app_, context_, *named);
      return chosen ? run() : report(chosen.error());
    };
  });

  CLI::App& profile = add_folder("profile", "Store a cluster's addresses and login under a name");
  const auto given = std::make_shared<profile_arguments>();
  CLI::App& set =
      add(profile, "set", "Create or change a profile; it also stores -b, -X and the file of --command-config",
          [this, given] { return profile_set(context_, *given); });
  set.add_option("name", given->name, "The profile")->required();
  set.add_option("--user", given->user, "Log in as this user, over TLS; the password is read from standard input");
  set.add_option("--password-file", given->password_file, "Read the password from this file instead")->needs("--user");
  set.add_option("--ca", given->ca_file, "Use TLS, and trust the certificates in this file");
  set.add_option_function<std::string>(
      "--schema-registry", [given](const std::string& url) { given->registry_url = url; }, "The schema registry's URL");
  set.add_option_function<std::string>(
      "--connect", [given](const std::string& url) { given->connect_url = url; }, "The URL of a Connect worker");

  CLI::App& use = add(profile, "use", "Make a profile the current one", [given] { return profile_use(*given); });
  use.add_option("name", given->name, "The profile");
  use.add_flag("--none", given->uses_none, "Use no profile");
  add(profile, "list", "List the profiles", [this] { return profile_list(context_); });
  add(profile, "show", "Show a profile's file and properties, without secrets", [this, given] {
    return profile_show(context_, *given);
  }).add_option("name", given->name, "By default the current one");
  add(profile, "delete", "Delete a profile", [given] { return profile_delete(*given); })
      .add_option("name", given->name, "The profile")
      ->required();
}

}  // namespace moldau::cli
