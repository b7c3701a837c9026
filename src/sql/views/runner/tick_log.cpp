#include "sql/views/runner/tick_log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/query/view_status.hpp"

namespace moldau::views {
namespace {

constexpr std::int64_t tick_retry_ms = 60'000;
constexpr std::size_t pending_ticks_max = 1000;

}  // namespace

tick_log::~tick_log() {
  if (producer_) static_cast<void>(producer_->purge({.in_flight = true}).get());
}

void tick_log::look_for_topic() {
  if (options_.name.empty() || follower_.is_started() || options_.steady_ms() < next_look_ms_) return;
  const std::string topic(tick_topic);
  const auto described = describe_topic(admin_, topic);
  if (described && (!*described || follower_.start({{{topic, partition_id(0)}, no_offset}}))) return;
  // Most views have no reader that needs ticks, so a missing right is no cause for a warning here.
  next_look_ms_ = options_.steady_ms() + tick_retry_ms;
}

bool tick_log::poll() {
  auto received = follower_.poll({});
  if (!received) {
    follower_ = cut_follower(options_.consumer, options_.stop);
    next_look_ms_ = options_.steady_ms() + tick_retry_ms;
    return false;
  }
  const std::size_t known = pending_.size();
  for (received_cut& one : *received) {
    const bool is_plausible = one.cut.caught_up_ms <= options_.wall_ms() + clock_step_ms;
    if (one.cut.views.contains(options_.name) && is_plausible && pending_.size() < pending_ticks_max)
      pending_.push_back(std::move(one.cut));
  }
  return pending_.size() > known;
}

std::optional<cut> tick_log::request(const cut& newest) {
  auto sent = send_tick(newest);
  if (sent) return *std::move(sent);
  if (sent.error().code != errc::cancelled && options_.steady_ms() >= next_warning_ms_) {
    next_warning_ms_ = options_.steady_ms() + tick_retry_ms;
    options_.warn(
        fmt::format("the result changes only while its input views are idle, because they can't be asked "
                    "through the topic '{}' to commit together: {}",
                    tick_topic, sent.error().message));
  }
  return std::nullopt;
}

result<cut> tick_log::send_tick(const cut& newest) {
  if (delivery_) {
    if (!delivery_->is_ready()) return cut();
    MOLDAU_TRY(std::exchange(delivery_, std::nullopt)->get());
  }
  if (!producer_) MOLDAU_TRY(open_producer());
  const std::int64_t time_ms = newest.caught_up_ms - (newest.caught_up_ms % clock_step_ms);
  cut tick{.views = newest.views, .clock_us = std::max(time_ms * 1000, newest.clock_us)};
  tick.caught_up_ms = tick.clock_us / 1000;
  std::vector<topic_partition> listed;
  for (const auto& [partition, at] : newest.read) {
    if (newest.captured.contains(partition.topic)) {
      tick.read[partition] = at;
    } else if (!newest.views.contains(partition.topic)) {
      listed.push_back(partition);
    }
  }
  MOLDAU_TRY_ASSIGN(positions ends,
                    list_offsets(admin_, listed, client::offset_spec::latest(), client::isolation::read_committed));
  tick.read.merge(ends);
  const std::string text = write_cut(tick);
  const header_view header{sql::view_commit_header, as_bytes(text)};
  delivery_ = producer_->send({.topic = tick_topic, .partition = partition_id(0), .headers = {&header, 1}});
  return tick;
}

result<void> tick_log::open_producer() {
  const std::string topic(tick_topic);
  MOLDAU_TRY_ASSIGN(const auto described, describe_topic(admin_, topic));
  if (!described) {
    MOLDAU_TRY_ASSIGN(const client::described_cluster cluster, admin_.describe_cluster().get());
    const client::new_topic wanted{
        .name = topic,
        .partitions = 1,
        .replication_factor = static_cast<std::int16_t>(std::min<std::size_t>(3, cluster.nodes.size())),
        .configs = {{"cleanup.policy", "delete"}, {"retention.ms", "3600000"}, {"segment.ms", "3600000"}}};
    MOLDAU_TRY_ASSIGN(const auto outcomes, admin_.create_topics({wanted}).get());
    const auto& made = outcomes.at(topic);
    if (!made && made.error().code != errc::topic_already_exists) return std::unexpected(made.error());
  }
  MOLDAU_TRY_ASSIGN(
      producer_,
      client::producer::make(
          {.client = options_.consumer.client, .acks = client::acks::leader, .idempotence = false, .linger_ms = 0}));
  return {};
}

}  // namespace moldau::views
