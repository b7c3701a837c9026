#include <fmt/format.h>

#include <charconv>
#include <cmath>
#include <cstdint>
#include <map>
#include <string_view>

#include "admin/cli/admin/access_commands.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/units.hpp"

namespace moldau::cli {
namespace {

constexpr std::string_view no_quota_entity =
    "name the clients: --user, --default-user, --client-id, --default-client-id, --ip or --default-ip";
/// Quotas travel as floating-point numbers, which hold larger ones inexactly.
constexpr std::uint64_t quota_value_max = std::uint64_t{1} << 53U;

client::quota_entity quota_entity_from(const quota_arguments& told) {
  client::quota_entity out;
  if (told.user || told.default_user) out.emplace("user", told.user);
  if (told.client_id || told.default_client_id) out.emplace("client-id", told.client_id);
  if (told.ip || told.default_ip) out.emplace("ip", told.ip);
  return out;
}

/// Errors: a sentence for the usage message.
result<double> parse_quota_value(const std::string& key, const std::string& text) {
  if (key == "request_percentage" || key == "controller_mutation_rate") {
    double value = 0;
    const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (code == std::errc() && end == text.data() + text.size() && value > 0 && std::isfinite(value)) return value;
    return fail(errc::invalid_argument, fmt::format("{} takes a number above 0, not '{}'", key, text));
  }
  std::uint64_t value = 0;
  const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (code != std::errc() || end != text.data() + text.size() || value == 0 || value > quota_value_max) {
    return fail(errc::invalid_argument,
                fmt::format("{} takes a whole number from 1 to {}, not '{}'", key, quota_value_max, text));
  }
  return static_cast<double>(value);
}

std::string quota_entity_text(const client::quota_entity& entity) {
  std::string out;
  // Backwards, so that the user comes before the client id.
  for (auto part = entity.rbegin(); part != entity.rend(); ++part) {
    out += fmt::format("{}{}={}", out.empty() ? "" : ",", part->first, part->second.value_or("<default>"));
  }
  return out;
}

int print_quotas(const context& in, client::admin& admin, const client::quota_filter& only) {
  const auto found = admin.describe_client_quotas(only).get();
  if (!found) return report(in, found.error(), "listing the quotas");
  json as_json = json::array();
  table as_table({"CLIENTS", "QUOTA", "VALUE"});
  for (const auto& [entity, values] : *found) {
    json names = json::object();
    for (const auto& [type, name] : entity) names[type] = name ? json(*name) : json();
    as_json.push_back({{"entity", names}, {"quotas", values}});
    for (const auto& [key, value] : values) as_table.add({quota_entity_text(entity), key, fmt::format("{}", value)});
  }
  if (in.output == output_form::json) {
    print_json(as_json);
  } else {
    fmt::print("{}", as_table.to_text());
  }
  return exit_ok;
}

/// Prints the quotas that the entity has afterwards.
int change_quotas(const context& in, client::admin& admin, const client::quota_entity& entity,
                  const client::quota_changes& changes) {
  const auto done = admin.alter_client_quotas({{entity, changes}}).get();
  if (!done) return report(in, done.error(), "changing the quotas");
  if (const result<void>& outcome = done->at(entity); !outcome)
    return report(in, outcome.error(), "changing the quotas");
  return print_quotas(in, admin, {.named = entity, .strict = true});
}

}  // namespace

int quota_list(const context& in, const quota_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  return print_quotas(in, *admin, {.named = quota_entity_from(told)});
}

int quota_set(const context& in, const quota_arguments& told) {
  const client::quota_entity entity = quota_entity_from(told);
  if (entity.empty()) return report_usage(no_quota_entity);
  if (told.user && told.user->starts_with("User:")) return report_usage("--user takes the name without 'User:'");
  const auto pairs = parse_properties_with_units(told.quotas);
  if (!pairs) return report(pairs.error());
  client::quota_changes changes;
  for (const auto& [key, text] : *pairs) {
    const auto value = parse_quota_value(key, text);
    if (!value) return report_usage(value.error().message);
    changes.emplace(key, *value);
  }
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  return change_quotas(in, *admin, entity, changes);
}

int quota_remove(const context& in, const quota_arguments& told) {
  const client::quota_entity entity = quota_entity_from(told);
  if (entity.empty()) return report_usage(no_quota_entity);
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  auto found = admin->describe_client_quotas({.named = entity, .strict = true}).get();
  if (!found) return report(in, found.error(), "listing the quotas");
  const client::quota_values& present = (*found)[entity];
  client::quota_changes changes;
  for (const std::string& key : told.quotas) {
    if (!present.contains(key))
      return report({errc::not_found, fmt::format("{} has no quota {}", quota_entity_text(entity), key)});
    changes.emplace(key, std::nullopt);
  }
  if (told.quotas.empty()) {
    for (const auto& [key, value] : present) changes.emplace(key, std::nullopt);
  }
  if (changes.empty()) return report({errc::not_found, fmt::format("{} has no quotas", quota_entity_text(entity))});
  return change_quotas(in, *admin, entity, changes);
}

}  // namespace moldau::cli
