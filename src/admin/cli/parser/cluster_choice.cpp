#include "admin/cli/parser/cluster_choice.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <ranges>
#include <string_view>
#include <vector>

#include <CLI/CLI.hpp>

#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/io/io_user_files.hpp"
#include "admin/cli/jaas_login.hpp"
#include "admin/cli/profile/profile_store.hpp"
#include "admin/cli/profile/same_cluster.hpp"
#include "core/base/hosts.hpp"
#include "core/config/text.hpp"
#include "core/http/client.hpp"
#include "core/security/sasl/client_settings.hpp"
#include "core/security/tls/settings.hpp"

namespace moldau::cli {
namespace {

/// The chosen command with its parents. Commands name their options differently, but share the variables.
class parsed_command {
 public:
  explicit parsed_command(CLI::App& root) : path_{&root} {
    while (!path_.back()->get_subcommands().empty()) path_.push_back(path_.back()->get_subcommands().back());
  }

  [[nodiscard]] bool is_in(std::initializer_list<std::string_view> folders) const {
    return std::ranges::count(folders, path_.at(1)->get_name()) > 0;
  }
  [[nodiscard]] bool is(std::initializer_list<std::string_view> names) const {
    return std::ranges::count(names, path_.back()->get_name()) > 0;
  }
  [[nodiscard]] bool has(std::initializer_list<const char*> names) const {
    return std::ranges::any_of(names, [&](const char* name) {
      return std::ranges::any_of(path_, [&](CLI::App* one) { return is_typed(one->get_option_no_throw(name)); });
    });
  }
  /// Whether the option stands on the command line.
  [[nodiscard]] bool is_typed(const CLI::Option* option) const {
    return std::ranges::any_of(path_,
                               [&](CLI::App* one) { return std::ranges::count(one->parse_order(), option) > 0; });
  }
  /// Null if the command has no such option.
  [[nodiscard]] CLI::Option* option_of(std::string_view variable) const {
    for (CLI::Option* option : path_.back()->get_options()) {
      if (option->get_envname() == variable) return option;
    }
    return nullptr;
  }

  /// Such a command uses no cluster, or has its addresses from elsewhere.
  [[nodiscard]] bool ignores_profiles() const {
    if (is_in({"mirror"})) return is({"mirror"}) || has({"clusters", "--config"});
    if (is_in({"connect"})) return has({"worker", "--worker-config"});
    if (is_in({"console"})) return has({"--cluster"});
    return is_in({"up", "start", "demo", "log", "completion", "manual"}) || is({"generate", "show"});
  }
  /// A new command counts as a change until it is listed here.
  [[nodiscard]] bool only_reads() const {
    if (is({"consume", "sql"})) return !has({"--group", "--into"});
    if (is({"console"})) return has({"--read-only"});
    return is({"list", "describe", "get", "check", "status", "health", "quorum", "features", "log-dirs", "jobs",
               "find-hanging", "verify", "may-stop", "clients", "diff", "export", "bundle", "serve"});
  }

 private:
  std::vector<CLI::App*> path_;
};

void set_option(CLI::Option& option, const std::string& value) {
  option.clear();
  option.add_result(value);
  option.run_callback();
}

/// Basic authentication shows the password to the network, which SCRAM doesn't.
bool hides_passwords(std::string_view urls) {
  return std::ranges::all_of(std::views::split(urls, ','), [](const auto part) {
    const auto url = http::parse_url(std::string(config::trimmed(std::string_view(part.begin(), part.end()))));
    return url && (url->is_https || base::is_loopback(url->server.host));
  });
}

class cluster_chooser {
 public:
  cluster_chooser(CLI::App& root, context& in) : command_(root), in_(in) {}

  result<void> run(const std::string& named_profile) {
    if (command_.is_in({"profile"})) {
      if (!named_profile.empty()) return fail(errc::invalid_argument, "name the profile without --profile here");
      drop_variables();
      return {};
    }
    if (command_.ignores_profiles()) {
      if (named_profile.empty()) return {};
      return fail(errc::invalid_argument,
                  "--profile has no effect here: this command has its own addresses, or needs none");
    }
    MOLDAU_TRY(read_source(named_profile));
    if (!in_.file_properties) return {};
    MOLDAU_TRY(choose_brokers());
    MOLDAU_TRY(choose_registry());
    MOLDAU_TRY(choose_workers());
    if (source_ != source::named_file && source_ != source::variable_file && has_user_logins()) {
      std::erase_if(*in_.file_properties, [](const auto& one) {
        return one.first.starts_with("sasl.") && !one.first.starts_with("sasl.mechanism");
      });
    }
    return {};
  }

