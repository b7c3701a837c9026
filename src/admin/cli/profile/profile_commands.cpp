#include "admin/cli/profile/profile_commands.hpp"

#include <fmt/format.h>

#include <optional>
#include <string_view>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_password.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/io/io_user_files.hpp"
#include "admin/cli/jaas_login.hpp"
#include "admin/cli/profile/profile_store.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "connect/setting_secrets.hpp"
#include "core/config/text.hpp"

namespace moldau::cli {
namespace {

result<void> add_login_options(const profile_arguments& given, client::properties& to) {
  if (given.ca_file.empty() && given.user.empty()) return {};
  if (!given.ca_file.empty()) {
    std::erase_if(to, [](const auto& one) {
      return one.first.starts_with("ssl.truststore.") || one.first.starts_with("ssl.ca.");
    });
    to["ssl.ca.location"] = given.ca_file;
  }
  if (!given.user.empty()) {
    MOLDAU_TRY_ASSIGN(to["sasl.password"], io::read_password(given.password_file, printable(given.user)));
    to["sasl.username"] = given.user;
    to.erase("sasl.jaas.config");
    if (!to.contains("sasl.mechanisms")) to.try_emplace("sasl.mechanism", "SCRAM-SHA-512");
  }
  const std::string before = config::upper_case(profiles::value_in(to, "security.protocol"));
  if (given.user.empty() && !before.starts_with("SASL_")) {
    to["security.protocol"] = "SSL";
  } else if (!given.ca_file.empty() || before != "SASL_PLAINTEXT") {
    to["security.protocol"] = "SASL_SSL";
  }
  return {};
}

/// A profile is used from any folder.
result<void> make_paths_absolute(client::properties& in) {
  for (auto& [name, value] : in) {
    if ((!name.ends_with(".location") && !name.ends_with(".keytab")) || value == "probe" || value.contains("${"))
      continue;
    value = io::absolute_path(std::string(config::trimmed(value)));
    if (!io::path_exists(value))
      return fail(errc::invalid_argument, fmt::format("{}: there is no file {}", name, value));
  }
  return {};
}

result<client::properties> changed_profile(const context& in, const profile_arguments& given) {
  client::properties out;
  // A file replaces the profile, because two logins don't mix.
  const result<std::string> source = in.config_file.empty() ? profiles::path_of(given.name) : in.config_file;
  if (source) {
    MOLDAU_TRY_ASSIGN(out, profiles::read_all(*source));
  }
  out.try_emplace(profiles::shares_login_key, "true");
  if (in.is_bootstrap_given) out[profiles::brokers_key] = in.bootstrap;
  if (in.is_timeout_given) out["default.api.timeout.ms"] = out["request.timeout.ms"] = std::to_string(in.timeout_ms);
  if (given.registry_url) out[profiles::registry_key] = *given.registry_url;
  if (given.connect_url) out[profiles::connect_key] = *given.connect_url;
  MOLDAU_TRY(add_login_options(given, out));
  MOLDAU_TRY_ASSIGN(const auto pairs, parse_pairs(in.properties));
  remove_replaced_login(out, {pairs.begin(), pairs.end()});
  for (const auto& [name, value] : pairs) {
    if (name.find_first_of(" :\t\r\n\\#!") != std::string::npos || (!name.contains('.') && name != "acks")) {
      return fail(errc::invalid_argument, fmt::format("'{}' isn't a property for a profile", printable(name)));
    }
    out[name] = value;
  }
  // Only for this property does an empty value mean something.
  std::erase_if(out, [](const auto& one) {
    return one.second.empty() && !one.first.ends_with("ssl.endpoint.identification.algorithm");
  });
  if (!out.contains(profiles::brokers_key)) {
    return fail(errc::invalid_argument, "a profile needs its brokers' addresses: add -b HOST:PORT");
  }
  for (const char* key : {profiles::registry_key, profiles::connect_key}) {
    const std::string url = profiles::value_in(out, key);
    if (url.empty() || url.starts_with("http://") || url.starts_with("https://") || url.starts_with("${")) continue;
    return fail(errc::invalid_argument, fmt::format("{} should begin with http:// or https://", key));
  }
  MOLDAU_TRY(make_paths_absolute(out));
  // References to secrets may be resolvable only later.
  if (!out.contains("config.providers")) {
    context checked;
    for (const auto& [name, value] : out) checked.properties.push_back(fmt::format("{}={}", name, value));
    MOLDAU_TRY(checked.client_options());
  }
  return out;
}

std::string shown_profile_value(const std::string& name, const std::string& value) {
  // The last two hold a password, although their names don't say so.
  const bool is_secret = connect::is_secret_setting(name, std::nullopt) || name == profiles::connect_user_key ||
                         name == "sasl.oauthbearer.config";
  return is_secret || (name.ends_with(".url") && value.contains('@')) ? "(hidden)" : value;
}

}  // namespace

int profile_set(const context& in, const profile_arguments& given) {
  const auto before = profiles::names();
  if (!before) return report(before.error());
  const auto content = changed_profile(in, given);
  if (!content) return report(content.error());
  if (const auto saved = profiles::save(given.name, *content); !saved) return report(saved.error());
  fmt::print("saved the profile {}\n", given.name);
  if (before->empty()) return profile_use(given);
  if (profiles::current().value_or("") != given.name) {
    fmt::print("choose it with --profile {0}, or with 'moldau profile use {0}'\n", given.name);
  }
  return exit_ok;
}

int profile_use(const profile_arguments& given) {
  if (given.name.empty() != given.uses_none) return report_usage("name a profile, or say --none");
  if (const auto done = profiles::make_current(given.name); !done) return report(done.error());
  fmt::print("commands now use {}\n", given.uses_none ? "no profile" : "the profile " + given.name);
  if (profiles::current().value_or("") != given.name)
    io::note("the variable MOLDAU_PROFILE overrides that in this shell");
  return exit_ok;
}

int profile_list(const context& in) {
  const auto names = profiles::names();
  if (!names) return report(names.error());
  const std::string current = profiles::current().value_or("");
  table rows({"PROFILE", "CURRENT", "BROKERS"});
  json list = json::array();
  int status = exit_ok;
  for (const std::string& name : *names) {
    const auto path = profiles::path_of(name);
    const auto content = path ? profiles::read_all(*path) : std::unexpected(path.error());
    if (!content) {
      status = report(content.error());
      continue;
    }
    const std::string brokers = profiles::value_in(*content, profiles::brokers_key);
    rows.add({name, name == current ? "yes" : "no", brokers});
    list.push_back({{"name", name}, {"current", name == current}, {"brokers", brokers}});
  }
  if (in.output == output_form::json) {
    print_json(list);
  } else if (names->empty()) {
    io::tell("there are no profiles; 'moldau profile set NAME -b HOST:PORT' creates one\n");
  } else {
    fmt::print("{}", rows.to_text());
  }
  return status;
}

int profile_show(const context& in, const profile_arguments& given) {
  const std::string name = given.name.empty() ? profiles::current().value_or("") : given.name;
  if (name.empty()) return report_usage("no profile is current; 'moldau profile list' shows the existing ones");
  const auto path = profiles::path_of(name);
  if (!path) return report(path.error());
  auto content = profiles::read_all(*path);
  if (!content) return report(content.error());
  for (auto& [key, value] : *content) value = shown_profile_value(key, value);
  if (in.output == output_form::json) {
    print_json({{"name", name}, {"file", *path}, {"properties", *content}});
    return exit_ok;
  }
  fmt::print("# {}\n", printable(*path));
  for (const auto& [key, value] : *content) fmt::print("{}={}\n", key, printable(value));
  return exit_ok;
}

int profile_delete(const profile_arguments& given) {
  if (const auto done = profiles::remove(given.name); !done) return report(done.error());
  fmt::print("deleted the profile {}\n", given.name);
  return exit_ok;
}

}  // namespace moldau::cli
