// The tools that health checks call to see the brokers and the metadata quorum.
#include <fmt/ranges.h>

#include <algorithm>

#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"

namespace moldau::kafka_tools {
namespace {

/// A probe shouldn't wait as long as an init script.
result<client::admin> connect_probe(const arguments& given) {
  MOLDAU_TRY_ASSIGN(auto settings, client_settings(given));
  settings.timeout_ms = 15'000;
  return connect_admin(settings);
}

/// Prints Kafka's line for each broker, with an empty list of versions.
result<void> run_broker_api_versions(const arguments& given, const environment&) {
  MOLDAU_TRY_ASSIGN(auto admin, connect_probe(given));
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  for (const client::cluster_node& node : cluster.nodes) {
    if (node.is_fenced) continue;
    print_out("{}:{} (id: {} rack: {} isFenced: false) -> (\n)\n", node.host, node.port, node.id.value(),
              node.rack.value_or("null"));
  }
  return {};
}

std::string quorum_replicas_as_json(const std::vector<client::quorum_replica>& replicas) {
  std::vector<std::string> entries;
  entries.reserve(replicas.size());
  for (const client::quorum_replica& one : replicas) {
    const std::string directory =
        one.directory == directory_id() ? "" : fmt::format(R"(, "directoryId": "{}")", one.directory.to_string());
    entries.push_back(fmt::format(R"({{"id": {}{}}})", one.id.value(), directory));
  }
  return fmt::format("[{}]", fmt::join(entries, ", "));
}

void print_quorum_status(std::string_view cluster_id, const client::described_quorum& quorum,
                         const client::quorum_replica& leader) {
  const client::quorum_replica slowest = std::ranges::min(quorum.voters, {}, &client::quorum_replica::log_end_offset);
  const bool has_times = leader.last_caught_up_ms >= 0 && slowest.last_caught_up_ms >= 0;
  const std::int64_t lag_ms = has_times ? leader.last_caught_up_ms - slowest.last_caught_up_ms : -1;
  print_out("ClusterId:              {}\n", cluster_id);
  print_out("LeaderId:               {}\n", quorum.leader.value());
  print_out("LeaderEpoch:            {}\n", quorum.leader_epoch.value());
  print_out("HighWatermark:          {}\n", quorum.high_watermark.value());
  print_out("MaxFollowerLag:         {}\n", leader.log_end_offset - slowest.log_end_offset);
  print_out("MaxFollowerLagTimeMs:   {}\n", slowest.id == leader.id ? 0 : lag_ms);
  print_out("CurrentVoters:          {}\n", quorum_replicas_as_json(quorum.voters));
  print_out("CurrentObservers:       {}\n", quorum_replicas_as_json(quorum.observers));
}

void print_quorum_replication(const client::described_quorum& quorum, const client::quorum_replica& leader) {
  table_rows rows{
      {"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"}};
  const auto add_row = [&](const client::quorum_replica& one, const char* status) {
    rows.push_back({fmt::to_string(one.id.value()), one.directory.to_string(),
                    fmt::to_string(one.log_end_offset.value()),
                    fmt::to_string(leader.log_end_offset - one.log_end_offset), fmt::to_string(one.last_fetch_ms),
                    fmt::to_string(one.last_caught_up_ms), status});
  };
  add_row(leader, "Leader");
  for (const client::quorum_replica& one : quorum.voters) {
    if (one.id != leader.id) add_row(one, "Follower");
  }
  for (const client::quorum_replica& one : quorum.observers) add_row(one, "Observer");
  print_table(rows);
}

result<void> run_metadata_quorum(const arguments& given, const environment&) {
  MOLDAU_TRY(given.one_of("describe"));
  MOLDAU_TRY_ASSIGN(const std::string view, given.one_of("status replication"));
  MOLDAU_TRY_ASSIGN(auto admin, connect_probe(given));
  MOLDAU_TRY_ASSIGN(const auto quorum, admin.describe_quorum().get());
  const auto leader = std::ranges::find(quorum.voters, quorum.leader, &client::quorum_replica::id);
  if (leader == quorum.voters.end()) return fail(errc::leader_not_available, "no voter leads the quorum");
  if (view == "replication") {
    print_quorum_replication(quorum, *leader);
    return {};
  }
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  print_quorum_status(cluster.id, quorum, *leader);
  return {};
}

}  // namespace

const tool broker_api_versions_tool{.name = "kafka-broker-api-versions",
                                    .options = {.single = "bootstrap-server command-config"},
                                    .run = run_broker_api_versions};

const tool metadata_quorum_tool{
    .name = "kafka-metadata-quorum",
    .options = {.flags = "status replication", .single = "bootstrap-server command-config", .commands = "describe"},
    .run = run_metadata_quorum};

}  // namespace moldau::kafka_tools
