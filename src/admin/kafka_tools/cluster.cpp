#include "admin/kafka_tools/cluster.hpp"

#include <fmt/ranges.h>

#include <algorithm>

#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/profile/profile_store.hpp"
#include "admin/cli/profile/same_cluster.hpp"
#include "core/config/text.hpp"
#include "core/values/java_pattern.hpp"

namespace moldau::kafka_tools {
namespace {

/// Java's clients also take `PLAINTEXT://host:port` and `:port`.
std::string plain_servers(std::string_view list) {
  std::vector<std::string> servers = config::split_list(list);
  for (std::string& server : servers) {
    if (const auto at = server.find("://"); at != std::string::npos) server.erase(0, at + 3);
    if (server.starts_with(':')) server.insert(0, "localhost");
  }
  return fmt::format("{}", fmt::join(servers, ","));
}

}  // namespace

result<cli::context> client_settings(const arguments& given) {
  const auto variable = cli::io::provider_sources().environment;
  cli::context out;
  // Kafka's default. Init scripts rely on it to wait for a broker that is still starting.
  out.timeout_ms = 60'000;
  constexpr std::string_view file_options = "command-config producer.config consumer.config";
  if (!given.has(file_options)) out.config_file = variable("MOLDAU_COMMAND_CONFIG").value_or("");
  MOLDAU_TRY_ASSIGN(property_map properties,
                    given.properties(file_options, "command-property producer-property consumer-property"));
  auto servers = given.value("bootstrap-server broker-list");
  const std::string servers_of_file =
      servers ? "" : cli::profiles::value_in({properties.begin(), properties.end()}, "bootstrap.servers");
  if (!servers) servers = variable("MOLDAU_BOOTSTRAP_SERVER");
  if (servers) properties["bootstrap.servers"] = *servers;
  for (const auto& [name, value] : properties) {
    // A line that lost its backslash turns a part of a secret into a name, so the name isn't shown.
    if (!name.contains('.') && name != "acks" && name != "retries" && name != "partitioner") {
      return usage_error("a client property has an invalid name. End a line that continues with a backslash");
    }
    out.properties.push_back(name + "=" + (name == "bootstrap.servers" ? plain_servers(value) : value));
  }
  if (servers && !servers_of_file.empty() &&
      given.has("create delete alter add remove execute delete-offsets producer.config")) {
    MOLDAU_TRY_ASSIGN(const auto login, out.client_properties());
    MOLDAU_TRY(cli::check_same_cluster(login, plain_servers(*servers), plain_servers(servers_of_file)));
  }
  return out;
}

result<client::admin> connect_admin(const cli::context& settings) {
  MOLDAU_TRY_ASSIGN(auto options, settings.client_options());
  return client::admin::make(std::move(options));
}

result<client::admin> connect_admin(const arguments& given) {
  MOLDAU_TRY_ASSIGN(const auto settings, client_settings(given));
  return connect_admin(settings);
}

result<std::vector<std::string>> matching_topics(client::admin& admin, std::string pattern, bool excludes_internal) {
  std::erase(pattern, ' ');
  std::ranges::replace(pattern, ',', '|');
  MOLDAU_TRY_ASSIGN(const auto wanted, values::java_pattern::compile(pattern.empty() ? ".*" : pattern));
  MOLDAU_TRY_ASSIGN(const auto topics, admin.list_topics().get());
  std::vector<std::string> out;
  for (const client::listed_topic& topic : topics) {
    MOLDAU_TRY_ASSIGN(const bool matches, wanted.matches(topic.name));
    if (matches && !(excludes_internal && topic.is_internal)) out.push_back(topic.name);
  }
  std::ranges::sort(out);
  return out;
}

result<std::vector<topic_partition>> partitions_of(client::admin& admin, std::vector<std::string> topics) {
  std::vector<topic_partition> out;
  if (topics.empty()) return out;
  MOLDAU_TRY_ASSIGN(const auto described, all_values(admin.describe_topics(std::move(topics)).get()));
  for (const auto& [name, topic] : described) {
    for (const client::described_partition& partition : topic.partitions) out.push_back({name, partition.id});
  }
  return out;
}

result<client::outcomes<topic_partition, client::listed_offset>> list_offsets(
    client::admin& admin, const std::vector<topic_partition>& partitions, client::offset_spec spec) {
  if (partitions.empty()) return {};
  std::map<topic_partition, client::offset_spec> request;
  for (const topic_partition& partition : partitions) request.emplace(partition, spec);
  return admin.list_offsets(std::move(request)).get();
}

}  // namespace moldau::kafka_tools
