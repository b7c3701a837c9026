#include "tests/sim/cluster_operator.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>

#include "core/base/topic_name.hpp"
#include "core/wire/batch_builder.hpp"
#include "core/wire/compression.hpp"
#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/alter_replica_log_dirs_request.hpp"
#include "core/wire/protocol/alter_replica_log_dirs_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/protocol/unregister_broker_request.hpp"
#include "core/wire/protocol/unregister_broker_response.hpp"
#include "core/wire/protocol/update_features_request.hpp"
#include "core/wire/protocol/update_features_response.hpp"
#include "core/wire/record_batch.hpp"
#include "server/broker/wiring/random_uuid.hpp"
#include "server/metadata/format.hpp"
#include "server/metadata/image.hpp"
#include "server/raft/control_state.hpp"
#include "server/raft/snapshot.hpp"
#include "server/storage/checkpoint_file.hpp"
#include "server/storage/meta_properties.hpp"
#include "tests/sim/session.hpp"

namespace moldau::scenarios {
namespace {

constexpr std::uint16_t client_port = 9092;
constexpr std::int32_t operator_timeout_ms = 5'000;
constexpr rt::duration request_timeout = std::chrono::seconds(10);
/// The response waits for the leader's handover.
constexpr rt::duration preferred_election_timeout = std::chrono::seconds(30);

broker_id id_of_node(std::size_t node) {
  return broker_id(static_cast<std::int32_t>(node + 1));
}

/// One request over a connection of its own; `code_of` picks the error from the response.
template <typename Response, typename Request, typename CodeOf>
rt::task<errc> ask_once(rt::world& world, rt::endpoint to, verdict& out, const Request& request, std::int16_t version,
                        CodeOf code_of, rt::duration timeout = request_timeout) {
  session connection("operator", world, std::move(to), out, timeout);
  if (const auto made = co_await connection.connect(); !made) co_return made.error().code;
  const auto got = co_await connection.call<Response>(request, version);
  co_return got ? code_of(got->message) : got.error().code;
}

}  // namespace

cluster_operator::cluster_operator(testing::sim::simulator& world, broker_group& brokers, verdict& out)
    : world_(world), brokers_(brokers), out_(out), host_(world.add_host("operator")) {}

errc cluster_operator::perform(rt::task<errc> request) {
  const auto done = std::make_shared<std::optional<errc>>();
  host_.spawn([](rt::task<errc> what, std::shared_ptr<std::optional<errc>> into) -> rt::task<void> {
    *into = co_await std::move(what);
  }(std::move(request), done));
  while (!*done && out_.passed()) brokers_.live(std::chrono::milliseconds(5));
  return done->value_or(errc::closed);
}

rt::endpoint cluster_operator::any_broker() {
  const std::size_t first = world_.random().below(brokers_.size());
  for (std::size_t i = 0; i < brokers_.size(); ++i) {
    const std::size_t node = (first + i) % brokers_.size();
    if (brokers_.is_broker(node) && brokers_.at(node).ready()) return {brokers_.at(node).host().name(), client_port};
  }
  return {brokers_.at(first).host().name(), client_port};
}

rt::task<errc> cluster_operator::create_topic(std::string name, std::vector<std::size_t> replicas,
                                              topic_configs configs) {
  wire::protocol::create_topics_request request;
  request.timeout_ms = operator_timeout_ms;
  auto& topic = request.topics.emplace_back();
  topic.name = name;
  topic.num_partitions = replicas.empty() ? 1 : -1;
  topic.replication_factor = replicas.empty() ? 3 : -1;
  if (!replicas.empty()) topic.assignments.emplace_back().partition_index = partition_id(0);
  for (const std::size_t node : replicas) topic.assignments.back().broker_ids.push_back(id_of_node(node));
  for (const auto& [key, value] : configs) topic.configs.push_back({.name = key, .value = value});
  co_return co_await ask_once<wire::protocol::create_topics_response>(
      host_.core(), any_broker(), out_, request, 7, [](const auto& got) { return got.topics.at(0).error_code; });
}

rt::task<errc> cluster_operator::delete_topic(std::string name) {
  wire::protocol::delete_topics_request request;
  request.timeout_ms = operator_timeout_ms;
  request.topic_names.emplace_back(name);
  co_return co_await ask_once<wire::protocol::delete_topics_response>(
      host_.core(), any_broker(), out_, request, 5, [](const auto& got) { return got.responses.at(0).error_code; });
}

rt::task<errc> cluster_operator::write(std::string topic, std::string key, std::string value,
                                       std::optional<std::int32_t> timeout_ms) {
  const auto image = brokers_.newest_image();
  const metadata::partition* partition = image == nullptr ? nullptr : image->find_partition(topic, partition_id(0));
  if (partition == nullptr || partition->leader == no_broker) co_return errc::leader_not_available;
  rt::endpoint leader{brokers_.at(static_cast<std::size_t>(partition->leader.value() - 1)).host().name(), client_port};
  wire::batch_builder builder;
  wire::codec_context codecs;
  builder.begin({});
  if (!builder.append(host_.wall_ms(), as_bytes(key), as_bytes(value))) co_return errc::message_too_large;
  const shared_bytes batch = *builder.finish(codecs);
  wire::protocol::produce_request request;
  request.acks = -1;
  request.timeout_ms = timeout_ms.value_or(operator_timeout_ms);
  auto& to = request.topic_data.emplace_back();
  to.name = topic;
  auto& data = to.partition_data.emplace_back();
  data.index = partition_id(0);
  data.records = batch.view();
  co_return co_await ask_once<wire::protocol::produce_response>(
      host_.core(), std::move(leader), out_, request, 9,
      [](const auto& got) { return got.responses.at(0).partition_responses.at(0).error_code; });
}

rt::task<errc> cluster_operator::reassign(topic_partition partition, std::optional<std::vector<std::size_t>> target) {
  wire::protocol::alter_partition_reassignments_request request;
  request.timeout_ms = operator_timeout_ms;
  request.topics.push_back({.name = partition.topic, .partitions = {{.partition_index = partition.partition}}});
  if (target) {
    auto& replicas = request.topics[0].partitions[0].replicas.emplace();
    for (const std::size_t node : *target) replicas.push_back(id_of_node(node));
  }
  co_return co_await ask_once<wire::protocol::alter_partition_reassignments_response>(
      host_.core(), any_broker(), out_, request, 1, [](const auto& got) {
        return got.error_code != errc::none ? got.error_code : got.responses.at(0).partitions.at(0).error_code;
      });
}

rt::task<errc> cluster_operator::move_log(std::size_t node, topic_partition partition, std::string directory) {
  wire::protocol::alter_replica_log_dirs_request request;
  request.dirs.push_back(
      {.path = directory, .topics = {{.name = partition.topic, .partitions = {partition.partition}}}});
  rt::endpoint broker{brokers_.at(node).host().name(), client_port};
  co_return co_await ask_once<wire::protocol::alter_replica_log_dirs_response>(
      host_.core(), std::move(broker), out_, request, 2,
      [](const auto& got) { return got.results.at(0).partitions.at(0).error_code; });
}

rt::task<errc> cluster_operator::set_config(metadata::config_resource of, std::string name,
                                            std::optional<std::string> value) {
  wire::protocol::incremental_alter_configs_request request;
  request.resources.push_back({.resource_type = static_cast<std::int8_t>(of.type), .resource_name = of.name});
  auto& change = request.resources[0].configs.emplace_back();
  change.name = name;
  change.config_operation = value ? 0 : 1;
  change.value = value;
  co_return co_await ask_once<wire::protocol::incremental_alter_configs_response>(
      host_.core(), any_broker(), out_, request, 1, [](const auto& got) { return got.responses.at(0).error_code; });
}

rt::task<errc> cluster_operator::unregister(std::size_t node) {
  wire::protocol::unregister_broker_request request;
  request.broker_id = id_of_node(node);
  co_return co_await ask_once<wire::protocol::unregister_broker_response>(
      host_.core(), any_broker(), out_, request, 0, [](const auto& got) { return got.error_code; });
}

rt::task<errc> cluster_operator::raise_kraft_version() {
  wire::protocol::update_features_request request;
  auto& update = request.feature_updates.emplace_back();
  update.feature = "kraft.version";
  update.max_version_level = 1;
  co_return co_await ask_once<wire::protocol::update_features_response>(host_.core(), any_broker(), out_, request, 2,
                                                                        [](const auto& got) { return got.error_code; });
}

rt::task<errc> cluster_operator::elect(std::string topic, std::int8_t type) {
  wire::protocol::elect_leaders_request request;
  request.election_type = type;
  request.topic_partitions.emplace().push_back({.topic = topic, .partitions = {partition_id(0)}});
  co_return co_await ask_once<wire::protocol::elect_leaders_response>(
      host_.core(), any_broker(), out_, request, 2,
      [](const auto& got) { return got.replica_election_results.at(0).partition_result.at(0).error_code; },
      type == 0 ? preferred_election_timeout : request_timeout);
}

void cluster_operator::wipe(std::size_t node) {
  brokers_.at(node).host().disk().image() = {};
}

void cluster_operator::format_anew(std::size_t node, const std::string& cluster_id) {
  wipe(node);
  testing::sim::disk& disk = brokers_.at(node).host().disk();
  const directory_id directory = broker::random_uuid(host_.core());
  const storage::meta_properties meta{.cluster_id = cluster_id, .node_id = id_of_node(node), .directory_id = directory};
  disk.put("/data/meta.properties", as_bytes(meta.encode()));
  for (const auto& file : metadata::format_metadata_directory(
           {.node = id_of_node(node), .directory = directory, .standalone = false, .now_ms = host_.wall_ms()})) {
    std::string content;
    for (const shared_bytes& part : file.contents) content += as_text(part);
    disk.put("/data/" + file.path, as_bytes(content));
  }
}

std::vector<std::string> cluster_operator::segments(std::size_t node, const std::string& partition) {
  std::vector<std::string> out = brokers_.at(node).host().disk().files();
  const std::string folder = fmt::format("data/{}/", partition);
  std::erase_if(out, [&](const std::string& path) { return !path.starts_with(folder) || !path.ends_with(".log"); });
  return out;
}

bool cluster_operator::flip_bit(std::size_t node, const std::string& topic, std::int32_t partition) {
  testing::sim::disk& disk = brokers_.at(node).host().disk();
  const std::string checkpoint = disk.content_of("/data/recovery-point-offset-checkpoint").value_or("");
  auto points = storage::parse_offset_checkpoint(checkpoint).value_or(storage::offset_checkpoint{});
  return flip_bit_above(node, fmt::format("{}-{}", topic, partition), points[{topic, partition_id(partition)}]);
}

bool cluster_operator::flip_metadata_bit(std::size_t node) {
  // Damage below a snapshot, of the metadata or of the producers, stops the start instead.
  const std::string folder = fmt::format("{}-0", base::metadata_topic);
  offset checked_from{0};
  for (const std::string& path : brokers_.at(node).host().disk().files()) {
    if (!path.contains(folder) || !(path.ends_with(".checkpoint") || path.ends_with(".snapshot"))) continue;
    checked_from = std::max(checked_from, offset(std::stoll(path.substr(path.rfind('/') + 1))));
  }
  return flip_bit_above(node, folder, checked_from);
}

bool cluster_operator::has_metadata_snapshot(std::size_t node) {
  return std::ranges::any_of(brokers_.at(node).host().disk().files(), [](const std::string& path) {
    const auto id = raft::parse_snapshot_file_name(path.substr(path.rfind('/') + 1));
    return id && *id != raft::bootstrap_snapshot_id;
  });
}

bool cluster_operator::flip_bit_above(std::size_t node, const std::string& partition, offset checked_from) {
  namespace layout = wire::batch_layout;
  testing::sim::random_source& random = world_.random();
  testing::sim::disk& disk = brokers_.at(node).host().disk();
  std::vector<std::pair<std::string, std::uint64_t>> places;
  std::optional<std::size_t> voters_place;
  for (const std::string& path : segments(node, partition)) {
    const std::string content = disk.content_of(path).value_or("");
    wire::batch_iterator batches(as_bytes(content));
    std::uint64_t position = 0;
    for (auto batch = batches.next(); batch && *batch; batch = batches.next()) {
      const std::uint64_t size = (*batch)->size_bytes();
      if ((*batch)->base_offset() > checked_from) {
        // No checksum covers the base offset and the leader epoch.
        const std::uint64_t byte =
            random.chance(0.2) ? layout::length + random.below(4) : layout::magic + random.below(size - layout::magic);
        raft::control_state control;
        if (control.observe_batch((*batch)->bytes()) && control.voters) voters_place = places.size();
        places.emplace_back(path, position + byte);
      }
      position += size;
    }
  }
  if (places.empty()) return false;
  const auto& [path, position] =
      places[voters_place && random.chance(0.5) ? *voters_place : random.below(places.size())];
  return disk.corrupt(path, position, std::byte{1} << random.below(8));
}

}  // namespace moldau::scenarios
