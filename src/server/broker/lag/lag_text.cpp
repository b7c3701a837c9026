#include "server/broker/lag/lag_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string_view>

#include "core/values/percent_encoding.hpp"
#include "moldau/connect/utf8.hpp"
#include "server/broker/sampling.hpp"

namespace moldau::broker {
namespace {

/// The series of one name. They are written directly, because there may be one for each partition of each group.
class series_family {
 public:
  series_family(std::string_view name, std::string_view help, std::string_view type = "gauge")
      : name_(name), help_(help), type_(type) {}

  void add(std::string_view labels, std::int64_t value) { add_text(labels, fmt::format_int(value).c_str()); }
  void add_text(std::string_view labels, std::string_view value) {
    if (text.empty()) text = fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name_, help_, type_);
    text.append(name_).append(labels).append(" ").append(value).append("\n");
  }

  std::string text;

 private:
  std::string_view name_;
  std::string_view help_;
  std::string_view type_;
};

/// Prometheus would refuse the whole page for a name that isn't UTF-8.
std::string label_text(std::string_view name) {
  if (!connect::is_utf8(name)) return values::percent_encode(name);
  std::string out;
  for (const char one : name) {
    if (one == '\\' || one == '"' || one == '\n') out += '\\';
    out += one == '\n' ? 'n' : one;
  }
  return out;
}

struct group_families {
  bool shows_partitions = true;
  series_family records{"moldau_group_lag_records", "Records of a topic that wait for a group"};
  series_family seconds{"moldau_group_lag_seconds", "Age of the oldest record of a topic that waits for a group"};
  series_family expired{"moldau_group_expired_records",
                        "Records of a topic that were deleted before a group read them"};
  series_family position{"moldau_group_position", "Sum of a group's offsets in a topic"};
  series_family unknown{"moldau_group_lag_unknown_partitions", "Partitions whose lag couldn't be measured"};
  series_family members{"moldau_group_members", "Members of a group"};
  series_family rebalances{"moldau_group_rebalances_total", "Rebalances of a group, by their reason", "counter"};
  series_family rebalancing{"moldau_group_rebalancing", "1 while a group keeps rebalancing, with the latest cause"};
  series_family exporter_offset{"kafka_consumergroup_current_offset", "A group's committed offset in a partition"};
  series_family exporter_offset_sum{"kafka_consumergroup_current_offset_sum", "Sum of a group's offsets in a topic"};
  series_family exporter_lag{"kafka_consumergroup_lag", "Records of a partition that wait for a group"};
  series_family exporter_lag_sum{"kafka_consumergroup_lag_sum", "Records of a topic that wait for a group"};
  series_family exporter_members{"kafka_consumergroup_members", "Members of a group"};
};

/// Returns the number of partitions whose lag is unknown.
std::int64_t add_group_topic(const std::string& group, const std::string& topic,
                             std::span<const group_lag::position> positions, bool is_share_group, std::int64_t now_ms,
                             group_families& to) {
  // Clients may commit any offset, so sums must not overflow.
  double offsets = 0;
  bool has_offset = is_share_group;
  std::int64_t records = 0;
  std::int64_t expired = 0;
  std::int64_t unknown = 0;
  std::optional<std::int64_t> age_ms;
  for (const group_lag::position& one : positions) {
    const std::string labels = to.shows_partitions ? fmt::format(R"({{consumergroup="{}",partition="{}",topic="{}"}})",
                                                                 group, one.id.partition.value(), topic)
                                                   : "";
    if (one.at != no_offset) {
      if (to.shows_partitions) to.exporter_offset.add(labels, one.at.value());
      offsets += static_cast<double>(one.at.value());
      has_offset = true;
    }
    // Without a commit, only the consumer knows where it is in a partition that has records.
    if (!one.waiting || (!is_share_group && one.at == no_offset && one.waiting->records > 0)) {
      ++unknown;
      continue;
    }
    const std::int64_t lag = std::max<std::int64_t>(one.waiting->records - one.finished, 0);
    // kafka_exporter's lag is the distance from the committed offset, so it includes records that are gone.
    const std::int64_t missed = is_share_group || one.at == no_offset ? 0 : one.waiting->expired;
    if (to.shows_partitions) to.exporter_lag.add(labels, lag + missed);
    records += lag;
    expired += missed;
    if (lag > 0 && one.waiting->oldest_ms >= 0) age_ms = std::max(age_ms.value_or(0), now_ms - one.waiting->oldest_ms);
  }
  const std::string own = fmt::format(R"({{group="{}",topic="{}"}})", group, topic);
  const std::string of_exporter = fmt::format(R"({{consumergroup="{}",topic="{}"}})", group, topic);
  const std::string offset_sum = fmt::format("{}", offsets);
  if (has_offset) {
    to.position.add_text(own, offset_sum);
    to.exporter_offset_sum.add_text(of_exporter, offset_sum);
  }
  // A lag of 0 would claim too much while a partition is unknown.
  if (!is_share_group && (expired > 0 || unknown == 0)) to.expired.add(own, expired);
  if (records + expired > 0 || unknown == 0) to.exporter_lag_sum.add(of_exporter, records + expired);
  if (records == 0 && unknown > 0) return unknown;
  to.records.add(own, records);
  if (records == 0 || age_ms) {
    to.seconds.add_text(own, fmt::format("{}", static_cast<double>(age_ms.value_or(0)) / 1000));
  }
  return unknown;
}

void add_group_rebalances(const std::string& name, const group_lag& group, group_families& to) {
  for (const auto& [reason, count] : group.rebalance_totals)
    to.rebalances.add(fmt::format(R"({{group="{}",reason="{}"}})", name, reason), static_cast<std::int64_t>(count));
  if (!group.recent_rebalances.keeps_rebalancing) return;
  // The member's id is left out, because each join has a new one.
  const wire::rebalance_report::cause& latest = group.recent_rebalances.causes.front();
  to.rebalancing.add(fmt::format(R"({{group="{}",client_id="{}",host="{}",reason="{}"}})", name,
                                 label_text(latest.client_id), label_text(latest.host), latest.reason),
                     1);
}

std::string partition_labels(std::string_view topic, std::int32_t partition) {
  return fmt::format(R"({{partition="{}",topic="{}"}})", partition, topic);
}

}  // namespace

