// The commands that change which nodes make up the cluster.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/cli/cluster/cluster_commands.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/operations/cluster_placement.hpp"
#include "admin/operations/quorum.hpp"

namespace moldau::cli {
namespace {

result<client::voter_listener> parse_voter_listener(std::string_view text) {
  const std::size_t scheme = text.find("://");
  const std::size_t colon = text.rfind(':');
  client::voter_listener out;
  if (scheme != std::string_view::npos && scheme > 0 && colon > scheme + 3) {
    std::string_view host = text.substr(scheme + 3, colon - scheme - 3);
    if (host.size() > 2 && host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    out.name = text.substr(0, scheme);
    out.host = host;
    const auto [end, code] = std::from_chars(text.data() + colon + 1, text.data() + text.size(), out.port);
    if (code == std::errc() && end == text.data() + text.size() && out.port > 0) return out;
  }
  return fail(errc::invalid_argument, fmt::format("'{}' isn't a listener like CONTROLLER://host:9093", text));
}

const client::quorum_replica* find_voter(const client::described_quorum& quorum, broker_id id) {
  const auto found = std::ranges::find(quorum.voters, id, &client::quorum_replica::id);
  return found == quorum.voters.end() ? nullptr : &*found;
}

void warn_if_no_spare_voter(std::size_t voters, std::int64_t working) {
  if (voters == 0 || std::cmp_greater(working, voters / 2 + 1)) return;
  io::note(fmt::format("warning: this leaves the quorum with {} and no spare voter: one more failure stops it",
                       counted(voters, "voter", "voters")));
}

std::int64_t working_voters_without(const client::described_quorum& quorum, broker_id id) {
  return std::ranges::count_if(quorum.voters,
                               [&](const auto& one) { return one.id != id && operations::can_vote(quorum, one); });
}

/// Goes by the voters as they are afterwards: a request that was repeated at a new leader fails though it took effect.
int report_voter_change(const context& in, client::admin& admin, const result<void>& done, broker_id id, bool added) {
  const auto quorum = admin.describe_quorum().get();
  const bool is_repeated = !done && quorum && (find_voter(*quorum, id) != nullptr) == added &&
                           done.error().code == (added ? errc::duplicate_voter : errc::voter_not_found);
  if (!done && !is_repeated) {
    // The refusal at kraft.version 0 names its own remedy.
    const errc code = done.error().code == errc::unsupported_version ? errc::invalid_request : done.error().code;
    return report(in, {.code = code, .message = done.error().message},
                  added ? "adding the voter" : "removing the voter");
  }
  if (in.output == output_form::json) {
    print_json({{"ok", true}});
    return exit_ok;
  }
  fmt::print("node {} {}\n", id.value(), added ? "is a voter now" : "is no longer a voter");
  if (quorum) fmt::print("the quorum has {}\n", counted(quorum->voters.size(), "voter", "voters"));
  return exit_ok;
}

/// The partitions that have no replica on another broker.
result<std::vector<std::string>> partitions_only_on(client::admin& admin, broker_id id) {
  std::vector<std::string> out;
  MOLDAU_TRY_ASSIGN(auto names, operations::read_topic_names(admin));
  if (names.empty()) return out;
  MOLDAU_TRY_ASSIGN(const auto topics, admin.describe_topics(std::move(names)).get());
  for (const auto& [name, topic] : topics) {
    if (!topic) continue;
    for (const client::described_partition& one : topic->partitions) {
      if (one.replicas == std::vector{id}) out.push_back(fmt::format("{}-{}", name, one.id.value()));
    }
  }
  return out;
}

void warn_of_only_replicas(client::admin& admin, broker_id id) {
  const auto found = partitions_only_on(admin, id);
  if (!found || found->empty()) return;
  const std::string others = found->size() > 1 ? fmt::format(" and {} more", found->size() - 1) : "";
  io::note(fmt::format(
      "broker {0} has the only replica of {1}{2}, so don't delete its data. Start it again, and move its partitions "
      "with 'moldau cluster drain {0}'",
      id.value(), found->front(), others));
}

}  // namespace

int cluster_add_voter(const context& in, const cluster_arguments& told) {
  const broker_id id(told.node);
  std::vector<client::voter_listener> listeners;
  for (const std::string& text : told.listeners) {
    auto listener = parse_voter_listener(text);
    if (!listener) return report(listener.error());
    listeners.push_back(*std::move(listener));
  }
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto quorum = admin->describe_quorum().get();
  if (!quorum) return report(in, quorum.error(), "describing the quorum");
  const auto observer = std::ranges::find_if(quorum->observers, [&](const client::quorum_replica& one) {
    return one.id == id && operations::is_running(*quorum, one);
  });
  const bool votes = find_voter(*quorum, id) != nullptr;
  if (observer == quorum->observers.end()) {
    if (votes) return report_voter_change(in, *admin, {}, id, true);
    return report({.code = errc::not_found,
                   .message = fmt::format(
                       "node {} doesn't read the metadata log: start it with the role controller first", told.node)});
  }
  if (votes) {
    return report({.code = errc::duplicate_voter,
                   .message = fmt::format("node {0} is a voter with another directory: moldau cluster remove-voter {0} "
                                          "comes first",
                                          told.node)});
  }
  warn_if_no_spare_voter(quorum->voters.size() + 1, working_voters_without(*quorum, id) + 1);
  const auto done = admin->add_voter(id, observer->directory, std::move(listeners)).get();
  return report_voter_change(in, *admin, done, id, true);
}

int cluster_remove_voter(const context& in, const cluster_arguments& told) {
  const broker_id id(told.node);
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto quorum = admin->describe_quorum().get();
  if (!quorum) return report(in, quorum.error(), "describing the quorum");
  const client::quorum_replica* voter = find_voter(*quorum, id);
  if (voter == nullptr) {
    return report({.code = errc::voter_not_found,
                   .message = fmt::format("node {} isn't a voter: see 'moldau cluster quorum'", told.node)});
  }
  warn_if_no_spare_voter(quorum->voters.size() - 1, working_voters_without(*quorum, id));
  return report_voter_change(in, *admin, admin->remove_voter(id, voter->directory).get(), id, false);
}

int cluster_unregister(const context& in, const cluster_arguments& told) {
  const broker_id id(told.node);
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto cluster = admin->describe_cluster().get();
  if (!cluster) return report(in, cluster.error(), "describing the cluster");
  const auto node = std::ranges::find(cluster->nodes, id, &client::cluster_node::id);
  if (node != cluster->nodes.end() && !node->is_fenced) {
    return report(
        {.code = errc::invalid_request, .message = fmt::format("broker {} is running: stop it first", told.node)});
  }
  if (const auto done = admin->unregister_broker(id).get(); !done) {
    return report(in, done.error(), "unregistering the broker");
  }
  warn_of_only_replicas(*admin, id);
  if (in.output == output_form::json) {
    print_json({{"ok", true}});
  } else {
    fmt::print("unregistered broker {}\n", told.node);
  }
  return exit_ok;
}

}  // namespace moldau::cli
