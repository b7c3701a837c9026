#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstddef>
#include <initializer_list>
#include <set>
#include <string_view>
#include <utility>

#include "admin/cli/admin/access_commands.hpp"
#include "admin/cli/admin/propagation.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/operations/acl_names.hpp"

namespace moldau::cli {
namespace {

using client::acl_binding;
using client::acl_filter;
using client::acl_operation;
using client::acl_resource;
using operations::acl_operation_names;
using operations::acl_resource_names;
using operations::acl_word;

result<acl_operation> parse_acl_operation(std::string_view text) {
  const auto folded = [](char c) { return std::tolower(static_cast<unsigned char>(c)); };
  std::string letters(text);
  std::erase_if(letters, [](char c) { return c == '-' || c == '_'; });
  for (auto i = static_cast<std::size_t>(acl_operation::all); i < acl_operation_names.size(); ++i) {
    if (std::ranges::equal(letters, acl_operation_names[i], {}, folded, folded)) return static_cast<acl_operation>(i);
  }
  return fail(errc::invalid_argument, fmt::format("'{}' isn't an operation: see 'moldau acl add --help'", text));
}

/// Whether a broker ever checks this operation on such a resource.
bool applies_to(acl_operation operation, acl_resource resource) {
  using enum acl_operation;
  const auto is_among = [&](std::initializer_list<acl_operation> some) {
    return operation == all || operation == describe || std::ranges::find(some, operation) != some.end();
  };
  if (resource == acl_resource::topic)
    return is_among({read, write, create, remove, alter, describe_configs, alter_configs});
  if (resource == acl_resource::group) return is_among({read, remove, describe_configs, alter_configs});
  if (resource == acl_resource::transactional_id) return is_among({write, two_phase_commit});
  return is_among({create, remove, alter, cluster_action, describe_configs, alter_configs, idempotent_write});
}

std::string typed_principal(const std::string& name) {
  return name.contains(':') ? name : "User:" + name;
}

std::vector<std::pair<acl_resource, std::string>> acl_resources_of(const acl_arguments& told) {
  std::vector<std::pair<acl_resource, std::string>> out;
  out.reserve(told.topics.size() + told.groups.size() + told.transactional_ids.size() + 1);
  for (const std::string& name : told.topics) out.emplace_back(acl_resource::topic, name);
  for (const std::string& name : told.groups) out.emplace_back(acl_resource::group, name);
  for (const std::string& name : told.transactional_ids) out.emplace_back(acl_resource::transactional_id, name);
  if (told.cluster) out.emplace_back(acl_resource::cluster, "kafka-cluster");
  return out;
}

/// From `--operation`, `--producer` and `--consumer`.
result<std::set<acl_operation>> acl_operations_on(acl_resource resource, const acl_arguments& told) {
  using enum acl_operation;
  std::set<acl_operation> out;
  for (const std::string& text : told.operations) {
    MOLDAU_TRY_ASSIGN(const acl_operation one, parse_acl_operation(text));
    if (!applies_to(one, resource)) {
      return fail(errc::invalid_argument,
                  fmt::format("the operation {} doesn't apply to a {}", acl_word(acl_operation_names, one),
                              acl_word(acl_resource_names, resource)));
    }
    out.insert(one);
  }
  if (told.producer && resource == acl_resource::topic) out.insert({write, describe, create});
  if (told.producer && resource == acl_resource::transactional_id) out.insert({write, describe});
  if (told.consumer && resource == acl_resource::topic) out.insert({read, describe});
  if (told.consumer && resource == acl_resource::group) out.insert(read);
  if (!out.empty()) return out;
  return fail(errc::invalid_argument,
              fmt::format("no operation is given for the {}: use --operation, --producer or --consumer",
                          acl_word(acl_resource_names, resource)));
}

result<std::set<acl_binding>> acl_bindings_of(const acl_arguments& told) {
  std::set<acl_binding> out;
  for (const auto& [resource, name] : acl_resources_of(told)) {
    MOLDAU_TRY_ASSIGN(const auto operations, acl_operations_on(resource, told));
    const bool is_prefix = told.prefix && resource != acl_resource::cluster;
    for (const acl_operation operation : operations) {
      out.insert({.resource = resource,
                  .name = name,
                  .pattern = is_prefix ? client::acl_pattern::prefixed : client::acl_pattern::literal,
                  .principal = typed_principal(*told.principal),
                  .host = told.host,
                  .operation = operation,
                  .permission = told.deny ? client::acl_permission::deny : client::acl_permission::allow});
    }
  }
  if (out.empty())
    return fail(errc::invalid_argument, "name a resource: --topic, --group, --transactional-id or --cluster");
  return out;
}

/// Apache Kafka stores ACLs that can never match a request, and a rule that denies would then protect nothing.
result<void> check_acl_can_match(const acl_binding& acl) {
  if (!acl.principal.starts_with("User:")) {
    return fail(errc::invalid_argument,
                fmt::format("the part of '{0}' before its colon would be taken for a type of principal: for a user of "
                            "that name, write 'User:{0}'",
                            acl.principal));
  }
  const std::string_view digits = acl.host.contains(':') ? "0123456789abcdefABCDEF:" : "0123456789.";
  if (acl.host != "*" && (acl.host.empty() || acl.host.find_first_not_of(digits) != std::string::npos)) {
    return fail(errc::invalid_argument, fmt::format("--host takes one IP address or '*', not '{}'", acl.host));
  }
  const bool is_wildcard = acl.name == "*" && acl.pattern == client::acl_pattern::literal;
  if (acl.resource == acl_resource::topic && !is_wildcard && acl.name.contains('*')) {
    return fail(errc::invalid_argument,
                fmt::format("no topic's name has a '*': for '{}', give the part before it with --prefix", acl.name));
  }
  return {};
}

void print_acls(const context& in, const std::set<acl_binding>& acls) {
  json as_json = json::array();
  table as_table({"PRINCIPAL", "HOST", "PERMISSION", "OPERATION", "RESOURCE", "PATTERN", "NAME"});
  for (const acl_binding& one : acls) {
    const std::string permission = one.permission == client::acl_permission::allow ? "Allow" : "Deny";
    const std::string pattern = one.pattern == client::acl_pattern::prefixed ? "Prefixed" : "Literal";
    const std::string operation = acl_word(acl_operation_names, one.operation);
    const std::string resource = acl_word(acl_resource_names, one.resource);
    as_table.add({one.principal, one.host, permission, operation, resource, pattern, one.name});
    as_json.push_back({{"principal", one.principal},
                       {"host", one.host},
                       {"permission", permission},
                       {"operation", operation},
                       {"resource", resource},
                       {"pattern", pattern},
                       {"name", one.name}});
  }
  if (in.output == output_form::json) return print_json(as_json);
  fmt::print("{}", as_table.to_text());
}

int report_acl_failure(const context& in, error why, std::string_view doing) {
  if (why.code == errc::security_disabled) {
    why.message =
        "the cluster has no authorizer: set "
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer on every node";
  }
  return report(in, why, doing);
}

result<std::vector<acl_filter>> acl_filters_to_remove(const acl_arguments& told) {
  if (told.all) {
    if (!acl_resources_of(told).empty() || !told.operations.empty() || told.producer || told.consumer || told.deny ||
        told.prefix || told.host != "*") {
      return fail(errc::invalid_argument, "--all removes every ACL of the principal, and takes no other option");
    }
    return std::vector{acl_filter{.principal = typed_principal(*told.principal)}};
  }
  MOLDAU_TRY_ASSIGN(const auto acls, acl_bindings_of(told));
  std::vector<acl_filter> out;
  out.reserve(acls.size());
  for (const acl_binding& one : acls) {
    out.push_back({one.resource, one.name, one.pattern, one.principal, one.host, one.operation, one.permission});
  }
  return out;
}

}  // namespace

int acl_list(const context& in, const acl_arguments& told) {
  std::optional<std::string> principal;
  if (told.principal) principal = typed_principal(*told.principal);
  std::vector<acl_filter> filters;
  for (const auto& [resource, name] : acl_resources_of(told)) {
    filters.push_back(
        {.resource = resource, .name = name, .pattern = client::acl_pattern::match, .principal = principal});
  }
  if (filters.empty()) filters.push_back({.principal = principal});
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  std::set<acl_binding> found;
  for (const acl_filter& filter : filters) {
    const auto some = admin->describe_acls(filter).get();
    if (!some) return report_acl_failure(in, some.error(), "listing the ACLs");
    found.insert(some->begin(), some->end());
  }
  print_acls(in, found);
  return exit_ok;
}

int acl_add(const context& in, const acl_arguments& told) {
  const auto acls = acl_bindings_of(told);
  if (!acls) return report(acls.error());
  for (const acl_binding& one : *acls) {
    if (const auto usable = check_acl_can_match(one); !usable) return report(usable.error());
  }
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto done = admin->create_acls({acls->begin(), acls->end()}).get();
  if (!done) return report_acl_failure(in, done.error(), "adding the ACLs");
  std::set<acl_binding> added;
  std::optional<error> failure;
  for (const auto& [acl, outcome] : *done) {
    if (outcome) {
      added.insert(acl);
    } else {
      failure = outcome.error();
    }
  }
  wait_for_acls(in, *admin, added);
  if (!added.empty()) print_acls(in, added);
  return failure ? report_acl_failure(in, *failure, "adding the ACLs") : exit_ok;
}

int acl_remove(const context& in, const acl_arguments& told) {
  const auto filters = acl_filters_to_remove(told);
  if (!filters) return report(filters.error());
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto done = admin->delete_acls(*filters).get();
  if (!done) return report_acl_failure(in, done.error(), "removing the ACLs");
  std::set<acl_binding> removed;
  std::optional<error> failure;
  for (const auto& [filter, outcome] : *done) {
    if (outcome) {
      removed.insert(outcome->begin(), outcome->end());
    } else {
      failure = outcome.error();
    }
  }
  if (!removed.empty()) print_acls(in, removed);
  if (failure) return report_acl_failure(in, *failure, "removing the ACLs");
  // A mistyped name must not look like a revoked permission.
  if (removed.empty()) return report({errc::not_found, "there is no such ACL: see 'moldau acl list'"});
  return exit_ok;
}

}  // namespace moldau::cli
