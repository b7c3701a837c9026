#include "admin/kafka_tools/client_configs.hpp"

#include <fmt/ranges.h>

#include <cstdlib>

#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "core/config/text.hpp"
#include "core/values/java_text.hpp"

namespace moldau::kafka_tools {
namespace {

std::string quota_type(const config_entity& entity) {
  if (entity.type == "ips") return "ip";
  return entity.type == "users" ? "user" : "client-id";
}

client::quota_entity quota_entity_of(const std::vector<config_entity>& entities) {
  client::quota_entity out;
  for (const config_entity& entity : entities) {
    if (entity.name) out[quota_type(entity)] = entity.name->empty() ? std::nullopt : entity.name;
  }
  return out;
}

/// Only a user with a name of its own has credentials.
bool may_have_credentials(const std::vector<config_entity>& entities) {
  return entities.size() == 1 && entities.front().type == "users" && entities.front().name != "";
}

std::optional<client::scram_mechanism> scram_mechanism_of(std::string_view name) {
  if (name == "SCRAM-SHA-256") return client::scram_mechanism::sha_256;
  if (name == "SCRAM-SHA-512") return client::scram_mechanism::sha_512;
  return std::nullopt;
}

/// Reads "iterations=8192,password=secret". The password may contain commas.
result<void> read_credential(std::string_view text, client::user_change& into) {
  constexpr std::string_view iterations = "iterations=";
  constexpr std::string_view password = "password=";
  if (const auto comma = text.find(','); text.starts_with(iterations) && comma != std::string_view::npos) {
    MOLDAU_TRY_ASSIGN(into.iterations, parse_number<std::int32_t>(text.substr(0, comma).substr(iterations.size()),
                                                                  "the SCRAM iterations"));
    text.remove_prefix(comma + 1);
  }
  if (!text.starts_with(password)) return usage_error("write a credential as [iterations=N,password=SECRET]");
  into.password = text.substr(password.size());
  return {};
}

result<void> describe_credentials(client::admin& admin, const std::optional<std::string>& user) {
  MOLDAU_TRY_ASSIGN(const auto users,
                    admin.describe_users(user ? std::vector{*user} : std::vector<std::string>()).get());
  for (const auto& [name, credentials] : users) {
    if (!credentials && credentials.error().code == errc::resource_not_found) continue;
    if (!credentials) return std::unexpected(credentials.error());
    std::vector<std::string> parts;
    for (const client::scram_credential_info& one : *credentials) {
      const int bits = one.mechanism == client::scram_mechanism::sha_256 ? 256 : 512;
      parts.push_back(fmt::format("SCRAM-SHA-{}=iterations={}", bits, one.iterations));
    }
    print_out("SCRAM credential configs for user-principal '{}' are {}\n", name, fmt::join(parts, ", "));
  }
  return {};
}

}  // namespace

result<property_map> parse_config_list(std::string_view text) {
  property_map out;
  while (!text.empty()) {
    const std::size_t equals = text.find('=');
    const std::string name(config::trimmed(text.substr(0, equals)));
    if (equals == std::string_view::npos || name.empty() || name.contains(',')) {
      return usage_error("write configs as key=value, or as key=[a,b] if the value has commas");
    }
    text = config::trimmed(text.substr(equals + 1));
    std::size_t end = text.find(',');
    if (text.starts_with('[')) {
      const std::size_t bracket = text.contains("],") ? text.find("],") : text.size() - 1;
      if (text[bracket] != ']') return usage_error(fmt::format("the value of {} lacks its closing bracket", name));
      out[name] = config::trimmed(text.substr(1, bracket - 1));
      end = bracket + 1;
    } else {
      out[name] = config::trimmed(text.substr(0, end));
    }
    text.remove_prefix(end < text.size() ? end + 1 : text.size());
  }
  return out;
}

result<void> describe_client_configs(client::admin& admin, const std::vector<config_entity>& entities) {
  client::quota_filter filter{.named = quota_entity_of(entities), .strict = true};
  for (const config_entity& entity : entities) {
    if (!entity.name) filter.types.insert(quota_type(entity));
  }
  MOLDAU_TRY_ASSIGN(const auto quotas, admin.describe_client_quotas(filter).get());
  for (const auto& [entity, values] : quotas) {
    std::vector<std::string> owners;
    for (const auto& [type, label] : {std::pair{"user", "user-principal"}, {"client-id", "client-id"}, {"ip", "ip"}}) {
      if (const auto found = entity.find(type); found != entity.end()) {
        owners.push_back(found->second ? fmt::format("{} '{}'", label, *found->second)
                                       : fmt::format("the default {}", label));
      }
    }
    std::vector<std::string> parts;
    for (const auto& [name, value] : values) parts.push_back(name + "=" + values::java_double(value));
    print_out("Quota configs for {} are {}\n", fmt::join(owners, ", "), fmt::join(parts, ", "));
  }
  return may_have_credentials(entities) ? describe_credentials(admin, entities.front().name) : result<void>();
}

result<void> alter_client_configs(client::admin& admin, const std::vector<config_entity>& entities,
                                  const property_map& added, const std::vector<std::string>& deleted) {
  std::map<std::string, std::optional<std::string>> changes(added.begin(), added.end());
  for (const std::string& name : deleted) changes[name] = std::nullopt;
  std::vector<client::user_change> credentials;
  client::quota_changes quotas;
  for (const auto& [name, value] : changes) {
    if (const auto mechanism = scram_mechanism_of(name)) {
      if (!may_have_credentials(entities)) return usage_error("SCRAM credentials belong to one user with a name");
      credentials.push_back({.user = *entities.front().name, .mechanism = *mechanism});
      if (value) MOLDAU_TRY(read_credential(*value, credentials.back()));
    } else if (value) {
      char* end = nullptr;
      quotas[name] = std::strtod(value->c_str(), &end);
      if (value->empty() || *end != '\0') return usage_error(fmt::format("the quota {} must be a number", name));
    } else {
      quotas[name] = std::nullopt;
    }
  }
  if (!quotas.empty() && !credentials.empty()) return usage_error("alter quotas and SCRAM credentials separately");
  if (quotas.empty()) return first_error(admin.alter_users(std::move(credentials)).get());
  return first_error(admin.alter_client_quotas({{quota_entity_of(entities), quotas}}).get());
}

}  // namespace moldau::kafka_tools
