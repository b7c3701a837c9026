#include "server/registry/schema_topic.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/config/mirror_marker.hpp"
#include "core/config/topic_origin.hpp"
#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/describe_configs_request.hpp"
#include "core/wire/protocol/describe_configs_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/record_reader.hpp"

namespace moldau::registry {
namespace {

namespace protocol = wire::protocol;

/// Controllers hand out ids from 0 upwards, and never get here.
constexpr producer_id shared_producer_id{std::int64_t{1} << 62U};
constexpr std::string_view token_header = "moldau.write";
constexpr std::int64_t broker_timeout_ms = 3'000;
constexpr std::int32_t commit_timeout_ms = 2'500;
constexpr std::int32_t fetch_bytes = 1 << 20;

result<shared_bytes> build_batch(const wire::batch_options& options, std::span<const log_record> records,
                                 std::span<const header_view> headers, std::int64_t now_ms) {
  wire::batch_builder builder;
  builder.begin(options);
  for (const log_record& each : records) {
    const auto value = each.value ? std::optional(as_bytes(*each.value)) : std::nullopt;
    MOLDAU_TRY(builder.append(now_ms, as_bytes(each.key), value, headers));
  }
  wire::codec_context codecs;
  return builder.finish(codecs);
}

/// Adds the records from `position` on, and returns the position behind them.
result<offset> unpack_batches(bytes_view bytes, offset position, topic_chunk& into) {
  wire::codec_context codecs;
  wire::batch_iterator batches(bytes);
  while (true) {
    MOLDAU_TRY_ASSIGN(const auto batch, batches.next());
    if (!batch) return position;
    if (!batch->is_crc_ok()) return fail(errc::corrupt_message, "a batch of the schemas has a wrong checksum");
    if (batch->next_offset() <= position) continue;
    MOLDAU_TRY_ASSIGN(auto reader, wire::record_reader::open(*batch, codecs));
    std::string token;
    for (record_view record; !batch->is_control();) {
      MOLDAU_TRY_ASSIGN(const bool has_record, reader.next(record));
      if (!has_record) break;
      if (record.offset < position) continue;
      log_record copy{.key = std::string(as_text(record.key.value_or(bytes_view()))), .value = std::nullopt};
      if (record.value) copy.value = as_text(*record.value);
      copy.timestamp_ms = record.timestamp_ms;
      into.records.emplace_back(record.offset, std::move(copy));
      for (const header_view& header : record.headers) {
        if (header.key == token_header && header.value) token = as_text(*header.value);
      }
    }
    if (batch->producer_id() == shared_producer_id) {
      into.tokens.push_back(std::move(token));
      into.next_sequence = wire::advance_sequence(batch->last_sequence(), 1);
    }
    position = batch->next_offset();
  }
}

std::unexpected<error> incomplete_response() {
  return fail(errc::network_exception, "a broker's response lacks the schemas' topic");
}

}  // namespace

std::unexpected<error> schema_topic::broker_error(errc code, std::string_view doing,
                                                  std::optional<std::string_view> message) const {
  std::string why(message.value_or("").empty() ? name(code) : *message);
  if (code == errc::topic_authorization_failed) {
    why = "the brokers' principal needs the rights Create, DescribeConfigs, Read and Write on it";
  }
  if (code == errc::invalid_replication_factor) {
    why += " Start more brokers, or lower moldau.schema.registry.replication.factor.";
  }
  return fail(code, fmt::format("can't {} the topic {}: {}", doing, options_.name, why));
}

rt::task<result<std::shared_ptr<peer::connection>>> schema_topic::open(rt::endpoint to) {
  if (is_closed_) co_return fail(errc::closed, "this node is stopping");
  peer::connection_options chosen{.client_id = "moldau-schema-registry",
                                  .connect_timeout_ms = broker_timeout_ms,
                                  .request_timeout_ms = broker_timeout_ms};
  MOLDAU_CO_TRY_ASSIGN(auto made, co_await options_.connect(std::move(to), std::move(chosen)));
  std::erase_if(opened_, [](const auto& each) { return each.expired(); });
  opened_.push_back(made);
  if (is_closed_) made->close();
  co_return made;
}

rt::task<result<void>> schema_topic::create(peer::connection& broker) {
  if (options_.replication_factor > 0) co_return co_await create_with(broker, options_.replication_factor);
  const auto made = co_await create_with(broker, 3);
  if (made || made.error().code != errc::invalid_replication_factor) co_return made;
  co_return co_await create_with(broker, -1);
}

rt::task<result<void>> schema_topic::create_with(peer::connection& broker, std::int16_t replicas) {
  protocol::create_topics_request request{.timeout_ms = commit_timeout_ms};
  auto& topic = request.topics.emplace_back();
  topic = {.name = options_.name, .num_partitions = 1, .replication_factor = replicas};
  topic.configs = {{.name = "cleanup.policy", .value = "compact"},
                   {.name = "max.message.bytes", .value = "8388608"},
                   {.name = "unclean.leader.election.enable", .value = "false"}};
  if (replicas >= 3) topic.configs.push_back({.name = "min.insync.replicas", .value = "2"});
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await broker.call<protocol::create_topics_response>(request));
  for (const auto& each : response->topics) {
    if (each.error_code == errc::none || each.error_code == errc::topic_already_exists) continue;
    co_return broker_error(each.error_code, "create", each.error_message);
  }
  co_return result<void>();
}

