#include "admin/cli/admin/user.hpp"

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "admin/cli/admin/propagation.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_password.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"

namespace moldau::cli {
namespace {

std::string scram_name(client::scram_mechanism of) {
  if (of == client::scram_mechanism::sha_256) return "SCRAM-SHA-256";
  return of == client::scram_mechanism::sha_512 ? "SCRAM-SHA-512" : "unknown";
}

bool is_chosen_mechanism(const user_arguments& told, client::scram_mechanism of) {
  return told.mechanism.empty() || told.mechanism == scram_name(of);
}

int report_user_error(const context& in, const std::string& user, const error& why) {
  if (why.code != errc::resource_not_found) return report(in, why);
  return report({.code = errc::not_found, .message = fmt::format("there is no user '{}'", printable(user))});
}

/// Sends the changes, and prints `done` with each user that they succeeded for.
int apply_user_changes(const context& in, client::admin& admin, std::vector<client::user_change> changes,
                       std::string_view done) {
  const auto outcomes = admin.alter_users(std::move(changes)).get();
  if (!outcomes) return report(in, outcomes.error(), "changing users");
  int status = exit_ok;
  for (const auto& [user, outcome] : *outcomes) {
    if (!outcome) {
      status = report_user_error(in, user, outcome.error());
    } else if (in.output == output_form::json) {
      print_json({{"user", user}, {"ok", true}});
    } else {
      fmt::print("{} {}\n", done, printable(user));
    }
  }
  return status;
}

}  // namespace

int user_list(const context& in, const user_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto users = admin->describe_users(told.names).get();
  if (!users) return report(in, users.error(), "listing users");
  int status = exit_ok;
  table rows({"USER", "MECHANISM", "ITERATIONS"});
  json list = json::array();
  for (const auto& [user, credentials] : *users) {
    if (!credentials) {
      status = report_user_error(in, user, credentials.error());
      continue;
    }
    for (const auto& [mechanism, iterations] : *credentials) {
      rows.add({user, scram_name(mechanism), std::to_string(iterations)});
      list.push_back({{"user", user}, {"mechanism", scram_name(mechanism)}, {"iterations", iterations}});
    }
  }
  if (in.output == output_form::json) {
    print_json(list);
  } else if (!list.empty()) {
    fmt::print("{}", rows.to_text());
  } else if (status == exit_ok) {
    io::tell("there are no SCRAM users\n");
  }
  return status;
}

int user_set(const context& in, const user_arguments& told) {
  const std::string& user = told.names.front();
  const auto password = io::read_password(told.password_file, printable(user));
  if (!password) return report(password.error());
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  std::vector<client::user_change> changes;
  for (const auto of : {client::scram_mechanism::sha_256, client::scram_mechanism::sha_512}) {
    if (!is_chosen_mechanism(told, of)) continue;
    changes.push_back({.user = user, .mechanism = of, .password = *password, .iterations = told.iterations});
  }
  const auto before = admin->describe_users({user}).get();
  const int status = apply_user_changes(in, *admin, changes, "set the password of");
  // A changed password doesn't show in a broker's description.
  if (status == exit_ok && before && before->contains(user) && !before->at(user)) {
    wait_for_new_user(in, *admin, user, changes.size());
  }
  if (status != exit_ok || told.mechanism.empty()) return status;
  const auto after = admin->describe_users({user}).get();
  if (!after || !after->contains(user) || !after->at(user)) return status;
  for (const auto& credential : *after->at(user)) {
    if (is_chosen_mechanism(told, credential.mechanism)) continue;
    io::tell(fmt::format("note: the password for {} is unchanged and still valid\n", scram_name(credential.mechanism)));
  }
  return status;
}

int user_delete(const context& in, const user_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto users = admin->describe_users(told.names).get();
  if (!users) return report(in, users.error(), "looking up the users");
  int status = exit_ok;
  std::vector<client::user_change> changes;
  for (const auto& [user, credentials] : *users) {
    if (!credentials) {
      status = report_user_error(in, user, credentials.error());
      continue;
    }
    const std::size_t before = changes.size();
    for (const auto& credential : *credentials) {
      if (is_chosen_mechanism(told, credential.mechanism))
        changes.push_back({.user = user, .mechanism = credential.mechanism});
    }
    if (changes.size() > before) continue;
    status = report({.code = errc::not_found,
                     .message = fmt::format("user '{}' has no password for {}", printable(user), told.mechanism)});
  }
  const int deleted = apply_user_changes(
      in, *admin, std::move(changes),
      told.mechanism.empty() ? "deleted" : fmt::format("deleted the {} password of", told.mechanism));
  return status != exit_ok ? status : deleted;
}

}  // namespace moldau::cli
