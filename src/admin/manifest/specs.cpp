#include "admin/manifest/specs.hpp"

#include <fmt/format.h>

#include <cmath>
#include <limits>

#include "admin/copy/messages.hpp"
#include "admin/operations/acl_names.hpp"
#include "core/base/topic_name.hpp"
#include "core/config/text.hpp"
#include "core/values/percent_encoding.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::manifest {
namespace {

/// Kafka numbers resource types and operations from here. Lower numbers are for filters.
constexpr std::size_t first_acl_code = 2;
constexpr std::int32_t count_max = std::numeric_limits<std::int32_t>::max();

location locate(const field_reader& in, const yaml_node& name, const yaml_node& spec) {
  location out{.path = in.path, .line = name.line};
  for (const yaml_node& field : spec.items) out.lines[field.key] = field.line;
  return out;
}

/// Returns the name in the user's principal.
std::string read_authentication(const field_reader& in, const yaml_node& section, const std::string& name, user& into) {
  if (section.is_null()) return name;
  in.check_fields(section, {"type", "password", "validityDays", "renewalDays"});
  constexpr auto types = std::to_array<std::string_view>({"scram-sha-512", "scram-sha-256", "tls", "tls-external"});
  const std::string_view type = types.at(in.choice(in.required(section, "type"), types));
  const yaml_node& password = section["password"];
  if (type == "tls") {
    in.warn(section,
            fmt::format("no certificate is issued: the user needs one for CN={}. The type tls-external says so "
                        "without this warning",
                        name));
  }
  if (type.starts_with("tls")) {
    if (!password.is_null()) in.refuse(password, "a user with a certificate has no password");
    return "CN=" + name;
  }
  const auto mechanism = type == types.front() ? client::scram_mechanism::sha_512 : client::scram_mechanism::sha_256;
  into.credentials[mechanism] = client::user_change().iterations;
  // Strimzi stores a generated password under this name.
  into.password = {values::percent_encode(name), "password"};
  if (password.type == yaml_node::form::scalar) {
    in.refuse(password, "a file can't hold the password itself; refer to it with valueFrom.secretKeyRef");
  } else if (!password.is_null()) {
    in.check_fields(password, {"valueFrom"});
    in.check_fields(in.required(password, "valueFrom"), {"secretKeyRef"});
    const yaml_node& reference = in.required(password["valueFrom"], "secretKeyRef");
    in.check_fields(reference, {"name", "key", "optional"});
    into.password = {in.text(in.required(reference, "name")), in.text(in.required(reference, "key"))};
  }
  return name;
}

void read_quota_fields(const field_reader& in, const yaml_node& section, user& into) {
  in.check_fields(section, {"producerByteRate", "consumerByteRate", "requestPercentage", "controllerMutationRate"});
  for (const auto& [field, quota] : quota_fields) {
    const yaml_node& given = section[field];
    if (given.is_null()) continue;
    const double value = connect::detail::parse<double>(given.text).value_or(0);
    if (!std::isfinite(value) || value <= 0)
      in.refuse(given, fmt::format("'{}' must be a number above 0, not '{}'", field, given.text));
    into.quotas[quota] = value;
    into.at.lines[quota] = given.line;
  }
}

}  // namespace

void read_acl_rule(const field_reader& in, const yaml_node& rule, const std::string& name, user& into) {
  in.check_fields(rule, {"resource", "type", "host", "operation", "operations"});
  const yaml_node& resource = in.required(rule, "resource");
  in.check_fields(resource, {"type", "name", "patternType"});
  client::acl_binding acl{.name = "kafka-cluster", .principal = "User:" + name};
  acl.resource =
      static_cast<client::acl_resource>(first_acl_code + in.choice(in.required(resource, "type"), acl_resource_types));
  if (acl.resource != client::acl_resource::cluster) acl.name = in.text(in.required(resource, "name"));
  if (in.choice(resource["patternType"], std::to_array<std::string_view>({"literal", "prefix"})) == 1)
    acl.pattern = client::acl_pattern::prefixed;
  if (in.choice(rule["type"], std::to_array<std::string_view>({"allow", "deny"})) == 1)
    acl.permission = client::acl_permission::deny;
  if (!rule["host"].is_null()) acl.host = in.text(rule["host"]);

  const yaml_node& single = rule["operation"];
  if (single.is_null() == rule["operations"].is_null())
    in.refuse(rule, "an ACL needs either 'operations' or 'operation'");
  for (const yaml_node& one : single.is_null() ? in.list(rule["operations"]) : std::span(&single, 1)) {
    if (one.is_null()) in.refuse(rule["operations"], "'operations' has an empty entry");
    const std::size_t index = in.choice(one, std::span(operations::acl_operation_names).subspan(first_acl_code));
    acl.operation = static_cast<client::acl_operation>(first_acl_code + index);
    into.acls.insert(acl);
    into.at.lines[copy::describe_acl(acl)] = rule.line;
  }
}

