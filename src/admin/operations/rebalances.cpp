#include "admin/operations/rebalances.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstddef>
#include <utility>

#include "client/admin/node_reports.hpp"

namespace moldau::operations {
namespace {

constexpr auto rebalance_report_timeout = std::chrono::seconds(3);

std::string describe_cause(const wire::rebalance_report::cause& one) {
  if (one.member_id.empty()) return one.text;
  return fmt::format("member {} (client {} at {}) {}", one.member_id, one.client_id, one.host, one.text);
}

}  // namespace

std::map<std::string, wire::rebalance_report> read_rebalances(client::admin& admin,
                                                              const std::set<broker_id>& coordinators,
                                                              const std::string& group) {
  std::vector<async<wire::node_report>> pending;
  pending.reserve(coordinators.size());
  for (const broker_id id : coordinators) {
    pending.push_back(client::report_node(admin, id, {.node = id, .only_rebalances = true, .group = group})
                          .within(rebalance_report_timeout));
  }
  std::map<std::string, wire::rebalance_report> out;
  for (auto& call : pending) {
    if (auto report = call.get()) out.merge(report->rebalances);
  }
  return out;
}

std::string summarize_rebalances(const wire::rebalance_report& of) {
  const std::string count =
      fmt::format("{} {} in {} minutes", of.count, of.count == 1 ? "rebalance" : "rebalances", of.window_minutes);
  if (!of.keeps_rebalancing || of.causes.empty()) return "has had " + count;
  return fmt::format("keeps rebalancing: {}, because {}", count, describe_cause(of.causes.front()));
}

std::vector<std::string> describe_causes(const wire::rebalance_report& of) {
  std::vector<std::string> out;
  out.reserve(of.causes.size());
  // The cause of a loop comes first, although others may be newer.
  auto causes = of.causes;
  for (std::size_t i = 1; i < causes.size() && causes[i].age_ms < causes[i - 1].age_ms; ++i)
    std::swap(causes[i], causes[i - 1]);
  for (const auto& one : causes) out.push_back(fmt::format("{} s ago: {}", one.age_ms / 1000, describe_cause(one)));
  return out;
}

}  // namespace moldau::operations
