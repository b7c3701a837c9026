#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

#include "admin/console/actions.hpp"
#include "admin/operations/acl_names.hpp"

namespace moldau::console {
namespace {

/// Names before `first` are for filters, and would select other ACLs too.
template <typename Enum>
result<Enum> read_acl_word(std::span<const std::string_view> names, Enum first, const result<std::string>& word) {
  if (!word) return std::unexpected(word.error());
  const auto found = std::find(names.begin() + static_cast<int>(first), names.end(), *word);
  if (found == names.end()) return fail(errc::invalid_argument, fmt::format("'{}' can't be part of an ACL.", *word));
  return static_cast<Enum>(found - names.begin());
}

/// All but the operation.
result<client::acl_binding> read_acl(const parameters& given) {
  client::acl_binding out;
  MOLDAU_TRY_ASSIGN(out.principal, given.text("principal"));
  MOLDAU_TRY_ASSIGN(out.host, given.text("host"));
  MOLDAU_TRY_ASSIGN(out.name, given.text("name"));
  MOLDAU_TRY_ASSIGN(out.resource,
                    read_acl_word(operations::acl_resource_names, client::acl_resource::topic, given.text("resource")));
  MOLDAU_TRY_ASSIGN(out.pattern,
                    read_acl_word(operations::acl_pattern_names, client::acl_pattern::literal, given.text("pattern")));
  MOLDAU_TRY_ASSIGN(out.permission, read_acl_word(operations::acl_permission_names, client::acl_permission::deny,
                                                  given.text("permission")));
  return out;
}

result<json> list_acls(const action_context& in, const parameters&) {
  MOLDAU_TRY_ASSIGN(const auto all, in.admin.describe_acls().get());
  json rows = json::array();
  for (const client::acl_binding& one : all) {
    rows.push_back({{"principal", one.principal},
                    {"host", one.host},
                    {"permission", operations::acl_word(operations::acl_permission_names, one.permission)},
                    {"operation", operations::acl_word(operations::acl_operation_names, one.operation)},
                    {"resource", operations::acl_word(operations::acl_resource_names, one.resource)},
                    {"pattern", operations::acl_word(operations::acl_pattern_names, one.pattern)},
                    {"name", one.name}});
  }
  return json{{"acls", std::move(rows)}};
}

result<json> create_acls(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(client::acl_binding acl, read_acl(given));
  // Apache Kafka would store these ACLs, and a rule that denies would then protect nothing.
  if (acl.name.contains('*') && (acl.name != "*" || acl.pattern == client::acl_pattern::prefixed)) {
    return fail(errc::invalid_argument, "A '*' stands only for a whole name. Give a prefix without it.");
  }
  const std::string_view digits = acl.host.contains(':') ? "0123456789abcdefABCDEF:" : "0123456789.";
  if (acl.host != "*" && (acl.host.empty() || acl.host.find_first_not_of(digits) != std::string::npos)) {
    return fail(errc::invalid_argument, "The host must be one IP address, or '*'.");
  }
  MOLDAU_TRY_ASSIGN(const auto operations, given.texts("operations"));
  if (operations.empty()) return fail(errc::invalid_argument, "Choose an operation.");
  std::vector<client::acl_binding> acls;
  for (const std::string& operation : operations) {
    MOLDAU_TRY_ASSIGN(acl.operation,
                      read_acl_word(operations::acl_operation_names, client::acl_operation::all, operation));
    acls.push_back(acl);
  }
  MOLDAU_TRY(require_all(in.admin.create_acls(std::move(acls)).get()));
  return json::object();
}

result<json> delete_acl(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const client::acl_binding acl, read_acl(given));
  MOLDAU_TRY(require_confirmation(given, acl.principal));
  MOLDAU_TRY_ASSIGN(const auto operation, read_acl_word(operations::acl_operation_names, client::acl_operation::all,
                                                        given.text("operation")));
  const client::acl_filter exact{acl.resource, acl.name,  acl.pattern,   acl.principal,
                                 acl.host,     operation, acl.permission};
  const auto deleted = in.admin.delete_acls({exact}).get();
  MOLDAU_TRY(require_all(deleted));
  if (deleted->at(exact)->empty()) return fail(errc::not_found, "There is no such ACL any more.");
  return json::object();
}

const char* mechanism_name(client::scram_mechanism of) {
  return of == client::scram_mechanism::sha_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

result<json> list_users(const action_context& in, const parameters&) {
  MOLDAU_TRY_ASSIGN(const auto all, in.admin.describe_users().get());
  json rows = json::array();
  for (const auto& [name, credentials] : all) {
    if (!credentials) return std::unexpected(credentials.error());
    json mechanisms = json::array();
    for (const client::scram_credential_info& one : *credentials) mechanisms.push_back(mechanism_name(one.mechanism));
    rows.push_back({{"name", name}, {"mechanisms", std::move(mechanisms)}});
  }
  return json{{"users", std::move(rows)}};
}

/// Empty for an unknown user.
result<std::vector<client::scram_credential_info>> credentials_of(client::admin& admin, const std::string& user) {
  if (user.empty()) return fail(errc::invalid_argument, "A user needs a name.");
  MOLDAU_TRY_ASSIGN(const auto all, admin.describe_users({user}).get());
  const auto& found = all.at(user);
  if (!found && found.error().code == errc::resource_not_found) return {};
  return found;
}

result<std::string> read_password(const parameters& given) {
  if (given.text_or("password", "").empty()) return fail(errc::invalid_argument, "The password is empty.");
  return given.text("password");
}

result<json> create_user(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
  MOLDAU_TRY_ASSIGN(const std::string password, read_password(given));
  MOLDAU_TRY_ASSIGN(const auto existing, credentials_of(in.admin, name));
  if (!existing.empty()) return fail(errc::already_exists, fmt::format("The user '{}' exists already.", name));
  using enum client::scram_mechanism;
  MOLDAU_TRY(require_all(in.admin.alter_users({{name, sha_256, password}, {name, sha_512, password}}).get()));
  return json::object();
}

/// Changes every mechanism that the user has, or the old password would still work with one. None deletes the user.
result<json> replace_credentials(const action_context& in, const parameters& given,
                                 const std::optional<std::string>& password) {
  MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
  MOLDAU_TRY(require_confirmation(given, name));
  MOLDAU_TRY_ASSIGN(const auto existing, credentials_of(in.admin, name));
  if (existing.empty()) return fail(errc::not_found, fmt::format("There is no user '{}'.", name));
  std::vector<client::user_change> changes;
  for (const auto& one : existing) changes.push_back({name, one.mechanism, password, one.iterations});
  MOLDAU_TRY(require_all(in.admin.alter_users(std::move(changes)).get()));
  return json::object();
}

result<json> set_user_password(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string password, read_password(given));
  return replace_credentials(in, given, password);
}

result<json> delete_user(const action_context& in, const parameters& given) {
  return replace_credentials(in, given, std::nullopt);
}

}  // namespace

std::vector<action> access_actions() {
  return {{"acls", false, {}, {}, &list_acls},
          {"acl/create",
           true,
           {"principal", "host", "permission", "operations[]", "resource", "pattern", "name"},
           {},
           &create_acls},
          {"acl/delete",
           true,
           {"principal", "host", "permission", "operation", "resource", "pattern", "name", "confirm"},
           {},
           &delete_acl},
          {"users", false, {}, {}, &list_users},
          {"user/create", true, {"name", "password"}, {"password"}, &create_user},
          {"user/password", true, {"name", "password", "confirm"}, {"password"}, &set_user_password},
          {"user/delete", true, {"name", "confirm"}, {}, &delete_user}};
}

}  // namespace moldau::console