rt::task<result<std::map<std::string, std::string>>> schema_topic::describe_settings(peer::connection& broker) {
  constexpr std::int8_t topic_resource = 2;
  std::vector<std::string_view> names{"cleanup.policy", config::mirror_property, config::origin_property};
  protocol::describe_configs_request request;
  request.resources.push_back(
      {.resource_type = topic_resource, .resource_name = options_.name, .configuration_keys = std::move(names)});
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await broker.call<protocol::describe_configs_response>(request));
  if (response->results.empty()) co_return incomplete_response();
  const auto& described = response->results.front();
  if (described.error_code != errc::none)
    co_return broker_error(described.error_code, "describe", described.error_message);
  std::map<std::string, std::string> out;
  for (const auto& each : described.configs) out.emplace(each.name, each.value.value_or(""));
  co_return out;
}

rt::task<result<void>> schema_topic::check_cleanup_policy(peer::connection& broker) {
  MOLDAU_CO_TRY_ASSIGN(auto settings, co_await describe_settings(broker));
  if (settings["cleanup.policy"] == "compact") co_return result<void>();
  co_return broker_error(errc::invalid_config, "use",
                         "set its cleanup.policy to compact, or retention deletes schemas");
}

rt::task<result<std::optional<std::int64_t>>> schema_topic::read_copied_ms() {
  // The leader takes writes only once it knows the promotion, so another broker's response could be too old.
  const std::shared_ptr<leader> from = leader_;
  if (from == nullptr) co_return broker_error(errc::leader_not_available, "describe");
  MOLDAU_CO_TRY_ASSIGN(auto settings, co_await describe_settings(*from->reads));
  std::optional<std::int64_t> out;
  if (const auto origin = config::topic_origin::parse(settings[std::string(config::origin_property)]))
    out = origin->copied_ms;
  // The promotion may end before the write arrives.
  if (settings.contains(std::string(config::mirror_property))) out = world_.wall_ms();
  co_return out;
}

rt::task<result<schema_topic::leader>> schema_topic::locate(peer::connection& broker) {
  protocol::metadata_request request{.allow_auto_topic_creation = false};
  request.topics.emplace().push_back({.name = options_.name});
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await broker.call<protocol::metadata_response>(request));
  if (response->topics.empty()) co_return incomplete_response();
  cluster_id_ = response->cluster_id.value_or("");
  const auto& topic = response->topics.front();
  if (topic.error_code == errc::unknown_topic_or_partition) MOLDAU_CO_TRY(co_await create(broker));
  if (topic.error_code != errc::none) co_return broker_error(topic.error_code, "find");
  if (topic.partitions.size() != 1) co_return broker_error(errc::invalid_config, "use", "it must have one partition");
  MOLDAU_CO_TRY(co_await check_cleanup_policy(broker));
  for (const auto& each : response->brokers) {
    if (each.node_id != topic.partitions.front().leader_id) continue;
    co_return leader{.topic = topic.topic_id,
                     .epoch = topic.partitions.front().leader_epoch,
                     .address = {.host = std::string(each.host), .port = static_cast<std::uint16_t>(each.port)}};
  }
  co_return broker_error(errc::leader_not_available, "read", "it has no leader");
}

rt::task<result<void>> schema_topic::connect_to_leader() {
  MOLDAU_CO_TRY_ASSIGN(const auto broker, co_await open(options_.bootstrap));
  auto found = co_await locate(*broker);
  broker->close();
  if (!found) co_return std::unexpected(std::move(found).error());
  MOLDAU_CO_TRY_ASSIGN(found->reads, co_await open(found->address));
  leader_ = std::make_shared<leader>(*std::move(found));
  if (topic_read_ && *topic_read_ != leader_->topic) {
    position_ = offset(0);
    is_restart_ = true;
  }
  topic_read_ = leader_->topic;

  // A new leader refuses this until its high watermark covers all that its predecessor acknowledged (KIP-207).
  constexpr std::int64_t latest = -1;
  protocol::list_offsets_request request{.replica_id = no_broker};
  request.topics.push_back({.name = options_.name});
  request.topics.back().partitions.push_back(
      {.partition_index = partition_id(0), .current_leader_epoch = leader_->epoch, .timestamp = latest});
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await leader_->reads->call<protocol::list_offsets_response>(request));
  if (response->topics.empty() || response->topics.front().partitions.empty()) co_return incomplete_response();
  const auto& end = response->topics.front().partitions.front();
  if (end.error_code != errc::none) co_return broker_error(end.error_code, "read");
  if (end.offset < position_) {
    position_ = offset(0);
    is_restart_ = true;
  }
  co_return result<void>();
}

