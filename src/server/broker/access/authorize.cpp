#include "server/broker/access/authorize.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <span>
#include <string>
#include <utility>

#include "core/base/assert.hpp"
#include "server/broker/access/authorizer.hpp"
#include "server/broker/api_table.hpp"
#include "server/broker/auditing/events.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

using metadata::acl_operation;
using metadata::acl_resource;

/// One request can name a million resources; the log gets this many of them, and this much of each name.
constexpr std::uint32_t audit_lines_per_request_max = 1'000;
constexpr std::size_t audited_name_bytes_max = 300;

access_request access_request_of(const request& what, privilege needed, std::string_view name) {
  return {.principal = what.peer->principal,
          .address = what.peer->address,
          .operation = needed.operation,
          .resource = needed.resource,
          .name = name};
}

std::string_view shortened(std::string_view text) {
  return text.substr(0, audited_name_bytes_max);
}

void log_denial(shard& at, request& what, const access_request& asked, const metadata::acl* by) {
  audit_request(
      at, what, security::audit::event_kind::denial, security::audit::outcome::denied,
      [&](security::audit::json_line& line) {
        line.text("operation", name_of(asked.operation)).text("resource_type", name_of(asked.resource));
        line.text("resource", asked.name).text("reason", by != nullptr ? "an ACL denies it" : "no ACL allows it");
      });
  const base::logger log = at.log().named("authorizer");
  const std::string_view api = what.api->info().name;
  if (++what.denials > audit_lines_per_request_max) {
    if (what.denials == audit_lines_per_request_max + 1) {
      log.warn("further denials in this {} request of {:?} aren't logged", api, shortened(asked.principal));
    }
    return;
  }
  std::string reason = "no ACL allows it";
  if (by != nullptr) {
    const bool is_prefix = static_cast<metadata::acl_pattern>(by->pattern_type) == metadata::acl_pattern::prefixed;
    reason = fmt::format("an ACL denies {} to {:?} on the {} {:?}", name_of(static_cast<acl_operation>(by->operation)),
                         shortened(by->principal), is_prefix ? "prefix" : "name", shortened(by->resource_name));
  }
  log.warn("denied {} on {} {:?} to {:?} at {} ({} request, client {:?}, listener {}): {}", name_of(asked.operation),
           name_of(asked.resource), shortened(asked.name), shortened(asked.principal), asked.address, api,
           shortened(what.client_id), what.peer->listener, reason);
}

std::span<const acl_operation> operations_on(acl_resource resource) {
  using enum acl_operation;
  static constexpr acl_operation of_topic[] = {read,  write,    create,           remove,
                                               alter, describe, describe_configs, alter_configs};
  static constexpr acl_operation of_group[] = {read, remove, describe, describe_configs, alter_configs};
  static constexpr acl_operation of_cluster[] = {create,           alter,         describe,        cluster_action,
                                                 describe_configs, alter_configs, idempotent_write};
  if (resource == acl_resource::topic) return of_topic;
  if (resource == acl_resource::group) return of_group;
  MOLDAU_ASSERT(resource == acl_resource::cluster);
  return of_cluster;
}

}  // namespace

bool authorize(shard& at, request& what, privilege needed, std::string_view name, audit logged) {
  MOLDAU_ASSERT(what.api != nullptr && what.api->access.declares(needed));
  const authorizer* rules = at.view().access.get();
  const access_request asked = access_request_of(what, needed, name);
  const authorizer::decision decided = rules == nullptr ? authorizer::decision{.allowed = true} : rules->decide(asked);
  if (decided.allowed && needed.resource == acl_resource::topic) audit_topic_access(at, what, name);
  if (!decided.allowed && logged == audit::yes) log_denial(at, what, asked, decided.by);
  return decided.allowed;
}

bool has_cluster_privilege(shard& at, request& what, privilege needed) {
  MOLDAU_ASSERT(needed.resource == acl_resource::cluster);
  return authorize(at, what, needed, metadata::cluster_resource_name, audit::no);
}

bool has_privilege_anywhere(shard& at, request& what, privilege needed) {
  MOLDAU_ASSERT(what.api != nullptr && what.api->access.declares(needed));
  const authorizer* rules = at.view().access.get();
  return rules == nullptr || rules->allows_any(access_request_of(what, needed, {}));
}

result<void> authorize_configs(shard& at, request& what, acl_operation operation, std::int8_t config_type,
                               std::string_view name) {
  const auto type = static_cast<metadata::config_resource_type>(config_type);
  privilege needed{operation, acl_resource::cluster};
  if (type == metadata::config_resource_type::topic) {
    needed.resource = acl_resource::topic;
  } else if (type == metadata::config_resource_type::group) {
    needed.resource = acl_resource::group;
  } else {
    name = metadata::cluster_resource_name;
  }
  if (authorize(at, what, needed, name)) return {};
  return std::unexpected<error>(authorization_error(what, needed));
}

std::int32_t authorized_operations(shard& at, const request& what, acl_resource resource, std::string_view name) {
  const authorizer* rules = at.view().access.get();
  std::uint32_t bits = 0;
  for (const acl_operation one : operations_on(resource)) {
    if (rules == nullptr || rules->decide(access_request_of(what, {one, resource}, name)).allowed) {
      bits |= 1U << static_cast<std::uint8_t>(one);
    }
  }
  return static_cast<std::int32_t>(bits);
}

std::int32_t authorized_cluster_operations(shard& at, request& what) {
  if (!has_cluster_privilege(at, what, privileges::inspect_cluster)) return 0;
  return authorized_operations(at, what, acl_resource::cluster, metadata::cluster_resource_name);
}

error authorization_error(const request& what, privilege needed) {
  const auto denied = [&](errc code, std::string_view resource) {
    return error{code, fmt::format("{} needs the permission {} on {}.", shortened(what.peer->principal),
                                   name_of(needed.operation), resource)};
  };
  switch (needed.resource) {
    case acl_resource::topic:
      return denied(errc::topic_authorization_failed, "this topic");
    case acl_resource::group:
      return denied(errc::group_authorization_failed, "this group");
    case acl_resource::transactional_id:
      return denied(errc::transactional_id_authorization_failed, "this transactional id");
    default:
      return denied(errc::cluster_authorization_failed, "the cluster");
  }
}

}  // namespace moldau::broker
