#include "admin/mirror/status.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "admin/mirror/state_log.hpp"
#include "admin/mirror/topics.hpp"

namespace moldau::mirror {
namespace {

bool is_failing_partition(const partition_progress& one) {
  return !one.problem.empty();
}

bool has_missed_reports(const link_record& link, std::int64_t now_ms) {
  constexpr std::int64_t margin_ms = 60'000;
  return now_ms - link.reported_ms > link.report_interval_ms + margin_ms;
}

}  // namespace

std::optional<std::int64_t> topic_status::lag_records() const {
  if (partitions.empty()) return std::nullopt;
  std::int64_t sum = 0;
  for (const partition_progress& one : partitions) {
    if (one.source_end == no_offset) return std::nullopt;
    sum += std::max<std::int64_t>(one.source_end.value() - one.end.value(), 0);
  }
  const bool is_current =
      is_followed && !is_outdated && !has_problem && std::ranges::none_of(partitions, is_failing_partition);
  if (sum == 0 && !is_current) return std::nullopt;
  return sum;
}

std::int64_t topic_status::caught_up_ms() const {
  return partitions.empty() ? -1 : std::ranges::min(partitions, {}, &partition_progress::caught_up_ms).caught_up_ms;
}

std::string topic_status::state_name() const {
  if (state != stage::mirroring) return state == stage::sealed ? "sealed" : "promoted";
  if (std::ranges::any_of(partitions, &partition_progress::is_stopped)) return "stopped";
  if (!is_followed) return "unfollowed";
  return has_problem || std::ranges::any_of(partitions, is_failing_partition) ? "stuck" : "mirroring";
}

std::vector<std::string> status::list_problems() const {
  std::vector<std::string> out;
  for (const auto& [cluster, link] : links) {
    if (link.is_promoted) continue;
    for (const auto& [subject, problem] : link.problems) out.push_back(fmt::format("{}: {}", subject, problem));
    if (const auto warning = link.describe_passed_partitions()) out.push_back("groups: " + *warning);
    if (const auto warning = link.describe_unexplained_acls()) out.push_back("ACLs: " + *warning);
    for (const std::string& group : link.kept_groups)
      out.push_back(fmt::format("group {}: it is in use here, and keeps its own offsets", group));
  }
  for (const auto& [name, topic] : topics) {
    if (topic.state == topic_status::stage::sealed)
      out.push_back(
          fmt::format("topic {}: a promote or a rejoin is under way. If it was interrupted, run it again", name));
    if (topic.state == topic_status::stage::mirroring && !topic.is_followed)
      out.push_back(fmt::format("topic {}: no mirror follows it. Start one, promote the topic, or delete it", name));
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
      if (!topic.partitions[i].problem.empty())
        out.push_back(fmt::format("{}-{}: {}", name, i, topic.partitions[i].problem));
    }
  }
  return out;
}

rt::task<result<status>> read_status(site& destination) {
  const name_filter all;
  MOLDAU_CO_TRY_ASSIGN(const topic_table topics, co_await describe_topics(destination, all));
  state_log log(destination);
  MOLDAU_CO_TRY(co_await log.catch_up());
  const stored_state& state = log.state();
  status out{.links = state.links};
  std::map<std::string, name_filter> filters;
  for (const auto& [cluster, link] : state.links) {
    MOLDAU_CO_TRY_ASSIGN(filters[cluster], name_filter::make(link.copied));
  }
  for (const auto& [name, topic] : topics) {
    const topic_progress* progress = state.find_progress(name, topic.id);
    if (topic.failure && progress != nullptr)
      co_return fail(topic.failure->code, fmt::format("'{}' can't be described: {}", name, topic.failure->message));
    const auto promoted = state.promotions.find(name);
    if (topic.marker) {
      topic_status& one = out.topics[name];
      one.state = topic.marker->is_sealed ? topic_status::stage::sealed : topic_status::stage::mirroring;
      one.source_cluster = topic.marker->source_cluster;
      if (progress != nullptr) one.partitions = progress->partitions;
      one.partitions.resize(topic.partitions);
      const auto link = state.links.find(one.source_cluster);
      one.is_followed = link != state.links.end() && !link->second.is_promoted;
      if (!one.is_followed) continue;
      MOLDAU_CO_TRY_ASSIGN(one.is_followed, filters.at(one.source_cluster).includes(name));
      one.has_problem = link->second.problems.contains("topic " + name);
      one.is_outdated = has_missed_reports(link->second, destination.world().wall_ms());
    } else if (promoted != state.promotions.end() && promoted->second.id == topic.id) {
      out.topics[name] = {topic_status::stage::promoted, promoted->second.source_cluster};
    }
  }
  co_return out;
}

}  // namespace moldau::mirror
