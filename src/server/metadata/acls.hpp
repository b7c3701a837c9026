#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "moldau/core/result.hpp"
#include "server/metadata/image.hpp"

namespace moldau::metadata {

// The parts of an ACL, numbered as in Kafka's requests and records. `any` and `match` appear in filters only.

enum class acl_resource : std::int8_t { any = 1, topic, group, cluster, transactional_id, delegation_token, user };
enum class acl_pattern : std::int8_t { any = 1, match, literal, prefixed };
enum class acl_permission : std::int8_t { any = 1, deny, allow };
enum class acl_operation : std::int8_t {
  any = 1,
  all,
  read,
  write,
  create,
  remove,
  alter,
  describe,
  cluster_action,
  describe_configs,
  alter_configs,
  idempotent_write,
  create_tokens,
  describe_tokens,
  two_phase_commit,
};

/// The only name of the cluster resource.
inline constexpr std::string_view cluster_resource_name = "kafka-cluster";
/// As a literal resource name or as a host, it stands for all.
inline constexpr std::string_view acl_wildcard = "*";

/// As Kafka's tools print them: "Topic", "DescribeConfigs".
[[nodiscard]] std::string_view name_of(acl_resource resource);
[[nodiscard]] std::string_view name_of(acl_operation operation);

/// Selects ACLs for DescribeAcls and DeleteAcls. A text that is absent selects all.
struct acl_filter {
  acl_resource resource = acl_resource::any;
  std::optional<std::string_view> name;
  acl_pattern pattern = acl_pattern::any;
  std::optional<std::string_view> principal;
  std::optional<std::string_view> host;
  acl_operation operation = acl_operation::any;
  acl_permission permission = acl_permission::any;

  /// From the fields that both requests share.
  template <typename Fields>
  [[nodiscard]] static acl_filter from(const Fields& fields) {
    return {.resource = static_cast<acl_resource>(fields.resource_type_filter),
            .name = fields.resource_name_filter,
            .pattern = static_cast<acl_pattern>(fields.pattern_type_filter),
            .principal = fields.principal_filter,
            .host = fields.host_filter,
            .operation = static_cast<acl_operation>(fields.operation),
            .permission = static_cast<acl_permission>(fields.permission_type)};
  }

  /// Errors: `invalid_request` for a number that Kafka doesn't define.
  [[nodiscard]] result<void> check() const;
  [[nodiscard]] bool matches(const acl& candidate) const;
};

/// Whether an ACL's host is the wildcard, an IP address or a range of them. A host name matches no client.
[[nodiscard]] bool can_match_a_client(std::string_view host);

/// Errors: `invalid_request`, with the reason why this can't be stored; `unsupported_version` for a range of addresses
/// in a cluster whose `metadata_version` has none.
[[nodiscard]] result<void> check_new_acl(const acl& wanted, std::int16_t metadata_version);

}  // namespace moldau::metadata
