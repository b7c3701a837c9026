#include <algorithm>
#include <array>
#include <set>
#include <tuple>

#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"
#include "core/config/text.hpp"

namespace moldau::kafka_tools {
namespace {

using client::acl_binding;
using client::acl_operation;
using client::acl_pattern;
using client::acl_permission;
using client::acl_resource;

// Indexed by the protocol's numbers.
constexpr std::array<std::string_view, 16> operation_names{"UNKNOWN",
                                                           "ANY",
                                                           "ALL",
                                                           "READ",
                                                           "WRITE",
                                                           "CREATE",
                                                           "DELETE",
                                                           "ALTER",
                                                           "DESCRIBE",
                                                           "CLUSTER_ACTION",
                                                           "DESCRIBE_CONFIGS",
                                                           "ALTER_CONFIGS",
                                                           "IDEMPOTENT_WRITE",
                                                           "CREATE_TOKENS",
                                                           "DESCRIBE_TOKENS",
                                                           "TWO_PHASE_COMMIT"};
constexpr std::array<std::string_view, 8> resource_names{
    "UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"};
constexpr std::array<std::string_view, 5> pattern_names{"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"};

template <typename Enum>
std::string_view name_in(std::span<const std::string_view> names, Enum value) {
  const auto index = static_cast<std::size_t>(value);
  return index < names.size() ? names[index] : names.front();
}

/// Takes "DescribeConfigs" and "DESCRIBE_CONFIGS".
template <typename Enum>
result<Enum> parse_name(std::span<const std::string_view> names, std::string text, std::string_view option) {
  std::erase(text, '_');
  for (std::size_t i = 1; i < names.size(); ++i) {
    std::string name(names[i]);
    std::erase(name, '_');
    if (config::equal_ignoring_case(name, config::trimmed(text))) return static_cast<Enum>(i);
  }
  return usage_error(fmt::format("'{}' is not a valid value for --{}", text, option));
}

struct resource_pattern {
  acl_resource type = acl_resource::any;
  std::string name;
  acl_pattern pattern = acl_pattern::literal;

  friend auto operator<=>(const resource_pattern&, const resource_pattern&) = default;

