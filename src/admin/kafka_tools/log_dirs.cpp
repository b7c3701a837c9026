#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <set>

#include "admin/cli/text/json_text.hpp"
#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"

namespace moldau::kafka_tools {
namespace {

/// The brokers of `--broker-list`, or else all that are alive.
result<std::set<std::int32_t>> choose_brokers(const arguments& given, client::admin& admin) {
  std::set<std::int32_t> chosen;
  for (const std::string& text : split(given.value("broker-list").value_or(""), ",")) {
    if (text.empty()) continue;
    MOLDAU_TRY_ASSIGN(const auto id, parse_number<std::int32_t>(text, "--broker-list"));
    chosen.insert(id);
  }
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  std::set<std::int32_t> alive;
  for (const client::cluster_node& node : cluster.nodes) {
    if (!node.is_fenced) alive.insert(node.id.value());
  }
  if (chosen.empty()) return alive;
  std::vector<std::int32_t> missing;
  std::ranges::set_difference(chosen, alive, std::back_inserter(missing));
  if (missing.empty()) return chosen;
  return usage_error(fmt::format("The given brokers do not exist from --broker-list: {}. Current existent brokers: {}",
                                 fmt::join(missing, ","), fmt::join(alive, ",")));
}

/// Kafka's tool prints the name of the Java exception.
cli::json log_dir_error_json(errc state) {
  if (state == errc::none) return nullptr;
  if (state == errc::kafka_storage_error) return "org.apache.kafka.common.errors.KafkaStorageException";
  return std::string(name(state));
}

cli::json log_dir_json(const client::described_log_dir& directory, const std::vector<std::string>& topics) {
  cli::json partitions = cli::json::array();
  for (const client::log_dir_replica& replica : directory.replicas) {
    if (!topics.empty() && std::ranges::count(topics, replica.partition.topic) == 0) continue;
    partitions.push_back(
        {{"partition", fmt::format("{}-{}", replica.partition.topic, replica.partition.partition.value())},
         {"size", replica.size_bytes},
         {"offsetLag", replica.offset_lag},
         {"isFuture", replica.is_future}});
  }
  return {{"partitions", std::move(partitions)},
          {"error", log_dir_error_json(directory.state)},
          {"logDir", directory.path}};
}

result<void> run_log_dirs(const arguments& given, const environment&) {
  MOLDAU_TRY(given.one_of("describe"));
  // Here --broker-list has ids, and isn't the older name of --bootstrap-server.
  MOLDAU_TRY_ASSIGN(auto admin, connect_admin(given.without("broker-list")));
  MOLDAU_TRY_ASSIGN(const auto ids, choose_brokers(given, admin));
  std::vector<std::string> topics = split(given.value("topic-list").value_or(""), ",");
  std::erase(topics, "");
  std::vector<broker_id> brokers;
  for (const std::int32_t id : ids) brokers.emplace_back(id);
  print_text("Querying brokers for log directories information\n");
  MOLDAU_TRY_ASSIGN(const auto described, all_values(admin.describe_log_dirs(std::move(brokers)).get()));
  print_out("Received log directory information from brokers {}\n", fmt::join(ids, ","));
  cli::json all = cli::json::array();
  for (const auto& [broker, directories] : described) {
    cli::json listed = cli::json::array();
    for (const client::described_log_dir& directory : directories) listed.push_back(log_dir_json(directory, topics));
    all.push_back({{"broker", broker.value()}, {"logDirs", std::move(listed)}});
  }
  const cli::json out{{"brokers", std::move(all)}, {"version", 1}};
  print_out("{}\n", cli::to_line(out));
  return {};
}

}  // namespace

const tool log_dirs_tool{
    .name = "kafka-log-dirs",
    .options = {.flags = "describe", .single = "bootstrap-server command-config broker-list topic-list"},
    .run = run_log_dirs};

}  // namespace moldau::kafka_tools