 private:
  enum class source : unsigned char { current_profile, variable_file, named_file, named_profile };

  void drop_variables() {
    in_.is_bootstrap_given = command_.has({"--bootstrap-server"});
    if (!command_.has({"--command-config"})) in_.config_file.clear();
  }

  /// The console then acts as each of its users, never as the profile's.
  [[nodiscard]] bool has_user_logins() const { return command_.is({"console"}) && command_.has({"--login", "--oidc"}); }

  result<void> read_source(const std::string& named_profile) {
    if (!named_profile.empty()) {
      source_ = source::named_profile;
      drop_variables();
      if (!in_.config_file.empty()) return fail(errc::invalid_argument, "--profile excludes --command-config");
      MOLDAU_TRY_ASSIGN(in_.config_file, profiles::path_of(named_profile));
    } else if (in_.config_file.empty()) {
      MOLDAU_TRY_ASSIGN(const std::string name, profiles::current());
      if (name.empty()) return {};
      MOLDAU_TRY_ASSIGN(in_.config_file, profiles::path_of(name));
    } else {
      source_ = command_.has({"--command-config"}) ? source::named_file : source::variable_file;
      // Only a command that needs the file fails without it.
      if (!io::path_exists(in_.config_file)) return {};
    }
    MOLDAU_TRY_ASSIGN(in_.file_properties, read_client_file(in_.config_file, &in_.file_registry_properties));
    MOLDAU_TRY_ASSIGN(const auto pairs, parse_pairs(in_.properties));
    typed_ = {pairs.begin(), pairs.end()};
    file_ = in_.file_properties.value_or(client::properties());
    file_.insert(in_.file_registry_properties.begin(), in_.file_registry_properties.end());
    file_ = with_provided_values(file_).value_or(file_);

    std::string wanted = profiles::value_in(typed_, profiles::brokers_key);
    if (wanted.empty() && in_.is_bootstrap_given) wanted = in_.bootstrap;
    if (source_ == source::current_profile && !wanted.empty() &&
        !share_an_address(wanted, stored(profiles::brokers_key))) {
      // Another cluster gets neither the profile's password nor its registry.
      in_.config_file.clear();
      in_.file_properties.reset();
      in_.file_registry_properties.clear();
    }
    return {};
  }

  [[nodiscard]] std::string stored(const std::string& key) const { return profiles::value_in(file_, key); }

  result<void> choose_brokers() {
    const std::string brokers = stored(profiles::brokers_key);
    if (brokers.empty() || typed_.contains(profiles::brokers_key)) return {};
    if (!in_.is_bootstrap_given) in_.bootstrap = brokers;
    const bool uses_only_http = command_.is_in({"schema"}) ||
                                (command_.is_in({"connect"}) && command_.option_of("MOLDAU_CONNECT_URL") != nullptr);
    if (source_ != source::named_file || command_.has({"--bootstrap-server"}) || uses_only_http ||
        share_an_address(in_.bootstrap, brokers)) {
      return {};
    }
    if (command_.only_reads()) return report_override("MOLDAU_BOOTSTRAP_SERVER", "--bootstrap-server");
    MOLDAU_TRY_ASSIGN(const auto login, in_.client_properties());
    return check_same_cluster(login, in_.bootstrap, brokers);
  }

  result<void> report_override(std::string_view variable, std::string_view option) const {
    if (command_.only_reads()) {
      io::note(fmt::format("the variable {} overrides the address in {}", variable, in_.config_file));
      return {};
    }
    return fail(errc::invalid_argument,
                fmt::format("the variable {} and {} name different addresses. Nothing was changed. "
                            "Unset the variable, or choose with {}",
                            variable, in_.config_file, option));
  }

  /// The registry and the worker on this machine's default ports belong to the broker there, not to every profile.
  [[nodiscard]] bool may_use_default_services() const {
    return source_ == source::named_file || source_ == source::variable_file ||
           share_an_address(stored(profiles::brokers_key), "localhost:9092,127.0.0.1:9092");
  }

