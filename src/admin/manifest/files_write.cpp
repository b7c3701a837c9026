#include "admin/manifest/files.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "admin/manifest/secrets.hpp"
#include "admin/operations/acl_names.hpp"
#include "admin/operations/json.hpp"
#include "core/bytes/crc32c.hpp"
#include "core/config/text.hpp"
#include "core/values/percent_encoding.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::manifest {
namespace {

/// Quotes any text that a YAML reader could take for something else. A JSON string is valid YAML.
std::string yaml_text(const std::string& text) {
  constexpr auto keywords =
      std::to_array<std::string_view>({"NULL", "TRUE", "FALSE", "YES", "NO", "ON", "OFF", "Y", "N"});
  const auto is_safe = [](unsigned char letter) {
    return std::isalnum(letter) != 0 || letter == '.' || letter == '-' || letter == '_';
  };
  const bool is_plain = std::isalpha(static_cast<unsigned char>(text[0])) != 0 && std::ranges::all_of(text, is_safe) &&
                        std::ranges::count(keywords, config::upper_case(text)) == 0;
  return is_plain ? text : operations::json_text(text);
}

std::string yaml_value(const std::string& text) {
  // Other tools may round longer numbers.
  constexpr std::size_t digits_max = 15;
  const auto number = connect::detail::parse<std::int64_t>(text);
  const bool is_number = number && std::to_string(*number) == text && text.size() <= digits_max;
  return is_number || text == "true" || text == "false" ? text : yaml_text(text);
}

/// Kubernetes allows fewer names than Kafka. The checksum keeps changed names apart.
std::string kubernetes_name(const std::string& name) {
  constexpr std::size_t stem_length_max = 200;
  std::string out;
  for (const unsigned char letter : name) {
    if (std::isalnum(letter) != 0) {
      out += static_cast<char>(std::tolower(letter));
    } else if (!out.empty() && std::isalnum(out.back()) != 0) {
      out += letter == '.' ? '.' : '-';
    }
  }
  if (out == name && std::isalnum(out.back()) != 0) return out;
  out.resize(std::min(out.size(), stem_length_max));
  if (!out.empty() && std::isalnum(out.back()) != 0) out += '-';
  return fmt::format("{}{:08x}", out, bytes::crc32c(as_bytes(name)));
}

std::string write_header(kind type, const std::string& name) {
  return fmt::format("---\napiVersion: kafka.strimzi.io/v1\nkind: {}\nmetadata:\n  name: {}\nspec:\n",
                     strimzi_kinds.at(std::to_underlying(type)), yaml_text(name));
}

std::string write_config(const copy::setting_values& config) {
  std::string out = config.empty() ? "" : "  config:\n";
  for (const auto& [name, value] : config) out += fmt::format("    {}: {}\n", yaml_text(name), yaml_value(value));
  return out;
}

std::string write_topic(const std::string& name, const topic& one) {
  const std::string resource_name = kubernetes_name(name);
  std::string out = write_header(kind::topic, resource_name);
  if (resource_name != name) out += fmt::format("  topicName: {}\n", yaml_text(name));
  copy::setting_values config = one.config;
  std::erase_if(config, [](const auto& setting) { return is_throttle(setting.first); });
  return out + fmt::format("  partitions: {}\n  replicas: {}\n", one.partitions, one.replicas) + write_config(config);
}

std::string write_acls(const copy::acl_set& acls) {
  std::map<client::acl_binding, std::vector<std::string>> rules;
  for (client::acl_binding acl : acls) {
    const auto operation = std::exchange(acl.operation, client::acl_operation::any);
    rules[acl].push_back(operations::acl_word(operations::acl_operation_names, operation));
  }
  std::string out = rules.empty() ? "" : "  authorization:\n    type: simple\n    acls:\n";
  for (const auto& [rule, operations] : rules) {
    const auto type = static_cast<std::size_t>(rule.resource) - static_cast<std::size_t>(client::acl_resource::topic);
    out += fmt::format("      - resource:\n          type: {}\n",
                       type < acl_resource_types.size() ? acl_resource_types.at(type) : "unknown");
    if (rule.resource != client::acl_resource::cluster)
      out += fmt::format("          name: {}\n", yaml_text(rule.name));
    if (rule.pattern == client::acl_pattern::prefixed) out += "          patternType: prefix\n";
    if (rule.permission == client::acl_permission::deny) out += "        type: deny\n";
    if (rule.host != "*") out += fmt::format("        host: {}\n", yaml_text(rule.host));
    out += fmt::format("        operations: [{}]\n", fmt::join(operations, ", "));
  }
  return out;
}

std::string write_user(const std::string& name, const user& one) {
  const bool has_certificate = one.credentials.empty() && name_in_files(name) != name;
  std::string out = write_header(kind::user, has_certificate ? name.substr(3) : name);
  if (has_certificate) out += "  authentication:\n    type: tls-external\n";
  if (!one.credentials.empty()) {
    out += fmt::format(
        "  authentication:\n    type: scram-sha-{}\n    password:\n      valueFrom:\n        secretKeyRef:\n"
        "          name: {}\n          key: password\n",
        one.credentials.contains(client::scram_mechanism::sha_512) ? 512 : 256,
        yaml_text(values::percent_encode(name)));
  }
  out += write_acls(one.acls);
  if (!one.quotas.empty()) out += "  quotas:\n";
  for (const auto& [field, quota] : quota_fields) {
    if (one.quotas.contains(quota)) out += fmt::format("    {}: {}\n", field, one.quotas.at(quota));
  }
  return out;
}

std::string write_connector(const std::string& name, const connector& one) {
  std::string out = write_header(kind::connector, name);
  copy::setting_values config = one.config;
  for (auto& [setting, value] : config) value = masks_to_references(value, name, setting);
  for (const auto& [field, setting] : connector_fields) {
    if (const auto found = config.extract(setting)) out += fmt::format("  {}: {}\n", field, yaml_value(found.mapped()));
  }
  if (one.state != connector_state::running)
    out += fmt::format("  state: {}\n", state_names.at(std::to_underlying(one.state)));
  return out + write_config(config);
}

}  // namespace

std::string write_yaml(const resources& cluster) {
  std::string out;
  for (const auto& [name, one] : cluster.topics) out += write_topic(name, one);
  for (const auto& [name, one] : cluster.users) out += write_user(name, one);
  for (const auto& [name, one] : cluster.connectors) out += write_connector(name, one);
  return out;
}

}  // namespace moldau::manifest