rt::task<result<topic_chunk>> schema_topic::fetch() {
  if (leader_ != nullptr && !leader_->reads->is_open()) disconnect();
  if (leader_ == nullptr) MOLDAU_CO_TRY(co_await connect_to_leader());
  protocol::fetch_request request{.max_bytes = fetch_bytes};
  request.topics.push_back({.topic = options_.name, .topic_id = leader_->topic});
  request.topics.back().partitions.push_back({.partition = partition_id(0),
                                              .current_leader_epoch = leader_->epoch,
                                              .fetch_offset = position_,
                                              .partition_max_bytes = fetch_bytes});
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await leader_->reads->call<protocol::fetch_response>(request));
  if (response->error_code != errc::none) co_return broker_error(response->error_code, "read");
  if (response->responses.empty() || response->responses.front().partitions.empty()) co_return incomplete_response();
  const auto& got = response->responses.front().partitions.front();
  if (got.error_code == errc::offset_out_of_range && position_ < got.log_start_offset) {
    position_ = got.log_start_offset;
    co_return topic_chunk{};
  }
  if (got.error_code != errc::none) co_return broker_error(got.error_code, "read");
  topic_chunk out;
  const offset before = position_;
  MOLDAU_CO_TRY_ASSIGN(position_, unpack_batches(got.records.bytes(), position_, out));
  out.is_at_end = position_ >= got.high_watermark;
  if (!out.is_at_end && position_ == before) co_return broker_error(errc::request_timed_out, "read", "no records came");
  out.is_restart = std::exchange(is_restart_, false);
  co_return out;
}

rt::task<result<topic_chunk>> schema_topic::read() {
  auto out = co_await fetch();
  if (!out) disconnect();
  co_return out;
}

rt::task<result<void>> schema_topic::produce(result<shared_bytes> batch) {
  if (!batch) co_return std::unexpected(std::move(batch).error());
  const std::shared_ptr<leader> to = leader_;
  if (to == nullptr) co_return broker_error(errc::leader_not_available, "write to");
  if (to->writes == nullptr || !to->writes->is_open()) {
    MOLDAU_CO_TRY_ASSIGN(const auto made, co_await open(to->address));
    // A read may have left this leader, or another write may have connected, in the meantime.
    if (to != leader_ || (to->writes != nullptr && to->writes->is_open())) made->close();
    if (to != leader_) co_return broker_error(errc::not_leader_or_follower, "write to");
    if (made->is_open() || to->writes == nullptr) to->writes = made;
  }
  protocol::produce_request request{.acks = -1, .timeout_ms = commit_timeout_ms};
  request.topic_data.push_back({.name = options_.name, .topic_id = to->topic});
  request.topic_data.back().partition_data.push_back({.index = partition_id(0), .records = batch->view()});
  const auto connection = to->writes;
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await connection->call<protocol::produce_response>(request));
  if (response->responses.empty() || response->responses.front().partition_responses.empty()) {
    co_return incomplete_response();
  }
  const auto& written = response->responses.front().partition_responses.front();
  if (written.error_code != errc::none) co_return broker_error(written.error_code, "write to", written.error_message);
  co_return result<void>();
}

rt::task<result<void>> schema_topic::append(const conditional_write& write) {
  const wire::batch_options options{
      .producer_id = shared_producer_id, .producer_epoch = producer_epoch(0), .base_sequence = write.sequence};
  const header_view header{.key = token_header, .value = as_bytes(write.token)};
  return produce(build_batch(options, write.records, {&header, 1}, world_.wall_ms()));
}

rt::task<result<void>> schema_topic::append_barrier() {
  const log_record record = barrier_record();
  return produce(build_batch({}, {&record, 1}, {}, world_.wall_ms()));
}

void schema_topic::disconnect() {
  const auto old = std::exchange(leader_, nullptr);
  if (old == nullptr) return;
  old->reads->close();
  if (old->writes != nullptr) old->writes->close();
}

void schema_topic::close() {
  is_closed_ = true;
  for (const auto& each : std::exchange(opened_, {})) {
    if (const auto connection = each.lock()) connection->close();
  }
}

}  // namespace moldau::registry