std::pair<std::string, topic> read_topic(const field_reader& in, const yaml_node& name, const yaml_node& spec) {
  in.check_fields(spec, {"topicName", "partitions", "replicas", "config"});
  topic out{.partitions = in.count(spec["partitions"], count_max),
            .replicas = static_cast<std::int16_t>(in.count(spec["replicas"], std::numeric_limits<std::int16_t>::max())),
            .at = locate(in, name, spec)};
  out.config = in.settings(spec["config"], out.at);
  for (const std::string_view reserved : {config::mirror_property, config::origin_property}) {
    if (const yaml_node& given = spec["config"][reserved]; !given.is_null())
      in.refuse(given, fmt::format("only mirrors and restores set {}", reserved));
  }
  const yaml_node& named = spec["topicName"].is_null() ? name : spec["topicName"];
  if (const auto mistake = base::topic_name_mistake(in.text(named))) in.refuse(named, *mistake);
  return {named.text, std::move(out)};
}

std::pair<std::string, user> read_user(const field_reader& in, const yaml_node& name, const yaml_node& spec) {
  in.check_fields(spec, {"authentication", "authorization", "quotas", "template"});
  user out{.at = locate(in, name, spec)};
  std::string principal = read_authentication(in, spec["authentication"], name.text, out);
  const yaml_node& authorization = spec["authorization"];
  in.check_fields(authorization, {"type", "acls"});
  (void)in.choice(authorization["type"], std::to_array<std::string_view>({"simple"}));
  for (const yaml_node& rule : in.list(authorization["acls"])) read_acl_rule(in, rule, principal, out);
  read_quota_fields(in, spec["quotas"], out);
  if (!spec["template"].is_null()) in.warn(spec["template"], "'template' is ignored, because no Secret is created");
  return {std::move(principal), std::move(out)};
}

std::pair<std::string, connector> read_connector(const field_reader& in, const yaml_node& name, const yaml_node& spec) {
  in.check_fields(
      spec, {"class", "tasksMax", "version", "config", "state", "pause", "autoRestart", "listOffsets", "alterOffsets"});
  if (config::trimmed(name.text) != name.text) in.refuse(name, "a connector's name can't begin or end with a space");
  connector out{.at = locate(in, name, spec)};
  out.config = in.settings(spec["config"], out.at);
  for (const yaml_node& one : spec["config"].items) {
    // The brackets may be meant as part of a pattern, or of JSON.
    if (one.type == yaml_node::form::list) in.refuse(one, fmt::format("'{}' must be text, such as \"a,b\"", one.key));
  }
  const auto override_setting = [&](const std::string& setting, const yaml_node& field) {
    if (field.is_null()) return;
    if (out.config.contains(setting) && out.config.at(setting) != field.text)
      in.warn(spec["config"][setting], fmt::format("'{}' is ignored in favour of line {}", setting, field.line));
    out.config[setting] = in.text(field);
    out.at.lines[setting] = field.line;
  };
  (void)in.count(spec["tasksMax"], count_max);
  for (const auto& [field, setting] : connector_fields) override_setting(setting, spec[field]);
  override_setting("name", name);
  out.config.erase("name");
  if (!out.config.contains("connector.class")) in.refuse(name, "a connector needs 'spec.class'");

  if (in.flag(spec["pause"])) out.state = connector_state::paused;
  if (!spec["state"].is_null()) out.state = static_cast<connector_state>(in.choice(spec["state"], state_names));
  for (const char* field : {"autoRestart", "listOffsets", "alterOffsets"}) {
    if (!spec[field].is_null() && spec[field]["enabled"].text != "false")
      in.warn(spec[field], fmt::format("'{}' is ignored, because it needs Strimzi's operator", field));
  }
  return {name.text, std::move(out)};
}

}  // namespace moldau::manifest
