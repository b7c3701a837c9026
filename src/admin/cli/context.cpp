#include "admin/cli/context.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <atomic>
#include <cctype>
#include <ranges>

#include "admin/cli/connection_advice.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/io/io_systemd.hpp"
#include "admin/cli/jaas_login.hpp"
#include "core/config/property_parser.hpp"

namespace moldau::cli {
namespace {

bool is_registry_property(std::string_view name) {
  return name.starts_with("schema.registry.") || name.starts_with("basic.auth.") || name.starts_with("bearer.auth.");
}

}  // namespace

result<std::map<std::string, std::string>> parse_pairs(const std::vector<std::string>& pairs) {
  std::map<std::string, std::string> out;
  for (const std::string& pair : pairs) {
    const std::size_t at = pair.find('=');
    if (at == std::string::npos || at == 0) {
      return fail(errc::invalid_argument, fmt::format("'{}' should be name=value", pair));
    }
    out[pair.substr(0, at)] = pair.substr(at + 1);
  }
  return out;
}

result<client::properties> read_client_file(const std::string& path, client::properties* of_registry) {
  const auto text = io::read_file(path);
  if (!text) return fail(errc::invalid_argument, text.error().message);
  const config::parsed_properties parsed = config::parse_properties(*text);
  if (!parsed.mistakes.empty()) return fail(errc::invalid_argument, config::to_text(parsed.mistakes, path));
  client::properties out;
  for (const config::property_line& line : parsed.properties) {
    if (is_registry_property(line.key)) {
      if (of_registry != nullptr) (*of_registry)[line.key] = line.value;
      continue;
    }
    // A line that lost its backslash makes a key out of the middle of a secret, so the key isn't shown.
    const bool is_name = line.key.contains('.') && std::ranges::all_of(line.key, [](unsigned char letter) {
                           return std::isalnum(letter) != 0 || letter == '.' || letter == '_' || letter == '-';
                         });
    if (!is_name && line.key != "acks" && line.key != "retries" && line.key != "partitioner") {
      return fail(errc::invalid_argument, fmt::format("{}:{}: this line sets no client property; if it continues the "
                                                      "line above, end that one with a backslash",
                                                      path, line.line));
    }
    // The file may be an application's: reading with its group would take that application's records away.
    if (line.key == "group.id" || line.key == "group.instance.id" || line.key == "auto.offset.reset") {
      io::note(fmt::format("{} in {} has no effect: use the options -g and -o", line.key, path));
      continue;
    }
    out[line.key] = line.value;
  }
  return out;
}

result<client::properties> context::client_properties() const {
  client::properties out;
  out["bootstrap.servers"] = bootstrap;
  out["client.id"] = "moldau-cli";
  out["default.api.timeout.ms"] = std::to_string(timeout_ms);
  out["request.timeout.ms"] = std::to_string(timeout_ms);
  if (!config_file.empty()) {
    if (!file_properties) {
      MOLDAU_TRY_ASSIGN(file_properties, read_client_file(config_file, &file_registry_properties));
    }
    for (const auto& [name, value] : *file_properties) {
      const bool is_timeout = name == "default.api.timeout.ms" || name == "request.timeout.ms";
      if (!(is_timeout && is_timeout_given) && !(name == "bootstrap.servers" && is_bootstrap_given)) out[name] = value;
    }
  }
  MOLDAU_TRY_ASSIGN(const auto given_by_user, parse_pairs(properties));
  remove_replaced_login(out, {given_by_user.begin(), given_by_user.end()});
  for (const auto& [name, value] : given_by_user) {
    if (!is_registry_property(name)) out[name] = value;
  }
  // These are a profile's settings for the tool itself.
  for (const char* name : {"moldau.connect.url", "moldau.connect.user", "moldau.share.login"}) out.erase(name);
  MOLDAU_TRY_ASSIGN(out, with_provided_values(std::move(out)));
  return with_jaas_login(std::move(out));
}

result<client::properties> context::registry_properties() const {
  // This reads the file.
  MOLDAU_TRY(client_properties());
  MOLDAU_TRY_ASSIGN(const auto given_by_user, parse_pairs(properties));
  client::properties out = file_registry_properties;
  const auto add = [&](const auto& from) {
    for (const auto& [name, value] : from) {
      if (is_registry_property(name) || name.starts_with("config.providers")) out[name] = value;
    }
  };
  if (file_properties) add(*file_properties);
  add(given_by_user);
  if (!registry_url.empty()) out["schema.registry.url"] = registry_url;
  out.try_emplace("schema.registry.url", "http://localhost:8081");
  out.try_emplace("http.read.timeout.ms", std::to_string(timeout_ms));
  out.try_emplace("max.retries", "0");
  return with_provided_values(std::move(out));
}

result<client::properties> with_provided_values(client::properties given) {
  if (!given.contains("config.providers")) return given;
  const config::config_providers::settings all(given.begin(), given.end());
  MOLDAU_TRY_ASSIGN(const auto providers, config::config_providers::make(all, io::provider_sources()));
  client::properties out;
  for (const auto& [name, value] : given) {
    if (config::config_providers::is_own_property(name)) continue;
    MOLDAU_TRY_ASSIGN(out[name], providers.resolve(value));
  }
  return out;
}

result<client::client_options> context::client_options() const {
  MOLDAU_TRY_ASSIGN(const auto all, client_properties());
  MOLDAU_TRY_ASSIGN(auto out, client::client_options::from_properties(all));
  note_silence(out, out.api_timeout_ms);
  return out;
}

std::string bytes_within(std::int64_t time_ms) {
  constexpr std::int64_t bytes_per_ms = 280;
  // A record may be as large as max.request.size, a mebibyte, and needs some room around it.
  return std::to_string(std::clamp<std::int64_t>(time_ms, 7'500, 120'000) * bytes_per_ms);
}

namespace {
/// By the note, or by the failure if that is sooner: a client may outlive its command's last word.
std::atomic<bool> is_silence_told = false;
}  // namespace

void note_silence(client::client_options& of, std::int64_t within_ms) {
  of.statistics_interval_ms = 1'000;
  of.on_statistics = [within_ms, servers = fmt::format("{}", fmt::join(of.bootstrap_servers, ",")),
                      silent_looks = 0](const client::statistics& counted) mutable {
    const auto answers = [](const client::broker_statistics& broker) { return broker.responses > 0; };
    // A producer turns to nobody before its first record; and the first look may come right behind a question.
    if (counted.brokers.empty() || std::ranges::any_of(counted.brokers, answers) || ++silent_looks < 2) return;
    if (is_silence_told.exchange(true)) return;
    io::note(fmt::format("no answer from {} yet: trying for {:g} s in all", servers,
                         static_cast<double>(within_ms) / 1000.0));
  };
}

void options_reader::add(const error& why) {
  for (const auto line : std::views::split(why.message, '\n')) {
    // What several clients share is wrong for each of them.
    const std::string mistake(line.begin(), line.end());
    if (std::ranges::find(mistakes_, mistake) == mistakes_.end()) mistakes_.push_back(mistake);
  }
}

result<void> options_reader::finish() const {
  if (mistakes_.empty()) return {};
  return fail(errc::invalid_argument, fmt::format("{}", fmt::join(mistakes_, "\n")));
}

namespace {

bool is_unreachable(errc code) {
  return code == errc::network_exception || code == errc::timed_out || code == errc::broker_not_available;
}

/// What a person can do about it, where that isn't in the sentence already.
std::string_view advice(errc code) {
  if (is_unreachable(code)) return "is the broker running, and is this its address?";
  switch (code) {
    case errc::unsupported_version:
      return "the broker doesn't support this";
    case errc::topic_already_exists:
      return "'moldau topic describe' shows it, 'moldau topic alter' changes it";
    case errc::unknown_topic_or_partition:
      return "'moldau topic list' shows the existing topics";
    case errc::invalid_replication_factor:
      return "there must be as many brokers as replicas: see 'moldau cluster describe'";
    case errc::group_id_not_found:
      return "'moldau group list' shows the existing groups";
    case errc::topic_authorization_failed:
    case errc::group_authorization_failed:
    case errc::cluster_authorization_failed:
      return "this user isn't allowed to do it";
    default:
      return {};
  }
}

void tell(const error& why, std::string_view doing) {
  is_silence_told = true;
  io::clear_progress();
  const std::string_view words = why.message.empty() ? name(why.code) : std::string_view(why.message);
  if (doing.empty()) {
    io::tell_error(fmt::format("moldau: {}\n", words));
  } else {
    io::tell_error(fmt::format("moldau: {}: {}\n", doing, words));
  }
}

void tell_hint(std::string_view hint) {
  if (!hint.empty()) io::tell_error(fmt::format("  {}\n", hint));
}

}  // namespace

int report(const error& why, std::string_view doing) {
  tell(why, doing);
  tell_hint(advice(why.code));
  return why.code == errc::invalid_argument ? exit_usage : exit_failed;
}

int report(const context& in, const error& why, std::string_view doing) {
  if (!is_unreachable(why.code)) return report(why, doing);
  tell(why, doing);
  tell_hint(advice_on_connecting(in));
  return exit_failed;
}

int report_usage(std::string_view sentence) {
  io::tell_error(fmt::format("moldau: {}\n", sentence));
  return exit_usage;
}

}  // namespace moldau::cli
