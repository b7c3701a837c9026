#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/commands.hpp"
#include "admin/cli/connection_advice.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/parser/suggest.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "admin/operations/quorum.hpp"
#include "admin/operations/risks.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {

int cluster_describe(const context& in) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto found = admin->describe_cluster().get();
  if (!found) return report(in, found.error(), "describing the cluster");
  const auto quorum = probe_quorum(in);
  // A broker's response names any live broker as the controller, to which clients may send their requests.
  const broker_id controller = quorum ? quorum->leader : found->controller;
  if (!quorum && operations::is_leaderless(quorum.error())) {
    io::tell(
        "moldau: warning: the metadata quorum has no leader, so brokers shown as alive may be down: see 'moldau "
        "cluster health'\n");
  }
  std::vector<broker_id> running;
  for (const auto& node : found->nodes) {
    if (!node.is_fenced) running.push_back(node.id);
  }
  const auto reports = operations::read_node_reports(
      *admin, running, quorum ? operations::running_voters(*quorum) : std::vector<broker_id>());
  const auto release_of = [&](broker_id id) {
    return reports.contains(id) && reports.at(id) ? std::optional(reports.at(id)->release) : std::nullopt;
  };
  std::vector<broker_id> dedicated;
  for (const auto& voter : quorum.value_or(client::described_quorum()).voters) {
    if (std::ranges::count(found->nodes, voter.id, &client::cluster_node::id) == 0) dedicated.push_back(voter.id);
  }
  if (in.output == output_form::json) {
    const auto release_json = [&](broker_id id) { return release_of(id) ? json(*release_of(id)) : json(nullptr); };
    json out = {{"id", found->id}, {"controller", controller.value()}, {"brokers", json::array()}};
    for (const auto& node : found->nodes) {
      out["brokers"].push_back({{"id", node.id.value()},
                                {"host", node.host},
                                {"port", node.port},
                                {"rack", node.rack ? json(*node.rack) : json(nullptr)},
                                {"fenced", node.is_fenced},
                                {"release", release_json(node.id)}});
    }
    out["dedicated_controllers"] = quorum ? json::array() : json(nullptr);
    for (const broker_id id : dedicated)
      out["dedicated_controllers"].push_back({{"id", id.value()}, {"release", release_json(id)}});
    print_json(out);
    return exit_ok;
  }
  fmt::print("cluster {}\n", found->id);
  table out({"BROKER", "HOST", "PORT", "RACK", "STATE", "RELEASE"});
  for (const auto& node : found->nodes) {
    out.add({std::to_string(node.id.value()), node.host, std::to_string(node.port), node.rack.value_or("-"),
             std::string(node.is_fenced ? "fenced" : "alive") + (node.id == controller ? ", controller" : ""),
             release_of(node.id).value_or("unknown")});
  }
  fmt::print("{}", out.to_text());
  // Scripts take each row of the table for a broker.
  for (const broker_id id : dedicated)
    fmt::print("voter {}  release {}\n", id.value(), printable(release_of(id).value_or("unknown")));
  return exit_ok;
}

int cluster_features(const context& in) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto found = admin->describe_features().get();
  if (!found) return report(in, found.error(), "describing features");
  if (in.output == output_form::json) {
    json out = {{"epoch", found->epoch}, {"features", json::array()}};
    for (const auto& [name, level] : found->features) {
      out["features"].push_back({{"name", name},
                                 {"supported_min", level.supported_least},
                                 {"supported_max", level.supported_most},
                                 {"finalized", level.finalized ? json(*level.finalized) : json(nullptr)}});
    }
    print_json(out);
    return exit_ok;
  }
  table out({"FEATURE", "SUPPORTED", "FINALIZED"});
  for (const auto& [name, level] : found->features) {
    out.add({name, fmt::format("{} to {}", level.supported_least, level.supported_most),
             level.finalized ? std::to_string(*level.finalized) : "-"});
  }
  fmt::print("{}", out.to_text());
  return exit_ok;
}

int cluster_update_features(const context& in, const std::vector<std::string>& changes, bool downgrade,
                            bool is_unsafe) {
  const auto pairs = parse_pairs(changes);
  if (!pairs) return report(pairs.error());
  std::vector<client::feature_change> asked;
  for (const auto& [name, text] : *pairs) {
    client::feature_change one{.feature = name};
    const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), one.level);
    if (code != std::errc() || end != text.data() + text.size()) {
      return report_usage(fmt::format("'{}' isn't a level of {}", text, name));
    }
    one.what = is_unsafe   ? client::feature_change::kind::unsafe_downgrade
               : downgrade ? client::feature_change::kind::safe_downgrade
                           : client::feature_change::kind::upgrade;
    asked.push_back(std::move(one));
  }
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto done = admin->update_features(std::move(asked)).get();
  if (!done) return report(in, done.error(), "changing features");
  int code = exit_ok;
  for (const auto& [name, outcome] : *done) {
    if (!outcome) {
      code = report(outcome.error(), name);
    } else if (in.output == output_form::table) {
      fmt::print("{} is at {} now\n", name, pairs->at(name));
    }
  }
  if (in.output == output_form::json) print_json({{"ok", code == exit_ok}});
  return code;
}

