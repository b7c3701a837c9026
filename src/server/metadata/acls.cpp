#include "server/metadata/acls.hpp"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <initializer_list>
#include <utility>

#include "server/metadata/address_range.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {
namespace {

template <typename Enum>
bool is_between(Enum value, Enum first, Enum last) {
  return value >= first && value <= last;
}

template <typename Enum>
bool selects(Enum wanted, std::int8_t stored) {
  return wanted == Enum::any || std::to_underlying(wanted) == stored;
}

template <typename Enum, std::size_t Count>
std::string_view name_in(const std::array<std::string_view, Count>& names, Enum value) {
  const auto index = static_cast<std::uint8_t>(value);
  return names[index < Count ? index : 0];
}

/// Clients' IPv4 addresses are never shown in the mapped form, `::ffff:10.0.0.7`.
bool is_client_address(const std::string& host) {
  constexpr std::array<unsigned char, 12> mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  std::array<unsigned char, 16> bytes{};
  if (host.contains('\0')) return false;
  if (!host.contains(':')) return inet_pton(AF_INET, host.c_str(), bytes.data()) == 1;
  return inet_pton(AF_INET6, host.substr(0, host.find('%')).c_str(), bytes.data()) == 1 &&
         !std::equal(mapped.begin(), mapped.end(), bytes.begin());
}

/// Whether any request can need this operation on such a resource.
bool is_operation_on(acl_resource resource, acl_operation operation) {
  using enum acl_operation;
  const auto is_among = [&](std::initializer_list<acl_operation> some) {
    return operation == all || operation == describe || std::ranges::find(some, operation) != some.end();
  };
  switch (resource) {
    case acl_resource::topic:
      return is_among({read, write, create, remove, alter, describe_configs, alter_configs});
    case acl_resource::group:
      return is_among({read, remove, describe_configs, alter_configs});
    case acl_resource::transactional_id:
      return is_among({write, two_phase_commit});
    case acl_resource::cluster:
      return is_among({create, remove, alter, cluster_action, describe_configs, alter_configs, idempotent_write});
    default:
      return true;
  }
}

/// Kafka stores ACLs that can never match a request, and one that denies then protects nothing.
result<void> check_acl_can_match(const acl& wanted) {
  const auto never = [](std::string_view why) {
    return fail(errc::invalid_request, fmt::format("The ACL could never match: {}.", why));
  };
  if (!wanted.principal.starts_with("User:") || wanted.principal == "User:") {
    return never("every principal has the type User and a name, so write it like User:alice or User:team:alice");
  }
  // One that allows such a host lets nobody in, so scripts that pass a host name to kafka-acls may go on.
  const bool denies = static_cast<acl_permission>(wanted.permission) == acl_permission::deny;
  if (denies && !can_match_a_client(wanted.host)) {
    return never("the host must be * or one IP address, with IPv4 written like 10.0.0.7");
  }
  constexpr std::string_view topic_letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  const auto resource = static_cast<acl_resource>(wanted.resource_type);
  const bool is_wildcard =
      wanted.resource_name == acl_wildcard && static_cast<acl_pattern>(wanted.pattern_type) == acl_pattern::literal;
  if (resource == acl_resource::topic && !is_wildcard &&
      wanted.resource_name.find_first_not_of(topic_letters) != std::string::npos) {
    return never("a topic's name has only letters, digits, '.', '_' and '-'; for several topics, use a prefixed ACL");
  }
  // Tools allow one list of operations on several kinds of resource, which does no harm.
  const auto operation = static_cast<acl_operation>(wanted.operation);
  if (denies && !is_operation_on(resource, operation)) {
    return never(fmt::format("no request needs {} on a {}", name_of(operation), name_of(resource)));
  }
  return {};
}

}  // namespace

std::string_view name_of(acl_resource resource) {
  static constexpr auto names = std::to_array<std::string_view>(
      {"Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"});
  return name_in(names, resource);
}

std::string_view name_of(acl_operation operation) {
  static constexpr auto names = std::to_array<std::string_view>(
      {"Unknown", "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
       "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit"});
  return name_in(names, operation);
}

result<void> acl_filter::check() const {
  if (!is_between(resource, acl_resource::any, acl_resource::user) ||
      !is_between(pattern, acl_pattern::any, acl_pattern::prefixed)) {
    return fail(errc::invalid_request, "The filter has an unknown resource type or pattern type.");
  }
  if (!is_between(operation, acl_operation::any, acl_operation::two_phase_commit) ||
      !is_between(permission, acl_permission::any, acl_permission::allow)) {
    return fail(errc::invalid_request, "The filter has an unknown operation or permission type.");
  }
  return {};
}

bool acl_filter::matches(const acl& candidate) const {
  if (!selects(resource, candidate.resource_type) || !selects(operation, candidate.operation) ||
      !selects(permission, candidate.permission) || (principal && *principal != candidate.principal) ||
      (host && *host != candidate.host)) {
    return false;
  }
  if (pattern != acl_pattern::match) {
    return selects(pattern, candidate.pattern_type) && (!name || *name == candidate.resource_name);
  }
  if (!name) return true;
  if (static_cast<acl_pattern>(candidate.pattern_type) == acl_pattern::prefixed) {
    return name->starts_with(candidate.resource_name);
  }
  return *name == candidate.resource_name || candidate.resource_name == acl_wildcard;
}

bool can_match_a_client(std::string_view host) {
  if (const auto range = address_range::parse(host)) return !range->is_ipv4_mapped();
  return host == acl_wildcard || is_client_address(std::string(host));
}

result<void> check_new_acl(const acl& wanted, std::int16_t metadata_version) {
  const auto invalid = [](std::string_view part, std::int8_t value) {
    return fail(errc::invalid_request, fmt::format("An ACL can't have the {} {}.", part, value));
  };
  const auto resource = static_cast<acl_resource>(wanted.resource_type);
  if (!is_between(resource, acl_resource::topic, acl_resource::user)) {
    return invalid("resource type", wanted.resource_type);
  }
  if (!is_between(static_cast<acl_pattern>(wanted.pattern_type), acl_pattern::literal, acl_pattern::prefixed)) {
    return invalid("pattern type", wanted.pattern_type);
  }
  if (!is_between(static_cast<acl_operation>(wanted.operation), acl_operation::all, acl_operation::two_phase_commit)) {
    return invalid("operation", wanted.operation);
  }
  if (!is_between(static_cast<acl_permission>(wanted.permission), acl_permission::deny, acl_permission::allow)) {
    return invalid("permission type", wanted.permission);
  }
  if (resource == acl_resource::cluster && wanted.resource_name != cluster_resource_name) {
    return fail(errc::invalid_request, fmt::format("The cluster resource is named {}.", cluster_resource_name));
  }
  if (wanted.resource_name.empty()) return fail(errc::invalid_request, "An ACL needs a resource name.");
  if (!wanted.principal.contains(':')) {
    return fail(errc::invalid_request,
                fmt::format("The principal '{}' has no type. Write it like User:alice.", wanted.principal));
  }
  if (wanted.host.contains('/') && !has_acl_address_ranges(metadata_version)) {
    return fail(errc::unsupported_version,
                "A range of addresses as an ACL's host needs metadata.version 4.4-IV1 or later.");
  }
  if (wanted.host.contains('/') && !can_match_a_client(wanted.host)) {
    return fail(
        errc::invalid_request,
        fmt::format("Invalid CIDR notation '{:.200}': write it like 10.0.0.0/8 or 2001:db8::/32.", wanted.host));
  }
  return check_acl_can_match(wanted);
}

}  // namespace moldau::metadata
