#include "admin/mirror/state_log.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/mirror/log_calls.hpp"
#include "client/concurrently.hpp"
#include "core/config/mirror_marker.hpp"
#include "core/wire/batch_builder.hpp"

namespace moldau::mirror {
namespace {

constexpr std::size_t state_replicas_max = 3;
constexpr std::chrono::seconds release_check_timeout(5);
/// Brokers have had this property as long as they have guarded copies.
constexpr std::string_view property_of_this_release = "moldau.log.dir.hang.timeout.ms";

topic_partition state_partition() {
  return {std::string(config::mirror_state_topic), partition_id(0)};
}

/// Brokers of earlier releases let producers write to a copy. Those that don't respond can't be checked.
rt::task<result<void>> check_broker_releases(site& at) {
  const auto cluster = co_await at.wait(at.admin().describe_cluster().within(release_check_timeout));
  if (!cluster) co_return result<void>();
  std::vector<std::int32_t> older;
  co_await client::for_each_concurrently(cluster->nodes, [&](const client::cluster_node& node) -> rt::task<void> {
    std::vector<client::config_resource> broker{
        {.type = client::resource_type::broker, .name = std::to_string(node.id.value())}};
    if (node.is_fenced) co_return;
    const auto described =
        co_await at.wait_for_all(at.admin().describe_configs(std::move(broker)).within(release_check_timeout));
    if (!described || described->empty()) co_return;
    const auto is_of_this_release = [](const client::config_entry& one) {
      return one.name == property_of_this_release && one.value;
    };
    if (std::ranges::none_of(*described->begin()->second, is_of_this_release)) older.push_back(node.id.value());
  });
  if (older.empty()) co_return result<void>();
  std::ranges::sort(older);
  co_return fail(errc::unsupported_version,
                 fmt::format("only this version of moldau, or a later one, can keep offsets. Upgrade these brokers of "
                             "the destination first: {}",
                             fmt::join(older, ", ")));
}

}  // namespace

rt::task<result<void>> state_log::create() {
  MOLDAU_CO_TRY(co_await check_broker_releases(site_));
  client::new_topic topic{
      .name = state_partition().topic,
      .partitions = 1,
      .replication_factor = static_cast<std::int16_t>(std::min(site_.broker_count(), state_replicas_max)),
      .configs = {{"cleanup.policy", "compact"},
                  {"segment.bytes", "4194304"},
                  {"min.compaction.lag.ms", "0"},
                  {"unclean.leader.election.enable", "false"}}};
  // Only a controller that enforces the marker accepts it.
  client::new_topic probe = topic;
  probe.configs[std::string(config::mirror_property)] = config::mirror_marker().to_text();
  const auto checked = co_await site_.wait_for_all(site_.admin().create_topics({probe}, true));
  if (!checked && checked.error().code == errc::invalid_config) {
    co_return fail(errc::unsupported_version,
                   "only this version of moldau, or a later one, can keep offsets. " + checked.error().message);
  }
  auto made = checked;
  if (checked && lost_records_.empty()) lost_records_ = records_;
  if (checked) made = co_await site_.wait_for_all(site_.admin().create_topics({topic}));
  if (!made && made.error().code != errc::topic_already_exists) co_return std::unexpected(made.error());
  exists_ = true;
  co_return result<void>();
}

rt::task<result<void>> state_log::run_alone(rt::task<result<void>> work) {
  while (is_busy_) co_await idle_.wait();
  is_busy_ = true;
  auto done = co_await std::move(work);
  is_busy_ = false;
  idle_.notify_all();
  co_return done;
}

rt::task<result<void>> state_log::catch_up() {
  return run_alone(read_to_end());
}

rt::task<result<void>> state_log::write(author make) {
  return run_alone(write_with_retries(std::move(make)));
}

result<void> state_log::apply(const std::string& key, const std::optional<std::string>& value) {
  if (value) {
    records_[key] = *value;
  } else {
    records_.erase(key);
  }
  return state_.apply(key, value);
}

rt::task<result<void>> state_log::read_to_end() {
  if (lost_records_.empty()) co_return co_await read_new_records();
  records_.clear();
  end_ = offset(0);
  MOLDAU_CO_TRY(co_await read_new_records());
  state_changes missing;
  for (const auto& [key, value] : lost_records_) {
    if (!records_.contains(key)) missing.records[key] = value;
  }
  if (!missing.records.empty()) MOLDAU_CO_TRY(co_await append(missing));
  lost_records_.clear();
  co_return result<void>();
}

rt::task<result<void>> state_log::read_new_records() {
  const topic_partition partition = state_partition();
  if (!exists_) {
    MOLDAU_CO_TRY_ASSIGN(const auto topics, co_await site_.wait(site_.admin().list_topics()));
    exists_ = std::ranges::count(topics, partition.topic, &client::listed_topic::name) > 0;
    if (!exists_) co_return result<void>();
  }
  client::retry_timer timer(*site_.cluster(), site_.cluster()->options().api_timeout_ms);
  auto found = co_await find_offset(site_, partition, client::offset_spec::latest());
  // The broker that was asked may not know the new topic yet.
  while (!found && found.error().code == errc::unknown_topic_or_partition && end_ == offset(0)) {
    if (!co_await timer.wait()) break;
    found = co_await find_offset(site_, partition, client::offset_spec::latest());
  }
  MOLDAU_CO_TRY_ASSIGN(const offset end, std::move(found));
  if (end == end_) co_return result<void>();
  // An end that has moved back comes from a former leader, or from a topic that was created again.
  const bool restarts = end < end_;
  std::vector<std::pair<std::string, std::optional<std::string>>> records;
  const auto collect = [&](const record_view& record) {
    if (!record.key) return;
    records.emplace_back(as_text(*record.key), std::nullopt);
    if (record.value) records.back().second = as_text(*record.value);
  };
  site_log log(site_, partition);
  MOLDAU_CO_TRY_ASSIGN(const offset reached, co_await log.scan(restarts ? offset(0) : end_, end, collect));
  if (restarts) {
    state_ = {};
    records_.clear();
  }
  for (const auto& [key, value] : records) MOLDAU_CO_TRY(apply(key, value));
  end_ = reached;
  co_return result<void>();
}

rt::task<result<void>> state_log::append(const state_changes& changes) {
  wire::batch_builder builder;
  builder.begin({.base_offset = end_});
  for (const auto& [key, value] : changes.records) {
    MOLDAU_CO_TRY(
        builder.append(site_.world().wall_ms(), as_bytes(key), value ? std::optional(as_bytes(*value)) : std::nullopt));
  }
  wire::codec_context codecs;
  MOLDAU_CO_TRY_ASSIGN(const shared_bytes batch, builder.finish(codecs));
  std::vector<std::byte> field = begin_append(end_);
  field.insert(field.end(), batch.view().begin(), batch.view().end());
  std::map<topic_partition, bytes_view> appends{{state_partition(), field}};
  const auto done = co_await append_batches(site_, std::move(appends), persistence::once);
  MOLDAU_CO_TRY(done.begin()->second);
  for (const auto& [key, value] : changes.records) MOLDAU_CO_TRY(apply(key, value));
  end_ = wire::batch_view(batch).next_offset();
  co_return result<void>();
}

rt::task<result<void>> state_log::write_with_retries(author make) {
  client::retry_timer timer(*site_.cluster(), site_.cluster()->options().api_timeout_ms);
  while (true) {
    MOLDAU_CO_TRY(co_await read_to_end());
    if (guard_) MOLDAU_CO_TRY(guard_(state_));
    state_changes changes;
    MOLDAU_CO_TRY(make(state_, changes));
    if (changes.records.empty()) co_return result<void>();
    auto done = co_await append(changes);
    if (done || (done.error().code != errc::offset_out_of_range && !client::may_retry(done.error().code)))
      co_return done;
    if (!co_await timer.wait()) co_return done;
  }
}

}  // namespace moldau::mirror
