#pragma once

#include <cstdint>
#include <string_view>

#include "moldau/core/result.hpp"
#include "server/broker/access/access_rule.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

class shard;

// The checks that handlers make. Without an authorizer they allow everything. Call them on the request's own core.

/// Whether a denial goes into the audit log. It doesn't where it only filters a list, or another privilege may do.
enum class audit : bool { no, yes };

/// Whether the request's client has the privilege on the named resource. The API's access rule must declare it.
[[nodiscard]] bool authorize(shard& at, request& what, privilege needed,
                             std::string_view name = metadata::cluster_resource_name, audit logged = audit::yes);
/// The same for a privilege on the cluster that makes checks of single resources unnecessary. A denial isn't logged.
[[nodiscard]] bool has_cluster_privilege(shard& at, request& what, privilege needed);
/// Whether the client has the privilege on at least one resource. A denial isn't logged.
[[nodiscard]] bool has_privilege_anywhere(shard& at, request& what, privilege needed);

/// For DescribeConfigs and both ways to alter configurations: `operation` on the topic, the group or the cluster that
/// a resource of this `ConfigResource.Type` belongs to. Errors: `authorization_error`.
[[nodiscard]] result<void> authorize_configs(shard& at, request& what, metadata::acl_operation operation,
                                             std::int8_t config_type, std::string_view name);

/// KIP-430: a bit for each operation that the client may perform on a topic, a group or the cluster.
[[nodiscard]] std::int32_t authorized_operations(shard& at, const request& what, metadata::acl_resource resource,
                                                 std::string_view name);
/// The same for the cluster; none unless the client may describe it.
[[nodiscard]] std::int32_t authorized_cluster_operations(shard& at, request& what);

/// Kafka's code for a denial of this privilege, with a sentence that names what is missing.
[[nodiscard]] error authorization_error(const request& what, privilege needed);

/// Puts `authorization_error` into a part of a response.
template <typename Part>
void deny(Part& part, request& what, privilege needed) {
  const error why = authorization_error(what, needed);
  part.error_code = why.code;
  if constexpr (requires { part.error_message; }) part.error_message = what.arena.store(std::string_view(why.message));
}

}  // namespace moldau::broker
