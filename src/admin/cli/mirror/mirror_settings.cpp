// Reads the properties file of `moldau mirror --config`, and joins it with the command line.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/mirror/mirror.hpp"
#include "admin/cli/mirror/mirror_commands.hpp"
#include "admin/mirror/topics.hpp"
#include "core/base/nearest.hpp"
#include "core/config/property_parser.hpp"
#include "core/config/text.hpp"

namespace moldau::cli {
namespace {

constexpr std::array<std::string_view, 15> mirror_file_keys{
    "topics",         "topics.regex", "topics.exclude",     "replication.factor",  "rate.limit.bytes",
    "copy.groups",    "copy.acls",    "commit.interval.ms", "refresh.interval.ms", "metrics.listener",
    "strict.history", "groups.regex", "groups.exclude",     "principals.exclude",  "strict.groups"};

struct mirror_file {
  client::properties source;
  client::properties destination;
  client::properties own;

  [[nodiscard]] std::string text(std::string_view key) const {
    const auto found = own.find(key);
    return found == own.end() ? "" : std::string(config::trimmed(found->second));
  }
  [[nodiscard]] result<std::int64_t> number(std::string_view key, std::int64_t fallback, std::int64_t most) const {
    const std::string given = text(key);
    if (given.empty()) return fallback;
    std::int64_t value = 0;
    const auto [end, code] = std::from_chars(given.data(), given.data() + given.size(), value);
    if (code == std::errc() && end == given.data() + given.size() && value > 0 && value <= most) return value;
    return fail(errc::invalid_argument,
                fmt::format("{}: '{}' should be a whole number from 1 to {}", key, given, most));
  }
  [[nodiscard]] result<bool> is_on(std::string_view key, bool fallback = true) const {
    const std::string given = text(key);
    if (given.empty()) return fallback;
    if (config::equal_ignoring_case(given, "true")) return true;
    if (config::equal_ignoring_case(given, "false")) return false;
    return fail(errc::invalid_argument, fmt::format("{}: '{}' should be true or false", key, given));
  }
};

result<mirror_file> read_mirror_file(const std::string& path) {
  mirror_file out;
  if (path.empty()) return out;
  const auto text = io::read_file(path);
  if (!text) return fail(errc::invalid_argument, text.error().message);
  const config::parsed_properties parsed = config::parse_properties(*text);
  if (!parsed.mistakes.empty()) return fail(errc::invalid_argument, config::to_text(parsed.mistakes, path));
  for (const config::property_line& line : parsed.properties) {
    const std::string rest = line.key.substr(line.key.find('.') + 1);
    if (line.key.starts_with("source.")) {
      out.source[rest] = line.value;
    } else if (line.key.starts_with("destination.")) {
      out.destination[rest] = line.value;
    } else if (std::ranges::count(mirror_file_keys, line.key) > 0) {
      out.own[line.key] = line.value;
    } else {
      // A line that lost its backslash makes a key out of a secret, so the key isn't shown.
      const std::string_view near = base::nearest(line.key, mirror_file_keys);
      return fail(errc::invalid_argument,
                  fmt::format("{}:{}: the mirror has no such property; {}", path, line.line,
                              near.empty() ? "those of a client begin with 'source.' or 'destination.'"
                                           : fmt::format("did you mean {}?", near)));
    }
  }
  return out;
}

result<client::client_options> make_site_options(const context& in, std::string_view role, std::string servers,
                                                 const client::properties& from_file, const std::string& own_file,
                                                 const std::vector<std::string>& own_properties) {
  if (servers.empty() && from_file.contains("bootstrap.servers")) servers = from_file.at("bootstrap.servers");
  if (config::trimmed(servers).empty()) {
    return fail(errc::invalid_argument,
                fmt::format("name the {0}'s brokers, on the command line or as {0}.bootstrap.servers", role));
  }
  std::vector<std::string> pairs;
  for (const auto& [name, value] : from_file) pairs.push_back(fmt::format("{}={}", name, value));
  for (const auto* given : {&in.properties, &own_properties}) pairs.insert(pairs.end(), given->begin(), given->end());
  MOLDAU_TRY_ASSIGN(const auto properties, mirroring::properties_of_side(in, servers, own_file, pairs));
  auto out = client::client_options::from_properties(properties);
  if (!out) return fail(out.error().code, fmt::format("the {}: {}", role, out.error().message));
  for (const std::string& name : std::exchange(out->ignored_properties, {}))
    io::note(fmt::format("the {}'s property {} has no effect on this mirror", role, name));
  return out;
}

result<mirror::scope> make_scope(const mirror_arguments& told, const offset_mirror_arguments& more,
                                 const mirror_file& file) {
  mirror::scope out{.topics = told.topics, .patterns = told.patterns, .excluded = told.excluded};
  if (out.topics.empty() && out.patterns.empty()) {
    for (const auto& name : config::split_list(file.text("topics"))) out.topics.emplace_back(name);
    if (!file.text("topics.regex").empty()) out.patterns.push_back(file.text("topics.regex"));
  }
  if (!file.text("topics.exclude").empty()) out.excluded.push_back(file.text("topics.exclude"));
  MOLDAU_TRY_ASSIGN(const bool has_groups, file.is_on("copy.groups"));
  MOLDAU_TRY_ASSIGN(const bool has_acls, file.is_on("copy.acls"));
  out.has_groups = has_groups && !more.leaves_groups_out;
  out.has_acls = has_acls && !more.leaves_acls_out;
  out.groups = more.groups;
  out.excluded_groups = more.excluded_groups;
  out.excluded_principals = more.excluded_principals;
  const auto add_from_file = [&](std::string_view key, std::vector<std::string>& to) {
    if (!file.text(key).empty()) to.push_back(file.text(key));
  };
  if (out.groups.empty()) add_from_file("groups.regex", out.groups);
  add_from_file("groups.exclude", out.excluded_groups);
  add_from_file("principals.exclude", out.excluded_principals);
  MOLDAU_TRY(copy::name_filter::make(out));
  MOLDAU_TRY(copy::name_filter::of_groups(out));
  MOLDAU_TRY(copy::name_filter::of_principals(out));
  return out;
}

result<mirror::service_options> make_service_options(const mirror_arguments& told, const offset_mirror_arguments& more,
                                                     const mirror_file& file) {
  constexpr std::int64_t interval_max_ms = 86'400'000;
  mirror::service_options out{.runs_once = told.once};
  MOLDAU_TRY_ASSIGN(out.copied, make_scope(told, more, file));
  MOLDAU_TRY_ASSIGN(out.has_strict_history, file.is_on("strict.history", false));
  MOLDAU_TRY_ASSIGN(out.has_strict_groups, file.is_on("strict.groups", false));
  MOLDAU_TRY_ASSIGN(const std::int64_t replicas, file.number("replication.factor", 0, INT16_MAX));
  MOLDAU_TRY_ASSIGN(const std::int64_t rate, file.number("rate.limit.bytes", 0, INT64_MAX));
  MOLDAU_TRY_ASSIGN(const auto commit_ms, file.number("commit.interval.ms", out.commit_interval_ms, interval_max_ms));
  MOLDAU_TRY_ASSIGN(const auto refresh_ms,
                    file.number("refresh.interval.ms", out.refresh_interval_ms, interval_max_ms));
  if (told.replication_factor.value_or(1) < 1)
    return fail(errc::invalid_argument, "--replication-factor must be 1 or more");
  out.replication_factor = told.replication_factor.value_or(static_cast<std::int16_t>(replicas));
  out.bytes_per_second = more.bytes_per_second.value_or(rate);
  out.commit_interval_ms = more.commit_ms.value_or(commit_ms);
  out.refresh_interval_ms = more.refresh_ms.value_or(refresh_ms);
  if (std::max(out.commit_interval_ms, out.refresh_interval_ms) > interval_max_ms)
    return fail(errc::invalid_argument, "an interval must not be longer than a day");
  const std::string listener = more.metrics_listener.empty() ? file.text("metrics.listener") : more.metrics_listener;
  if (!listener.empty()) {
    MOLDAU_TRY_ASSIGN(out.metrics_listener, client::parse_server(listener));
  }
  return out;
}

}  // namespace

result<offset_mirror_settings> offset_mirror_settings::make(const context& in, const mirror_arguments& told,
                                                            const offset_mirror_arguments& more, bool needs_source) {
  MOLDAU_TRY_ASSIGN(const mirror_file file, read_mirror_file(more.file));
  offset_mirror_settings out;
  MOLDAU_TRY_ASSIGN(out.service, make_service_options(told, more, file));
  const std::string source = more.clusters.size() > 1 ? more.clusters.front() : told.source;
  std::string destination = more.clusters.empty() ? told.destination : more.clusters.back();
  if (destination.empty() && !needs_source && (in.is_bootstrap_given || more.file.empty())) destination = in.bootstrap;
  if (needs_source) {
    MOLDAU_TRY_ASSIGN(out.sites.source,
                      make_site_options(in, "source", source, file.source, told.source_config, told.source_properties));
  }
  MOLDAU_TRY_ASSIGN(out.sites.destination, make_site_options(in, "destination", destination, file.destination,
                                                             told.destination_config, told.destination_properties));
  return out;
}

}  // namespace moldau::cli
