#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/admin/user.hpp"
#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {

void tree::add_user() {
  CLI::App& user = add_folder("user", "SCRAM users and their passwords");
  const auto told = std::make_shared<user_arguments>();
  const auto add_mechanism = [&](CLI::App& to) {
    to.add_option("--mechanism", told->mechanism, "Only this mechanism; by default both")
        ->check(CLI::IsMember({"SCRAM-SHA-256", "SCRAM-SHA-512"}));
  };
  add(user, "list", "Users and their mechanisms", [this, told] {
    return user_list(context_, *told);
  }).add_option("name", told->names, "By default all");

  CLI::App& set = add(user, "set", "Create a user, or change a password; it is read from standard input",
                      [this, told] { return user_set(context_, *told); });
  set.add_option("name", told->names, "User")->required()->expected(1)->allow_extra_args(false);
  set.add_option("--password-file", told->password_file, "Read the password from this file instead");
  add_mechanism(set);
  set.add_option("--iterations", told->iterations, "SCRAM iterations")
      ->check(CLI::Range(4096, 16384))
      ->capture_default_str();

  CLI::App& remove = add(user, "delete", "Delete users; their open connections last until they must authenticate again",
                         [this, told] { return user_delete(context_, *told); });
  remove.add_option("name", told->names, "Users")->required();
  add_mechanism(remove);
}

}  // namespace moldau::cli