  [[nodiscard]] result<void> check_default_service(const CLI::Option& option) const {
    const bool is_of_connect = option.get_envname() == "MOLDAU_CONNECT_URL";
    const bool is_needed = is_of_connect
                               ? command_.is_in({"connect"})
                               : !typed_.contains(profiles::registry_key) &&
                                     (command_.is_in({"schema"}) || command_.has({"--key-schema", "--value-schema"}));
    if (!is_needed || may_use_default_services()) return {};
    return fail(errc::invalid_argument,
                fmt::format("the profile in {} names no {}. Give {}, or store it with 'moldau profile set NAME {} URL'",
                            in_.config_file, is_of_connect ? "worker" : "schema registry", option.get_name(),
                            is_of_connect ? "--connect" : "--schema-registry"));
  }

  /// Gives the option of `variable` the stored URL, unless it is overridden. True if the command goes to that URL.
  result<bool> choose_url(std::string_view variable, const std::string& url) {
    CLI::Option* option = command_.option_of(variable);
    if (url.empty() && option != nullptr && option->count() == 0) MOLDAU_TRY(check_default_service(*option));
    if (url.empty() || option == nullptr) return !url.empty();
    const bool is_typed = command_.is_typed(option);
    if (option->count() == 0 || (!is_typed && source_ == source::named_profile)) set_option(*option, url);
    if (std::ranges::all_of(option->results(), [&](const auto& one) { return share_an_address(one, url); }))
      return true;
    if (!is_typed && source_ == source::named_file) MOLDAU_TRY(report_override(variable, option->get_name()));
    return false;
  }

  /// "name:password", or nothing.
  [[nodiscard]] std::string shared_login_for(const std::string& urls) const {
    if (stored(profiles::shares_login_key) != "true" || !hides_passwords(urls)) return {};
    // With -X, a command may act as another user, which then holds everywhere.
    security::sasl::property_map all = file_;
    remove_replaced_login(all, typed_);
    for (const auto& [name, value] : typed_) all[name] = value;
    const auto login = security::sasl::read_client_settings(all);
    return login && !login->username.empty() ? login->username + ":" + login->password : std::string();
  }

  result<void> choose_registry() {
    const std::string url = typed_.contains(profiles::registry_key) ? "" : stored(profiles::registry_key);
    MOLDAU_TRY_ASSIGN(const bool is_stored, choose_url("MOLDAU_SCHEMA_REGISTRY", url));
    client::properties& to = in_.file_registry_properties;
    if (!is_stored && source_ == source::current_profile) to.clear();
    // An empty URL turns the default off. An option, a variable or -X still overrides it.
    if (!may_use_default_services()) to.try_emplace(profiles::registry_key);
    if (!is_stored || stored(profiles::shares_login_key) != "true") return {};
    const auto has_own = [&](std::string_view part) {
      const auto matches = [&](const auto& one) { return one.first.contains(part); };
      return std::ranges::any_of(to, matches) || std::ranges::any_of(typed_, matches);
    };
    if (!has_own("schema.registry.ssl.")) {
      for (const auto& [name, value] : file_) {
        if (name.starts_with("ssl.") && security::tls::is_property(name)) to["schema.registry." + name] = value;
      }
    }
    const std::string login = has_own(".auth.") || url.contains('@') || has_user_logins() ? "" : shared_login_for(url);
    if (!login.empty()) to["basic.auth.user.info"] = login;
    return {};
  }

  result<void> choose_workers() {
    const std::string url = stored(profiles::connect_key);
    MOLDAU_TRY_ASSIGN(const bool is_stored, choose_url("MOLDAU_CONNECT_URL", url));
    CLI::Option* user = command_.option_of("MOLDAU_CONNECT_USER");
    if (!is_stored || user == nullptr || command_.is_typed(user)) return {};
    if (user->count() > 0 && source_ != source::named_profile) return {};
    std::string login = stored(profiles::connect_user_key);
    if (login.empty()) login = shared_login_for(url);
    if (!login.empty()) set_option(*user, login);
    return {};
  }

  parsed_command command_;
  context& in_;
  source source_ = source::current_profile;
  /// The file's properties, with their references resolved, and those of -X.
  client::properties file_;
  client::properties typed_;
};

}  // namespace

result<void> choose_cluster(CLI::App& root, context& in, const std::string& named_profile) {
  return cluster_chooser(root, in).run(named_profile);
}

}  // namespace moldau::cli
