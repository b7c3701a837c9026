#include "server/broker/wiring/group_service.hpp"

#include <algorithm>

#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"

namespace moldau::broker {
namespace {

coord::group_options options_of(const config::broker_config& config, rt::world& world) {
  return {.initial_rebalance_delay_ms = config.int32("group.initial.rebalance.delay.ms"),
          .min_session_timeout_ms = config.int32("group.min.session.timeout.ms"),
          .max_session_timeout_ms = config.int32("group.max.session.timeout.ms"),
          .max_size = config.int32("group.max.size"),
          .offset_metadata_max = config.int32("offset.metadata.max.bytes"),
          .offsets_retention_ms = std::int64_t{config.int32("offsets.retention.minutes")} * 60'000,
          .retention_check_interval_ms = config.wait_ms("offsets.retention.check.interval.ms"),
          .commit_timeout_ms = config.int32("offsets.commit.timeout.ms"),
          .random = [&world] { return world.random(); }};
}

}  // namespace

group_service::group_service(shard& at)
    : host_of(at, {.topic = offsets_topic, .log_name = "groups", .load_buffer_property = "offsets.load.buffer.size"}),
      leads_(at, offsets_topic) {}

std::unique_ptr<coord::coordinator> group_service::make_coordinator(partition_id, coord::runtime::appender appender) {
  auto made = std::make_unique<coord::group_coordinator>(options_of(shard_.config(), world_), std::move(appender),
                                                         world_.log().named("groups"));
  made->set_cluster(shard_.view().image, coord::consumer_settings::of(shard_.config()),
                    coord::share_group_settings::of(shard_.config()));
  made->set_streams_settings(coord::streams_settings::of(shard_.config()));
  return made;
}

wire::codec group_service::codec() const {
  const auto number = static_cast<std::size_t>(shard_.config().int32("offsets.topic.compression.codec"));
  return number < wire::codec_count ? static_cast<wire::codec>(number) : wire::codec::none;
}

void group_service::warn_if_brokers_are_missing() {
  if (std::exchange(looked_for_brokers_, true) || world_.core() != 0) return;
  const config::broker_config& config = shard_.config();
  if (!config.is_set("offsets.topic.replication.factor")) return;
  const std::int32_t wanted = config.int32("offsets.topic.replication.factor");
  const std::size_t there = std::max<std::size_t>(shard_.image().brokers->size(), 1);
  // Where several nodes start together, the others are on their way.
  const bool alone = config.is_controller() && config.is_broker() && config.quorum_voters().size() <= 1 &&
                     config.quorum_bootstrap_servers().size() <= 1;
  if (!alone || shard_.find_topic(offsets_topic) != nullptr || static_cast<std::size_t>(wanted) <= there) return;
  world_.log().named("groups").warn(
      "offsets.topic.replication.factor is {}, but the cluster has {} broker(s): consumers in groups wait until there "
      "are {}. If there won't be more, remove that property",
      wanted, there, wanted);
}

void group_service::on_publish(const std::map<topic_id, std::string>& topics_deleted) {
  warn_if_brokers_are_missing();
  const auto settings = coord::consumer_settings::of(shard_.config());
  const auto share_settings = coord::share_group_settings::of(shard_.config());
  const auto streams_settings = coord::streams_settings::of(shard_.config());
  for (const auto& [partition, one] : slots_) {
    if (one->coordinator) coordinator_in(*one).set_cluster(shard_.view().image, settings, share_settings);
    if (one->coordinator) coordinator_in(*one).set_streams_settings(streams_settings);
  }
  refresh();
  if (topics_deleted.empty()) return;
  for_each_loaded([&](coord::group_coordinator& one, coord::instant at) { one.topics_deleted(topics_deleted, at); });
}

}  // namespace moldau::broker
