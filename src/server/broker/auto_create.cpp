#include "server/broker/auto_create.hpp"

#include <algorithm>

#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/forwarding.hpp"
#include "server/broker/replication/role_waits.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::create_topics_request;

/// CreateTopics' way to ask for the controller's default.
constexpr std::int32_t by_default = -1;

create_topics_request::creatable_topic wanted_topic(std::string_view name, const config::broker_config& config,
                                                    wire::arena& arena) {
  create_topics_request::creatable_topic out;
  out.name = name;
  // As in Kafka, a broker's own setting comes before the controller's.
  const auto own = [&](std::string_view property) {
    return config.origin_of(property).source == config::config_source::default_value ? by_default
                                                                                     : config.int32(property);
  };
  out.num_partitions = own("num.partitions");
  out.replication_factor = static_cast<std::int16_t>(own("default.replication.factor"));
  const auto text_of = [&](std::string_view property) {
    return arena.store(std::string_view(std::to_string(config.int32(property))));
  };
  if (name == "__consumer_offsets") {
    out.num_partitions = config.int32("offsets.topic.num.partitions");
    out.replication_factor = static_cast<std::int16_t>(config.int32("offsets.topic.replication.factor"));
    out.configs.push_back({.name = "cleanup.policy", .value = "compact"});
    out.configs.push_back({.name = "segment.bytes", .value = text_of("offsets.topic.segment.bytes")});
    out.configs.push_back({.name = "compression.type", .value = "producer"});
  } else if (name == "__transaction_state") {
    out.num_partitions = config.int32("transaction.state.log.num.partitions");
    out.replication_factor = static_cast<std::int16_t>(config.int32("transaction.state.log.replication.factor"));
    out.configs.push_back({.name = "cleanup.policy", .value = "compact"});
    out.configs.push_back({.name = "segment.bytes", .value = text_of("transaction.state.log.segment.bytes")});
    out.configs.push_back({.name = "compression.type", .value = "uncompressed"});
    out.configs.push_back({.name = "min.insync.replicas", .value = text_of("transaction.state.log.min.isr")});
    out.configs.push_back({.name = "unclean.leader.election.enable", .value = "false"});
  } else if (name == "__share_group_state") {
    // Unless they are set, both follow the offsets topic, so that a small cluster's older properties file works.
    const auto capped = [&](std::string_view property, std::int32_t cap) {
      return own(property) == by_default ? std::min(config.int32(property), cap) : config.int32(property);
    };
    const std::int32_t replicas =
        capped("share.coordinator.state.topic.replication.factor", config.int32("offsets.topic.replication.factor"));
    const std::string in_sync = std::to_string(capped("share.coordinator.state.topic.min.isr", (replicas + 1) / 2));
    out.num_partitions = config.int32("share.coordinator.state.topic.num.partitions");
    out.replication_factor = static_cast<std::int16_t>(replicas);
    out.configs.push_back({.name = "cleanup.policy", .value = "delete"});
    out.configs.push_back({.name = "retention.ms", .value = "-1"});
    out.configs.push_back({.name = "retention.bytes", .value = "-1"});
    out.configs.push_back({.name = "segment.bytes", .value = text_of("share.coordinator.state.topic.segment.bytes")});
    out.configs.push_back({.name = "compression.type", .value = "producer"});
    out.configs.push_back({.name = "min.insync.replicas", .value = arena.store(std::string_view(in_sync))});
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
  const cluster_view view = at.view();
  wire::arena arena;
  create_topics_request message;
  message.timeout_ms = 30'000;
  for (const std::string& name : names) message.topics.push_back(wanted_topic(name, *view.config, arena));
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
  message.topics.push_back(wanted_topic(name, at.config(), arena));
  message.topics.back().configs = {{.name = "errors.deadletterqueue.group.enable", .value = "true"},
                                   {.name = "cleanup.policy", .value = "delete"}};
  log_failures(at, co_await ask_controller(at, message));
  if (at.owner().has_pending_roles()) co_await await_replicas(at, {name});
}

}  // namespace moldau::broker
