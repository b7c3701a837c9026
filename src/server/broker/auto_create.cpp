#include "server/broker/auto_create.hpp"

#include <algorithm>

#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/forwarding.hpp"
#include "server/broker/replication/role_waits.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/replica_count.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::create_topics_request;

/// CreateTopics' way to ask for the controller's default.
constexpr std::int32_t by_default = -1;

/// The broker names the number itself, because an Apache Kafka controller would choose one replica.
result<std::int16_t> choose_internal_replicas(const shard& at, std::string_view property) {
  constexpr std::string_view of_offsets = "offsets.topic.replication.factor";
  const config::broker_config& config = at.config();
  if (config.is_set(property)) return static_cast<std::int16_t>(config.int32(property));
  if (config.is_set(of_offsets))
    return std::min(static_cast<std::int16_t>(config.int32(of_offsets)), metadata::default_replicas_max);
  // Dedicated controllers say nothing about the number of brokers. Clients wait for internal topics, so those can wait.
  const std::int16_t expected =
      config.is_controller() ? metadata::expected_brokers(config) : metadata::default_replicas_max;
  return metadata::fit_replicas(at.image(), config,
                                at.uptime() < metadata::late_broker_timeout ? expected : std::int16_t{0});
}

/// Errors: as `metadata::fit_replicas`.
result<create_topics_request::creatable_topic> wanted_topic(std::string_view name, const shard& at,
                                                            wire::arena& arena) {
  const config::broker_config& config = at.config();
  create_topics_request::creatable_topic out;
  out.name = name;
  // As in Kafka, a broker's own setting comes before the controller's.
  const auto own = [&](std::string_view property) {
    return config.is_set(property) ? config.int32(property) : by_default;
  };
  out.num_partitions = own("num.partitions");
  out.replication_factor = static_cast<std::int16_t>(own("default.replication.factor"));
  const auto text_of = [&](std::string_view property) {
    return arena.store(std::string_view(std::to_string(config.int32(property))));
  };
  const auto add_min_in_sync = [&](std::string_view property) {
    const std::string text = std::to_string(
        config.is_set(property) ? config.int32(property) : metadata::fit_min_in_sync(out.replication_factor));
    out.configs.push_back({.name = "min.insync.replicas", .value = arena.store(std::string_view(text))});
  };
  if (name == "__consumer_offsets") {
    out.num_partitions = config.int32("offsets.topic.num.partitions");
    MOLDAU_TRY_ASSIGN(out.replication_factor, choose_internal_replicas(at, "offsets.topic.replication.factor"));
    out.configs.push_back({.name = "cleanup.policy", .value = "compact"});
    out.configs.push_back({.name = "segment.bytes", .value = text_of("offsets.topic.segment.bytes")});
    out.configs.push_back({.name = "compression.type", .value = "producer"});
  } else if (name == "__transaction_state") {
    out.num_partitions = config.int32("transaction.state.log.num.partitions");
    MOLDAU_TRY_ASSIGN(out.replication_factor, choose_internal_replicas(at, "transaction.state.log.replication.factor"));
    out.configs.push_back({.name = "cleanup.policy", .value = "compact"});
    out.configs.push_back({.name = "segment.bytes", .value = text_of("transaction.state.log.segment.bytes")});
    out.configs.push_back({.name = "compression.type", .value = "uncompressed"});
    add_min_in_sync("transaction.state.log.min.isr");
    out.configs.push_back({.name = "unclean.leader.election.enable", .value = "false"});
  } else if (name == "__share_group_state") {
    out.num_partitions = config.int32("share.coordinator.state.topic.num.partitions");
    MOLDAU_TRY_ASSIGN(out.replication_factor,
                      choose_internal_replicas(at, "share.coordinator.state.topic.replication.factor"));
    out.configs.push_back({.name = "cleanup.policy", .value = "delete"});
    out.configs.push_back({.name = "retention.ms", .value = "-1"});
    out.configs.push_back({.name = "retention.bytes", .value = "-1"});
    out.configs.push_back({.name = "segment.bytes", .value = text_of("share.coordinator.state.topic.segment.bytes")});
    out.configs.push_back({.name = "compression.type", .value = "producer"});
    add_min_in_sync("share.coordinator.state.topic.min.isr");
  }
  return out;
}

template <typename Answer>
void log_failures(shard& at, const result<Answer>& done) {
  if (!done) return at.log().warn("cannot create topics automatically: {}", done.error().message);
  for (const auto& topic : done->message.topics) {
    if (topic.error_code == errc::none || topic.error_code == errc::topic_already_exists) continue;
    // The client retries, and the quota's metrics count it.
    if (topic.error_code == errc::throttling_quota_exceeded) continue;
    at.log().warn("cannot create topic {} automatically: {}", topic.name,
                  topic.error_message.value_or(name(topic.error_code)));
  }
}

}  // namespace

rt::task<void> auto_create(shard& at, std::vector<std::string> names, const request* on_behalf_of,
                           creation_refusals* refusals) {
  wire::arena arena;
  create_topics_request message;
  message.timeout_ms = 30'000;
  for (const std::string& name : names) {
    auto wanted = wanted_topic(name, at, arena);
    if (wanted) {
      message.topics.push_back(*std::move(wanted));
    } else if (at.uptime() >= metadata::late_broker_timeout) {
      at.log().warn("cannot create topic {} automatically: {}", name, wanted.error().message);
    }
  }
  if (message.topics.empty()) co_return;
  if (on_behalf_of == nullptr) {
    log_failures(at, co_await ask_controller(at, message));
    if (at.owner().has_pending_roles()) co_await await_replicas(at, names);
    co_return;
  }
  const auto done = co_await forward_message<wire::protocol::create_topics_response>(
      at, *on_behalf_of, message, create_topics_request::max_stable_version);
  log_failures(at, done);
  if (refusals == nullptr) co_return;
  if (!done) {
    for (const std::string& name : names) refusals->emplace(name, done.error());
    co_return;
  }
  for (const auto& topic : done->message.topics) {
    if (topic.error_code == errc::none || topic.error_code == errc::topic_already_exists) continue;
    refusals->emplace(topic.name, error{topic.error_code, std::string(topic.error_message.value_or(""))});
  }
}

rt::task<void> auto_create_dead_letter_topic(shard& at, std::string name) {
  wire::arena arena;
  create_topics_request message;
  message.timeout_ms = 30'000;
  auto wanted = wanted_topic(name, at, arena);
  if (!wanted) co_return;
  message.topics.push_back(*std::move(wanted));
  message.topics.back().configs = {{.name = "errors.deadletterqueue.group.enable", .value = "true"},
                                   {.name = "cleanup.policy", .value = "delete"}};
  log_failures(at, co_await ask_controller(at, message));
  if (at.owner().has_pending_roles()) co_await await_replicas(at, {name});
}

}  // namespace moldau::broker