std::string group_series(std::span<const group_lag> groups, std::int64_t now_ms, bool shows_partitions) {
  group_families all{.shows_partitions = shows_partitions};
  for (const group_lag& group : groups) {
    const std::string name = label_text(group.id);
    std::int64_t unknown = 0;
    for (const auto& [topic, positions] : group.topics) {
      unknown += add_group_topic(name, topic, positions, group.is_share_group, now_ms, all);
    }
    const std::string labels = fmt::format(R"({{group="{}"}})", name);
    all.unknown.add(labels, unknown);
    add_group_rebalances(name, group, all);
    all.members.add(labels, static_cast<std::int64_t>(group.members));
    all.exporter_members.add(fmt::format(R"({{consumergroup="{}"}})", name), static_cast<std::int64_t>(group.members));
  }
  std::string out;
  for (const series_family* one : {&all.records, &all.seconds, &all.expired, &all.position, &all.unknown, &all.members,
                                   &all.rebalances, &all.rebalancing, &all.exporter_offset, &all.exporter_offset_sum,
                                   &all.exporter_lag, &all.exporter_lag_sum, &all.exporter_members}) {
    out += one->text;
  }
  return out;
}

std::string topic_series(const node_sample& sample) {
  series_family brokers("kafka_brokers", "Brokers that serve");
  series_family broker_info("kafka_broker_info", "1 for each broker that serves, with its first listener");
  series_family partitions("kafka_topic_partitions", "Partitions of a topic");
  series_family newest("kafka_topic_partition_current_offset", "A partition's high watermark");
  series_family oldest("kafka_topic_partition_oldest_offset", "A partition's first offset");
  series_family leader("kafka_topic_partition_leader", "A partition's leader; -1 is none");
  series_family preferred("kafka_topic_partition_leader_is_preferred", "1 if a partition's first replica leads it");
  series_family replicas("kafka_topic_partition_replicas", "A partition's replicas");
  series_family in_sync("kafka_topic_partition_in_sync_replica", "A partition's in-sync replicas");
  series_family lacking("kafka_topic_partition_under_replicated_partition", "1 if a replica is out of sync");

  const bool shows_partitions = sample.shows_partitions();
  const auto& registered = *sample.image->brokers;
  const auto is_running = [](const auto& one) { return !one.second->fenced; };
  const auto first = std::ranges::find_if(registered, is_running);
  const bool is_first = first != registered.end() && first->first == sample.self;
  if (is_first) brokers.add("", std::ranges::count_if(registered, is_running));
  for (const auto& [id, broker] : registered) {
    if (!is_first || broker->fenced || broker->listeners.empty()) continue;
    const rt::endpoint address{broker->listeners.front().host, broker->listeners.front().port};
    broker_info.add(fmt::format(R"({{address="{}",id="{}"}})", label_text(address.to_string()), id.value()), 1);
  }
  sample.image->topics.for_each([&](const topic_id&, const std::shared_ptr<const metadata::topic>& topic) {
    if (is_first) partitions.add(fmt::format(R"({{topic="{}"}})", topic->name), std::ssize(topic->partitions));
    if (!shows_partitions) return;
    for (const auto& one : topic->partitions) {
      if (one->leader == no_broker ? !is_first : one->leader != sample.self) continue;
      const std::string labels = partition_labels(topic->name, one->id.value());
      leader.add(labels, one->leader.value());
      preferred.add(labels, !one->replicas.empty() && one->replicas.front() == one->leader ? 1 : 0);
      replicas.add(labels, std::ssize(one->replicas));
      in_sync.add(labels, std::ssize(one->isr));
      lacking.add(labels, one->isr.size() + one->adding_replicas.size() < one->replicas.size() ? 1 : 0);
    }
  });
  for (const core_sample& core : sample.cores) {
    for (const core_sample::partition& one : core.partitions) {
      if (one.replicas == 0 || !shows_partitions) continue;
      const std::string labels = partition_labels(one.topic, one.id);
      newest.add(labels, one.high_watermark);
      oldest.add(labels, one.log_start);
    }
  }
  std::string out;
  for (const series_family* one :
       {&brokers, &broker_info, &partitions, &newest, &oldest, &leader, &preferred, &replicas, &in_sync, &lacking}) {
    out += one->text;
  }
  return out;
}

}  // namespace moldau::broker