int cluster_quorum(const context& in) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto found = admin->describe_quorum().get();
  if (!found && found.error().code == errc::not_leader_or_follower) {
    return report(
        {.code = found.error().code, .message = "the metadata quorum has no leader: start a majority of the voters"});
  }
  if (!found) return report(in, found.error(), "describing the quorum");
  if (in.output == output_form::json) {
    const auto replicas = [&](const std::vector<client::quorum_replica>& of) {
      json out = json::array();
      for (const auto& replica : of) {
        out.push_back({{"id", replica.id.value()},
                       {"directory", replica.directory.to_string()},
                       {"log_end_offset", replica.log_end_offset.value()},
                       {"last_fetch", replica.last_fetch_ms},
                       {"last_caught_up", replica.last_caught_up_ms},
                       {"running", operations::is_running(*found, replica)}});
      }
      return out;
    };
    print_json({{"leader", found->leader.value()},
                {"leader_epoch", found->leader_epoch.value()},
                {"high_watermark", found->high_watermark.value()},
                {"voters", replicas(found->voters)},
                {"observers", replicas(found->observers)}});
    return exit_ok;
  }
  fmt::print("leader {}  epoch {}  high watermark {}\n", found->leader.value(), found->leader_epoch.value(),
             found->high_watermark.value());
  const auto end_of_leader = [&] {
    for (const auto& voter : found->voters) {
      if (voter.id == found->leader) return voter.log_end_offset;
    }
    return found->high_watermark;
  }();
  table out({"NODE", "ROLE", "LOG END", "LAG", "LAST CAUGHT UP", "STATE", "DIRECTORY"});
  const auto add = [&](const client::quorum_replica& replica, const char* role) {
    out.add({std::to_string(replica.id.value()), role, std::to_string(replica.log_end_offset.value()),
             std::to_string(end_of_leader - replica.log_end_offset), show_timestamp(replica.last_caught_up_ms),
             operations::is_running(*found, replica) ? "running" : "down",
             replica.directory.is_zero() ? "-" : replica.directory.to_string()});
  };
  for (const auto& voter : found->voters) add(voter, voter.id == found->leader ? "leader" : "follower");
  for (const auto& observer : found->observers) add(observer, "observer");
  fmt::print("{}", out.to_text());
  for (const std::string& problem : operations::quorum_problems(*found))
    io::tell(fmt::format("moldau: warning: {}\n", problem));
  return exit_ok;
}

int cluster_log_dirs(const context& in, const std::vector<std::int32_t>& brokers) {
  std::vector<broker_id> of;
  for (const std::int32_t id : brokers) of.emplace_back(id);
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto found = admin->describe_log_dirs(std::move(of)).get();
  if (!found) return report(in, found.error(), "describing log directories");
  int code = exit_ok;
  json shown = json::array();
  table out({"BROKER", "DIRECTORY", "STATE", "REPLICAS", "BYTES", "USABLE", "TOTAL"});
  for (const auto& [id, directories] : *found) {
    if (!directories) {
      code = report(with_known_brokers(*admin, directories.error()), fmt::format("broker {}", id.value()));
      continue;
    }
    for (const auto& directory : *directories) {
      std::int64_t bytes = 0;
      json replicas = json::array();
      for (const auto& replica : directory.replicas) {
        bytes += replica.size_bytes;
        replicas.push_back({{"topic", replica.partition.topic},
                            {"partition", replica.partition.partition.value()},
                            {"bytes", replica.size_bytes},
                            {"offset_lag", replica.offset_lag},
                            {"future", replica.is_future}});
      }
      out.add({std::to_string(id.value()), directory.path,
               directory.state == errc::none ? "online" : std::string(name(directory.state)),
               std::to_string(directory.replicas.size()), std::to_string(bytes), std::to_string(directory.usable_bytes),
               std::to_string(directory.total_bytes)});
      shown.push_back({{"broker", id.value()},
                       {"path", directory.path},
                       {"online", directory.state == errc::none},
                       {"usable_bytes", directory.usable_bytes},
                       {"total_bytes", directory.total_bytes},
                       {"replicas", std::move(replicas)}});
    }
  }
  if (in.output == output_form::json) {
    print_json(shown);
  } else {
    fmt::print("{}", out.to_text());
  }
  return code;
}

}  // namespace moldau::cli