  [[nodiscard]] client::acl_filter filter() const { return {.resource = type, .name = name, .pattern = pattern}; }
  [[nodiscard]] std::string text() const {
    return fmt::format("ResourcePattern(resourceType={}, name={}, patternType={})", name_in(resource_names, type), name,
                       name_in(pattern_names, pattern));
  }
};

using acls_by_resource = std::map<resource_pattern, std::set<acl_binding>>;

std::string entry_text(const acl_binding& acl) {
  return fmt::format("(principal={}, host={}, operation={}, permissionType={})", acl.principal, acl.host,
                     name_in(operation_names, acl.operation),
                     acl.permission == acl_permission::deny ? "DENY" : "ALLOW");
}

std::string entry_lines(const std::set<acl_binding>& acls) {
  std::string out;
  for (const acl_binding& acl : acls) out += fmt::format("\t{}\n", entry_text(acl));
  return out;
}

bool applies_to(acl_operation operation, acl_resource resource) {
  using enum acl_operation;
  static const std::map<acl_resource, std::set<acl_operation>> valid{
      {acl_resource::topic, {read, write, create, describe, remove, alter, describe_configs, alter_configs}},
      {acl_resource::group, {read, describe, remove, describe_configs, alter_configs}},
      {acl_resource::cluster,
       {create, cluster_action, describe_configs, alter_configs, idempotent_write, alter, describe}},
      {acl_resource::transactional_id, {describe, write, two_phase_commit}},
      {acl_resource::delegation_token, {describe}},
      {acl_resource::user, {create_tokens, describe_tokens}}};
  return operation == all || valid.at(resource).contains(operation);
}

result<std::vector<resource_pattern>> named_resources(const arguments& given) {
  MOLDAU_TRY_ASSIGN(const auto pattern,
                    parse_name<acl_pattern>(pattern_names, given.value("resource-pattern-type").value_or("literal"),
                                            "resource-pattern-type"));
  if (given.has("add") && pattern != acl_pattern::literal && pattern != acl_pattern::prefixed) {
    return usage_error("--add needs a --resource-pattern-type of literal or prefixed");
  }
  std::vector<resource_pattern> out;
  for (const auto& [option, type] : {std::pair{"topic", acl_resource::topic},
                                     {"group", acl_resource::group},
                                     {"transactional-id", acl_resource::transactional_id},
                                     {"delegation-token", acl_resource::delegation_token},
                                     {"user-principal", acl_resource::user}}) {
    for (const std::string& name : given.values(option)) {
      out.push_back({type, std::string(config::trimmed(name)), pattern});
    }
  }
  // Kafka ignores a word after --cluster, so scripts often name the only cluster resource there.
  if (const std::string name = given.value("cluster").value_or(""); !name.empty() && name != "kafka-cluster") {
    cli::io::tell("kafka-acls: the name after --cluster is ignored: the resource is always kafka-cluster\n");
  }
  if (given.has("cluster") && pattern == acl_pattern::prefixed) return usage_error("--cluster can't be prefixed");
  if (given.has("cluster idempotent")) out.push_back({acl_resource::cluster, "kafka-cluster", acl_pattern::literal});
  return out;
}

result<std::set<acl_operation>> operations_on(const arguments& given, acl_resource resource) {
  using enum acl_operation;
  std::set<acl_operation> out;
  if (given.has("producer")) {
    if (resource == acl_resource::topic) out = {write, describe, create};
    if (resource == acl_resource::transactional_id) out = {write, describe};
    if (resource == acl_resource::cluster && given.has("idempotent")) out = {idempotent_write};
  }
  if (given.has("consumer")) {
    if (resource == acl_resource::topic) out.insert({read, describe});
    if (resource == acl_resource::group) out = {read};
  }
  if (given.has("producer consumer")) {
    if (!out.empty()) return out;
    return usage_error(fmt::format("a {} resource doesn't go with this role", name_in(resource_names, resource)));
  }
  for (const std::string& text : given.values("operation")) {
    MOLDAU_TRY_ASSIGN(const auto operation, parse_name<acl_operation>(operation_names, text, "operation"));
    if (!applies_to(operation, resource)) {
      return usage_error(
          fmt::format("ResourceType {} doesn't support the operation {}", name_in(resource_names, resource), text));
    }
    out.insert(operation);
  }
  if (out.empty()) out = {all};
  return out;
}

/// The ACLs that the options describe. A resource has none if no principal is named.
result<acls_by_resource> described_acls(const arguments& given, const std::vector<resource_pattern>& resources) {
  acls_by_resource out;
  for (const resource_pattern& resource : resources) {
    auto& acls = out[resource];
    MOLDAU_TRY_ASSIGN(const auto operations, operations_on(given, resource.type));
    for (const auto& [kind, permission] : {std::pair{"allow", acl_permission::allow}, {"deny", acl_permission::deny}}) {
      auto hosts = given.values(fmt::format("{}-host", kind));
      if (hosts.empty()) hosts = {"*"};
      for (const std::string& principal : given.values(fmt::format("{}-principal", kind))) {
        if (!principal.contains(':')) return usage_error(fmt::format("write the principal as User:{}", principal));
        for (const std::string& host : hosts) {
          for (const acl_operation operation : operations) {
            acls.insert({resource.type, resource.name, resource.pattern, std::string(config::trimmed(principal)),
                         std::string(config::trimmed(host)), operation, permission});
          }
        }
      }
    }
  }
  return out;
}

result<void> add_acls(client::admin& admin, acls_by_resource wanted) {
  std::vector<acl_binding> denials;
  std::vector<acl_binding> grants;
  for (auto& [resource, acls] : wanted) {
    // Creating needs no right to describe, and creating an ACL again succeeds.
    for (const acl_binding& acl : admin.describe_acls(resource.filter()).get().value_or(std::vector<acl_binding>())) {
      if (acls.erase(acl) != 0)
        print_out("Acl (pattern={}, entry={}) already exists.\n", resource.text(), entry_text(acl));
    }
    if (acls.empty()) continue;
    print_out("Adding ACLs for resource `{}`: \n {}\n", resource.text(), entry_lines(acls));
    for (const acl_binding& acl : acls)
      (acl.permission == client::acl_permission::deny ? denials : grants).push_back(acl);
  }
  // A refused denial must leave no grant that it would have limited.
  if (!denials.empty()) MOLDAU_TRY(first_error(admin.create_acls(std::move(denials)).get()));
  if (!grants.empty()) MOLDAU_TRY(first_error(admin.create_acls(std::move(grants)).get()));
  return {};
}

result<bool> confirm_removal(const resource_pattern& resource, const std::set<acl_binding>& acls) {
  if (!cli::io::is_terminal()) return usage_error("--remove needs --force where there is no terminal to confirm it");
  cli::io::tell(fmt::format("Remove {}from the resource filter `{}`? (y/n)\n",
                            acls.empty() ? "all ACLs " : "these ACLs\n" + entry_lines(acls), resource.text()));
  MOLDAU_TRY_ASSIGN(const auto input, cli::io::open_input("-", cli::io::content::text));
  std::string reply;
  MOLDAU_TRY(input->next('\n', reply));
  return config::equal_ignoring_case(reply, "y");
}

result<void> remove_acls(client::admin& admin, const acls_by_resource& unwanted, bool is_forced) {
  for (const auto& [resource, acls] : unwanted) {
    MOLDAU_TRY_ASSIGN(const bool is_confirmed, is_forced ? result<bool>(true) : confirm_removal(resource, acls));
    if (!is_confirmed) continue;
    std::vector<client::acl_filter> filters;
    for (const acl_binding& acl : acls) {
      filters.push_back({acl.resource, acl.name, acl.pattern, acl.principal, acl.host, acl.operation, acl.permission});
    }
    if (acls.empty()) filters.push_back(resource.filter());
    MOLDAU_TRY(first_error(admin.delete_acls(std::move(filters)).get()));
  }
  return {};
}

result<void> list_acls(client::admin& admin, const std::vector<resource_pattern>& resources,
                       const std::optional<std::string>& principal) {
  std::vector<client::acl_filter> filters;
  for (const resource_pattern& resource : resources) filters.push_back(resource.filter());
  if (filters.empty()) filters.emplace_back();
  acls_by_resource found;
  for (client::acl_filter& filter : filters) {
    filter.principal = principal;
    MOLDAU_TRY_ASSIGN(const auto acls, admin.describe_acls(filter).get());
    for (const acl_binding& acl : acls) found[{acl.resource, acl.name, acl.pattern}].insert(acl);
  }
  if (principal) print_out("ACLs for principal `{}`\n", *principal);
  for (const auto& [resource, acls] : found) {
    print_out("Current ACLs for resource `{}`:\n{}\n", resource.text(), entry_lines(acls));
  }
  return {};
}

result<void> check_acl_options(const arguments& given, const std::string& action) {
  if (action == "list") {
    return given.forbid("producer consumer allow-host allow-principal deny-host deny-principal", action);
  }
  MOLDAU_TRY(given.forbid("principal", action));
  for (const std::string_view role : {"producer", "consumer"}) {
    if (!given.has(role)) continue;
    MOLDAU_TRY(given.forbid("operation deny-principal deny-host", role));
    MOLDAU_TRY(given.required("topic"));
  }
  if (given.has("consumer")) MOLDAU_TRY(given.required("group"));
  if (given.has("idempotent") && !given.has("producer")) return usage_error("--idempotent needs --producer");
  if (action == "add" && !given.has("allow-principal deny-principal")) {
    return usage_error("--add needs --allow-principal or --deny-principal");
  }
  return {};
}

result<void> run_acls(const arguments& given, const environment&) {
  MOLDAU_TRY_ASSIGN(const std::string action, given.one_of("list add remove"));
  MOLDAU_TRY(check_acl_options(given, action));
  MOLDAU_TRY_ASSIGN(const auto resources, named_resources(given));
  MOLDAU_TRY_ASSIGN(auto admin, connect_admin(given));
  if (action == "list") {
    if (!given.has("principal")) return list_acls(admin, resources, std::nullopt);
    for (const std::string& principal : given.values("principal")) MOLDAU_TRY(list_acls(admin, resources, principal));
    return {};
  }
  if (resources.empty()) return usage_error("name a resource: --topic, --group, --transactional-id or --cluster");
  MOLDAU_TRY_ASSIGN(auto acls, described_acls(given, resources));
  return action == "add" ? add_acls(admin, std::move(acls)) : remove_acls(admin, acls, given.has("force"));
}

}  // namespace

const tool acls_tool{.name = "kafka-acls",
                     .options = {.flags = "list add remove force producer consumer idempotent",
                                 .single = "bootstrap-server command-config resource-pattern-type",
                                 .repeated = "topic group transactional-id delegation-token user-principal operation "
                                             "allow-principal deny-principal allow-host deny-host principal",
                                 .optional = "cluster"},
                     .run = run_acls,
                     .error_prefix = "Error while executing ACL command: "};

}  // namespace moldau::kafka_tools
