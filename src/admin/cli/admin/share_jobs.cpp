// `moldau group jobs`: a share group's jobs that no worker can get now.
#include <fmt/format.h>

#include "admin/cli/admin/share_group.hpp"
#include "admin/cli/commands.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "client/admin/admin_share_backlogs.hpp"

namespace moldau::cli {
namespace {

using hold_reason = wire::held_jobs::reason;

std::string hold_reason_name(hold_reason why) {
  switch (why) {
    case hold_reason::locked:
      return "locked";
    case hold_reason::delayed:
      return "delayed";
    case hold_reason::awaiting_dead_letter:
      return "dead";
  }
  return "unknown";
}

json held_jobs_json(const topic_partition& partition, const wire::held_jobs& jobs) {
  return {{"topic", partition.topic},
          {"partition", partition.partition.value()},
          {"first", jobs.first.value()},
          {"last", jobs.last.value()},
          {"state", hold_reason_name(jobs.why)},
          {"delivery_count", jobs.delivery_count},
          {"time_left_ms", jobs.why == hold_reason::awaiting_dead_letter ? json(nullptr) : json(jobs.time_left_ms)},
          {"member", jobs.member.empty() ? json(nullptr) : json(jobs.member)}};
}

std::vector<std::string> held_jobs_row(const topic_partition& partition, const wire::held_jobs& jobs) {
  constexpr std::int64_t ms_per_s = 1000;
  const std::int64_t left_s = (jobs.time_left_ms + ms_per_s - 1) / ms_per_s;
  return {partition.topic,
          std::to_string(partition.partition.value()),
          jobs.first == jobs.last ? std::to_string(jobs.first.value())
                                  : fmt::format("{}-{}", jobs.first.value(), jobs.last.value()),
          hold_reason_name(jobs.why),
          std::to_string(jobs.delivery_count),
          jobs.why == hold_reason::awaiting_dead_letter ? "-" : fmt::format("{}s", left_s),
          jobs.member.empty() ? "-" : jobs.member};
}

result<client::share_backlogs> find_group_backlogs(const context& in, const std::string& group) {
  MOLDAU_TRY_ASSIGN(auto options, in.client_options());
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(options));
  MOLDAU_TRY(require_share_group(admin, group));
  return client::describe_share_backlogs(std::move(options), group);
}

}  // namespace

int group_jobs(const context& in, const group_arguments& told) {
  const std::string& group = told.names.front();
  const auto backlogs = find_group_backlogs(in, group);
  if (!backlogs) return report(in, backlogs.error());
  int code = exit_ok;
  json shown = json::array();
  table rows({"TOPIC", "PARTITION", "OFFSETS", "STATE", "DELIVERIES", "TIME LEFT", "MEMBER"});
  for (const auto& [partition, backlog] : *backlogs) {
    if (!backlog) {
      code = report({errc::leader_not_available,
                     fmt::format("the jobs of {}-{} aren't known: its leader is away or can't load the group's state, "
                                 "or a broker is Apache Kafka or an earlier moldau",
                                 partition.topic, partition.partition.value())});
      continue;
    }
    for (const wire::held_jobs& jobs : backlog->held) {
      shown.push_back(held_jobs_json(partition, jobs));
      rows.add(held_jobs_row(partition, jobs));
    }
  }
  if (in.output == output_form::json) {
    print_json(shown);
  } else {
    fmt::print("{}", rows.to_text());
  }
  return code;
}

}  // namespace moldau::cli
