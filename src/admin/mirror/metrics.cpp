#include "admin/mirror/metrics.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>

namespace moldau::mirror {
namespace {

struct topic_lag {
  double records = 0;
  double seconds = 0;
  double stuck_partitions = 0;
};

constexpr double unknown_lag = std::numeric_limits<double>::infinity();

double seconds_since(std::int64_t then_ms, std::int64_t now_ms) {
  return then_ms < 0 ? unknown_lag : static_cast<double>(std::max<std::int64_t>(now_ms - then_ms, 0)) / 1000;
}

std::string format_sample(double value) {
  return value == unknown_lag ? "+Inf" : fmt::format("{}", value);
}

}  // namespace

std::string format_metrics(const copier& records, const link_record& link, std::int64_t now_ms) {
  std::map<std::string, topic_lag> topics;
  for (const auto& [name, copy] : records.partitions()) {
    const partition_progress& progress = copy->progress;
    topic_lag& lag = topics[name.topic];
    const auto behind =
        static_cast<double>(std::max<std::int64_t>(progress.source_end.value() - progress.end.value(), 0));
    const bool is_known = progress.source_end != no_offset && (behind > 0 || progress.problem.empty());
    lag.records += is_known ? behind : unknown_lag;
    lag.seconds = std::max(lag.seconds, seconds_since(progress.caught_up_ms, now_ms));
    lag.stuck_partitions += progress.problem.empty() ? 0 : 1;
  }
  std::string out;
  const auto begin = [&](std::string_view name, std::string_view help) {
    out += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name, help, name.ends_with("_total") ? "counter" : "gauge");
  };
  const auto add_by_topic = [&](std::string_view name, std::string_view help, double topic_lag::* value) {
    begin(name, help);
    for (const auto& [topic, lag] : topics)
      out += fmt::format("{}{{topic=\"{}\"}} {}\n", name, topic, format_sample(lag.*value));
  };
  const auto add = [&](std::string_view name, std::string_view help, auto value) {
    begin(name, help);
    out += fmt::format("{} {}\n", name, format_sample(static_cast<double>(value)));
  };
  add_by_topic("moldau_mirror_lag_records", "Offsets that the copy lacked when the source was last read",
               &topic_lag::records);
  add_by_topic("moldau_mirror_lag_seconds", "Time since the copy last had all of the source's records",
               &topic_lag::seconds);
  add_by_topic("moldau_mirror_stuck_partitions", "Partitions that are stopped or keep failing",
               &topic_lag::stuck_partitions);
  add("moldau_mirror_problems",
      "Topics that aren't mirrored, source brokers that don't respond, and failures to copy groups or ACLs",
      link.problems.size());
  if (link.copied.has_groups) {
    add("moldau_mirror_offsets_age_seconds", "Age of the groups' offsets at the destination",
        seconds_since(link.offsets_ms, now_ms));
  }
  add("moldau_mirror_copied_bytes_total", "Bytes of the batches that were copied", records.copied_bytes());
  add("moldau_mirror_missed_offsets_total", "Offsets that the source deleted before they were copied",
      records.missed_offsets());
  return out;
}

}  // namespace moldau::mirror
