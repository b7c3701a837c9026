// The audit events of changes to ACLs, quotas and users.

#include <fmt/format.h>

#include <array>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "core/wire/protocol/alter_client_quotas_request.hpp"
#include "core/wire/protocol/alter_client_quotas_response.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_request.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_response.hpp"
#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/delete_acls_request.hpp"
#include "core/wire/protocol/delete_acls_response.hpp"
#include "server/broker/auditing/changes.hpp"
#include "server/metadata/acls.hpp"
#include "server/metadata/scram.hpp"

namespace moldau::broker {
namespace {

using security::audit::json_line;

/// An ACL or a filter, in which null matches everything.
struct audited_acl {
  std::int8_t resource_type;
  std::optional<std::string_view> resource;
  std::int8_t pattern_type;
  std::optional<std::string_view> principal;
  std::optional<std::string_view> host;
  std::int8_t operation;
  std::int8_t permission;
};

/// The protocol's codes begin at 1.
std::string_view audited_code_name(std::span<const std::string_view> names, std::int8_t code) {
  return code >= 1 && code <= std::ssize(names) ? names[static_cast<std::size_t>(code) - 1] : "Unknown";
}

void audit_acl(const change_exchange& of, std::string_view action, const audited_acl& acl, std::optional<errc> code) {
  static constexpr std::array<std::string_view, 4> patterns{"Any", "Match", "Literal", "Prefixed"};
  static constexpr std::array<std::string_view, 3> permissions{"Any", "Deny", "Allow"};
  const std::string_view type = name_of(static_cast<metadata::acl_resource>(acl.resource_type));
  audit_change(of, {action, type, acl.resource.value_or(""), code}, [&](json_line& line) {
    line.open_object("acl").text("pattern", audited_code_name(patterns, acl.pattern_type));
    line.text("principal", acl.principal).text("host", acl.host);
    line.text("operation", name_of(static_cast<metadata::acl_operation>(acl.operation)));
    line.text("permission", audited_code_name(permissions, acl.permission)).close();
  });
}

using audited_entity = std::set<std::pair<std::string_view, std::optional<std::string_view>>>;

template <typename Part>
audited_entity audited_entity_of(const std::vector<Part>& parts) {
  audited_entity out;
  for (const Part& one : parts) out.emplace(one.entity_type, one.entity_name);
  return out;
}

/// "client-id=app,user=<default>"
std::string audited_entity_name(const audited_entity& entity) {
  std::string out;
  for (const auto& [type, name] : entity) {
    out += fmt::format("{}{}={}", out.empty() ? "" : ",", type, name.value_or("<default>"));
  }
  return out;
}

std::string_view audited_scram_name(std::int8_t type) {
  const auto mechanism = metadata::scram_mechanism_of(type);
  return mechanism ? name(*mechanism) : "Unknown";
}

}  // namespace

void audit_create_acls(const change_exchange& of) {
  const auto messages = decode_exchange<wire::protocol::create_acls_request, wire::protocol::create_acls_response>(of);
  if (!messages) return;
  const auto& [asked, got] = *messages;
  for (std::size_t i = 0; i < asked.creations.size(); ++i) {
    const auto& one = asked.creations[i];
    audit_acl(of, "create_acl",
              {one.resource_type, one.resource_name, one.resource_pattern_type, one.principal, one.host, one.operation,
               one.permission_type},
              i < got.results.size() ? std::optional(got.results[i].error_code) : std::nullopt);
  }
}

void audit_delete_acls(const change_exchange& of) {
  const auto messages = decode_exchange<wire::protocol::delete_acls_request, wire::protocol::delete_acls_response>(of);
  if (!messages) return;
  const auto& [asked, got] = *messages;
  for (std::size_t i = 0; i < asked.filters.size(); ++i) {
    const auto code = i < got.filter_results.size() ? std::optional(got.filter_results[i].error_code) : std::nullopt;
    if (code != errc::none) {
      const auto& one = asked.filters[i];
      audit_acl(of, "delete_acl",
                {one.resource_type_filter, one.resource_name_filter, one.pattern_type_filter, one.principal_filter,
                 one.host_filter, one.operation, one.permission_type},
                code);
      continue;
    }
    for (const auto& one : got.filter_results[i].matching_acls) {
      audit_acl(of, "delete_acl",
                {one.resource_type, one.resource_name, one.pattern_type, one.principal, one.host, one.operation,
                 one.permission_type},
                one.error_code);
    }
  }
}

void audit_quotas(const change_exchange& of) {
  using namespace wire::protocol;
  const auto messages = decode_exchange<alter_client_quotas_request, alter_client_quotas_response>(of);
  if (!messages) return;
  change_results<audited_entity> results;
  for (const auto& one : messages->second.entries) results.add(audited_entity_of(one.entity), one.error_code);
  for (const auto& entry : messages->first.entries) {
    const audited_entity entity = audited_entity_of(entry.entity);
    metadata::quota_entity key;
    for (const auto& [type, name] : entity) key.emplace(type, name);
    const auto stored = of.before.client_quotas->find(key);
    const auto before = stored == of.before.client_quotas->end() ? metadata::quota_values() : stored->second;
    audit_change(of, {"alter_quotas", "Client", audited_entity_name(entity), results.of(entity)}, [&](json_line& line) {
      line.open_array("settings");
      for (const auto& one : entry.ops) {
        line.open_object({}).text("name", one.key);
        if (!one.remove) line.text("value", fmt::format("{}", one.value));
        const auto old = before.find(std::string(one.key));
        if (old != before.end()) line.text("old_value", fmt::format("{}", old->second));
        line.text("operation", one.remove ? "delete" : "set").close();
      }
      line.close();
    });
  }
}

void audit_users(const change_exchange& of) {
  using namespace wire::protocol;
  const auto messages =
      decode_exchange<alter_user_scram_credentials_request, alter_user_scram_credentials_response>(of);
  if (!messages) return;
  change_results<std::string_view> results;
  for (const auto& one : messages->second.results) results.add(one.user, one.error_code);
  const auto audit_user = [&](std::string_view action, std::string_view user, std::int8_t mechanism) {
    audit_change(of, {action, "User", user, results.of(user)},
                 [&](json_line& line) { line.text("mechanism", audited_scram_name(mechanism)); });
  };
  for (const auto& one : messages->first.deletions) audit_user("delete_password", one.name, one.mechanism);
  for (const auto& one : messages->first.upsertions) audit_user("set_password", one.name, one.mechanism);
}

}  // namespace moldau::broker
