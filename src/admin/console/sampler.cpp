#include "admin/console/sampler.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "admin/console/clients.hpp"
#include "admin/console/trends.hpp"
#include "admin/operations/fenced_nodes.hpp"
#include "admin/operations/health.hpp"
#include "admin/operations/quorum.hpp"
#include "admin/operations/rebalances.hpp"
#include "core/rt/transport.hpp"
#include "moldau/client/admin.hpp"
#include "sql/query/view_status.hpp"

namespace moldau::console {
namespace {

constexpr std::size_t concurrent_commit_reads = 64;
constexpr std::int64_t risks_interval_ms = 30'000;
constexpr std::int64_t settings_interval_ms = 10'000;
constexpr auto settings_timeout = std::chrono::seconds(3);

using log_dirs = client::outcomes<broker_id, std::vector<client::described_log_dir>>;

bool is_silence(const error& why) {
  return why.code == errc::timed_out || why.code == errc::request_timed_out || why.code == errc::network_exception;
}

/// One warning for each kind of missing data, with the first reason.
void warn_missing(cluster_sample& out, std::string_view data, const error& why) {
  const std::string start = fmt::format("Missing {}: ", data);
  sentences& to = why.code == errc::cluster_authorization_failed ? out.node_warnings : out.warnings;
  if (std::ranges::any_of(to, [&](const std::string& one) { return one.starts_with(start); })) return;
  to.push_back(start + (why.message.empty() ? std::string(name(why.code)) : why.message));
}

partition_sample* find_partition(cluster_sample& in, const topic_partition& which) {
  const auto topic = in.topics.find(which.topic);
  if (topic == in.topics.end()) return nullptr;
  const auto found = topic->second.partitions.find(which.partition);
  return found == topic->second.partitions.end() ? nullptr : &found->second;
}

void add_brokers(cluster_sample& out, const client::described_cluster& cluster) {
  out.id = cluster.id;
  out.controller = cluster.controller;
  for (const client::cluster_node& broker : cluster.nodes) {
    node_sample& node = out.nodes[broker.id] = {.address = broker, .is_broker = true};
    if (!broker.is_fenced) continue;
    node.state = "fenced";
    node.problems.push_back(operations::describe_fenced_broker(broker.id));
  }
}

void add_disk(cluster_sample& out, broker_id broker, const client::described_log_dir& directory) {
  node_sample& node = out.nodes.at(broker);
  disk_sample disk{.path = directory.path};
  if (directory.state != errc::none) {
    disk.error = name(directory.state);
  } else if (directory.total_bytes > 0 && directory.usable_bytes >= 0) {
    disk.total_bytes = directory.total_bytes;
    disk.usable_bytes = directory.usable_bytes;
  }
  for (const client::log_dir_replica& replica : directory.replicas) {
    disk.size_bytes += replica.size_bytes;
    partition_sample* const partition = find_partition(out, replica.partition);
    if (partition == nullptr || replica.is_future) continue;
    if (partition->placement.leader == broker) partition->size_bytes = replica.size_bytes;
    if (partition->placement.leader == broker && replica.remote_bytes >= 0) {
      partition->remote_bytes = replica.remote_bytes;
      partition->upload_lag_bytes = replica.upload_lag_bytes;
    }
    if (!replica.tiering_error.empty()) {
      // One sentence for each broker is enough: an outage fails all its partitions alike.
      const std::string subject = fmt::format("Tiered storage fails on broker {}: ", broker.value());
      sentences& problems = out.topics.at(replica.partition.topic).problems;
      const auto is_known = [&](const std::string& one) { return one.starts_with(subject); };
      if (std::ranges::none_of(problems, is_known)) problems.push_back(subject + replica.tiering_error);
    }
    const auto move = out.moves.find(replica.partition);
    if (move != out.moves.end() && std::ranges::count(move->second.replicas.adding, broker) > 0) {
      move->second.copied_bytes = move->second.copied_bytes.value_or(0) + replica.size_bytes;
    }
  }
  node.disks.push_back(std::move(disk));
}

void add_disks(cluster_sample& out, const result<log_dirs>& all) {
  if (!all) return warn_missing(out, "disks", all.error());
  for (const auto& [broker, directories] : *all) {
    if (directories) {
      for (const client::described_log_dir& directory : *directories) add_disk(out, broker, directory);
    } else if (is_silence(directories.error())) {
      out.nodes.at(broker).state = "down";
      out.nodes.at(broker).problems.push_back("The broker doesn't respond: " + directories.error().message);
    } else {
      warn_missing(out, "disks", directories.error());
    }
  }
  for (auto& [which, move] : out.moves) {
    const partition_sample* const partition = find_partition(out, which);
    if (partition != nullptr && partition->size_bytes) {
      move.size_bytes = *partition->size_bytes * std::ssize(move.replicas.adding);
    }
  }
}

void count_replicas(cluster_sample& out, const client::described_partition& partition) {
  for (const broker_id broker : partition.replicas) {
    node_sample& node = out.nodes[broker];
    // Brokers before Kafka 4.0 don't list the fenced ones.
    if (!std::exchange(node.is_broker, true)) {
      node.state = "down";
      node.problems.emplace_back("The broker has replicas, but isn't in the cluster.");
    }
    ++node.replicas;
    if (partition.leader == broker) ++node.leaders;
  }
}

void check_partitions(cluster_sample& out) {
  const auto report = [](sentences& to, std::size_t offline, std::size_t under_replicated) {
    const auto subject = [](std::size_t n) { return n == 1 ? "1 partition is" : fmt::format("{} partitions are", n); };
    if (offline > 0) to.push_back(subject(offline) + " offline.");
    if (under_replicated > 0) to.push_back(subject(under_replicated) + " under-replicated.");
  };
  for (auto& [name, topic] : out.topics) {
    std::size_t offline = 0;
    std::size_t under_replicated = 0;
    for (const auto& [id, partition] : topic.partitions) {
      const client::described_partition& placed = partition.placement;
      count_replicas(out, placed);
      const auto move = out.moves.find({name, id});
      if (placed.leader == no_broker) {
        ++offline;
      } else if (operations::is_under_replicated(placed, move == out.moves.end() ? nullptr : &move->second.replicas)) {
        ++under_replicated;
      }
    }
    report(topic.problems, offline, under_replicated);
    out.partitions += topic.partitions.size();
    out.offline_partitions += offline;
    out.under_replicated_partitions += under_replicated;
  }
  report(out.problems, out.offline_partitions, out.under_replicated_partitions);
}

group_kind kind_of(const client::listed_group& group) {
  if (group.type == "streams") return group_kind::streams;
  if (group.type == "share") return group_kind::share;
  return group.protocol_type.empty() || group.protocol_type == "consumer" ? group_kind::consumer : group_kind::other;
}

void add_description(group_sample& group, client::described_group description) {
  group.state = description.state;
  // The name of the assignor, in Kafka Streams and in ours.
  if (description.protocol == "stream") group.kind = group_kind::streams;
  for (const client::group_member_info& one : description.members) {
    for (const topic_partition& assigned : one.assignment) {
      group.inputs[assigned.topic].partitions[assigned.partition].member = one.id;
    }
  }
  group.description = std::move(description);
}

void add_unread_partitions(cluster_sample& out) {
  for (auto& [id, group] : out.groups) {
    if (group.kind == group_kind::share || !group.has_offsets) continue;
    for (auto& [name, input] : group.inputs) {
      const auto topic = out.topics.find(name);
      if (topic == out.topics.end()) continue;
      for (const auto& [number, partition] : topic->second.partitions) {
        if (partition.end_offset && partition.end_offset == partition.start_offset) continue;
        input.partitions.try_emplace(number, group_position{.is_unread = true});
      }
    }
  }
}

}  // namespace

cluster_sampler::cluster_sampler(const options& chosen, std::function<std::int64_t()> now_ms, client::admin brokers,
                                 client::admin controller)
    : options_(chosen),
      now_ms_(std::move(now_ms)),
      admin_(std::move(brokers)),
      controller_admin_(std::move(controller)),
      gaps_(chosen.consumer) {}

options add_bootstrap_servers(options to, const cluster_sample& from) {
  std::vector<std::string>& servers = to.consumer.client.bootstrap_servers;
  for (const auto& [id, node] : from.nodes) {
    if (!node.address || node.address->is_fenced) continue;
    std::string server = rt::endpoint{.host = node.address->host, .port = node.address->port}.to_string();
    if (!std::ranges::contains(servers, server)) servers.push_back(std::move(server));
  }
  to.queries.client["bootstrap.servers"] = fmt::format("{}", fmt::join(servers, ","));
  return to;
}

result<cluster_sampler> cluster_sampler::make(const options& chosen, std::function<std::int64_t()> now_ms) {
  MOLDAU_TRY_ASSIGN(client::admin brokers, client::admin::make(chosen.consumer.client));
  MOLDAU_TRY_ASSIGN(client::admin controller, client::admin::make(chosen.consumer.client));
  return cluster_sampler(chosen, std::move(now_ms), std::move(brokers), std::move(controller));
}

void cluster_sampler::close() {
  views_.close();
  static_cast<void>(admin_.close());
  static_cast<void>(controller_admin_.close());
}

result<cluster_sample> cluster_sampler::take(const cluster_sample& before) {
  cluster_sample out;
  MOLDAU_TRY_ASSIGN(const client::described_cluster cluster,
                    admin_.describe_cluster({.authorized_operations = options_.login.is_used()}).get());
  out.allowed = cluster.authorized_operations;
  add_brokers(out, cluster);
  if (before.nodes.empty()) {
    // These connect only when they first have something to read.
    const client::consumer_options reading = add_bootstrap_servers(options_, out).consumer;
    views_.connect(reading);
    gaps_ = operations::gap_finder(reading);
  }
  std::vector<broker_id> running;
  for (const client::cluster_node& node : cluster.nodes) {
    if (!node.is_fenced) running.push_back(node.id);
  }
  // The brokers would log each denial, with every sample.
  const bool may_describe =
      !options_.login.is_used() || std::ranges::count(out.allowed, client::acl_operation::describe) > 0;
  const auto denied = fail(errc::cluster_authorization_failed, "this user lacks Describe on the cluster");
  auto quorum = may_describe ? controller_admin_.describe_quorum() : denied;
  auto moves = may_describe ? controller_admin_.list_reassignments() : denied;
  MOLDAU_TRY(read_topics(out));
  // Without names the call would go to all brokers.
  auto disks = running.empty() ? async<log_dirs>(log_dirs())
               : may_describe  ? admin_.describe_log_dirs(std::move(running))
                               : denied;
  read_groups(out);
  // Commits come before end offsets, so that no lag is negative.
  read_commits(out);
  read_share_offsets(out);
  read_offsets(out);
  add_unread_partitions(out);
  read_transactions(out);
  views_.add_views(admin_, out, before);
  find_gaps(out, before);

  const auto described_quorum = quorum.get();
  add_quorum(out, described_quorum);
  if (const auto moving = moves.get()) {
    for (const auto& [partition, replicas] : *moving) out.moves[partition] = {.replicas = replicas};
  } else {
    warn_missing(out, "moves", moving.error());
  }
  const auto directories = disks.get();
  add_disks(out, directories);
  if (directories) judge_brokers(out, *directories);
  add_rebalances(out);
  check_partitions(out);
  if (may_describe) add_risks(out, described_quorum);
  if (may_describe) out.traffic = sample_traffic(admin_, out, before.id == out.id ? before.traffic : nullptr);
  for (const auto& [group, topics] : options_.outputs) {
    if (out.groups.contains(group)) out.groups[group].outputs.insert(topics.begin(), topics.end());
  }
  const cluster_sample none;
  add_trends(out, before.id == out.id ? before : none);
  return out;
}

result<void> cluster_sampler::read_topics(cluster_sample& out) {
  MOLDAU_TRY_ASSIGN(const auto listed, admin_.list_topics().get());
  std::vector<std::string> names;
  names.reserve(listed.size());
  for (const client::listed_topic& topic : listed) names.push_back(topic.name);
  MOLDAU_TRY_ASSIGN(auto described, admin_.describe_topics(std::move(names)).get());
  for (auto& [name, topic] : described) {
    if (!topic) {
      // It may have been deleted since the listing.
      if (topic.error().code != errc::unknown_topic_or_partition) warn_missing(out, "topics", topic.error());
      continue;
    }
    topic_sample& to = out.topics[name] = {.id = topic->id, .is_internal = topic->is_internal};
    for (client::described_partition& partition : topic->partitions) {
      partition_sample& added = to.partitions[partition.id];
      added.placement = std::move(partition);
    }
  }
  return {};
}

void cluster_sampler::read_groups(cluster_sample& out) {
  const auto by_broker = admin_.list_groups_by_broker().get();
  if (!by_broker) return warn_missing(out, "groups", by_broker.error());
  std::vector<std::string> names;
  for (const auto& [broker, groups] : *by_broker) {
    if (!groups) {
      warn_missing(out, "groups", groups.error());
      continue;
    }
    for (const client::listed_group& group : *groups) {
      const bool is_new = out.groups.insert({group.id, {.kind = kind_of(group), .state = group.state}}).second;
      if (is_new) names.push_back(group.id);
    }
  }
  auto described = admin_.describe_groups(std::move(names)).get();
  if (!described) return warn_missing(out, "members of groups", described.error());
  for (auto& [name, description] : *described) {
    if (description) {
      add_description(out.groups.at(name), *std::move(description));
    } else if (description.error().code == errc::group_id_not_found) {
      // A coordinator without the streams protocol lists such a group, but can't describe it.
      if (out.groups.at(name).kind != group_kind::streams) out.groups.erase(name);
    } else {
      warn_missing(out, "members of groups", description.error());
    }
  }
}

void cluster_sampler::read_commits(cluster_sample& out) {
  using commits = std::map<topic_partition, client::committed_offset>;
  bool is_silent = false;
  for (auto next = out.groups.begin(); next != out.groups.end() && !is_silent;) {
    std::vector<std::pair<group_sample*, async<commits>>> pending;
    for (; next != out.groups.end() && pending.size() < concurrent_commit_reads; ++next) {
      if (next->second.kind == group_kind::share) continue;
      if (next->second.kind != group_kind::other)
        pending.emplace_back(&next->second, admin_.group_offsets(next->first));
    }
    for (auto& [group, call] : pending) {
      const auto offsets = call.get();
      if (!offsets) {
        warn_missing(out, "committed offsets", offsets.error());
        // Each further round would wait for the timeout again.
        is_silent = is_silent || is_silence(offsets.error());
        continue;
      }
      group->has_offsets = true;
      for (const auto& [which, committed] : *offsets) {
        group->inputs[which.topic].partitions[which.partition].committed = committed.offset.value();
      }
    }
  }
}

void cluster_sampler::read_share_offsets(cluster_sample& out) {
  std::vector<std::pair<group_sample*, async<client::outcomes<topic_partition, client::share_offset>>>> pending;
  for (auto& [name, group] : out.groups) {
    if (group.kind == group_kind::share) pending.emplace_back(&group, admin_.share_group_offsets(name));
  }
  for (auto& [group, call] : pending) {
    const auto offsets = call.get();
    if (!offsets) {
      warn_missing(out, "offsets of share groups", offsets.error());
      continue;
    }
    group->has_offsets = true;
    for (const auto& [which, found] : *offsets) {
      group_position& position = group->inputs[which.topic].partitions[which.partition];
      if (!found) {
        group->has_offsets = false;
        warn_missing(out, "offsets of share groups", found.error());
      } else if (found->start) {
        position.committed = found->start->value();
        position.share_lag = found->lag;
      }
    }
  }
}

void cluster_sampler::read_offsets(cluster_sample& out) {
  std::map<topic_partition, client::offset_spec> starts;
  std::map<topic_partition, client::offset_spec> ends;
  for (const auto& [name, topic] : out.topics) {
    for (const auto& [id, partition] : topic.partitions) {
      if (partition.placement.leader == no_broker) continue;
      starts[{name, id}] = client::offset_spec::earliest();
      ends[{name, id}] = client::offset_spec::latest();
    }
  }
  const auto store = [&](const auto& listed, count partition_sample::* field) {
    if (!listed) return warn_missing(out, "offsets", listed.error());
    for (const auto& [which, found] : *listed) {
      if (!found) {
        if (found.error().code != errc::unknown_topic_or_partition) warn_missing(out, "offsets", found.error());
      } else if (partition_sample* const partition = find_partition(out, which);
                 partition && found->offset >= offset(0)) {
        partition->*field = found->offset.value();
      }
    }
  };
  out.taken_ms = now_ms_();
  auto pending_ends = admin_.list_offsets(std::move(ends));
  auto pending_starts = admin_.list_offsets(std::move(starts));
  store(pending_ends.get(), &partition_sample::end_offset);
  store(pending_starts.get(), &partition_sample::start_offset);
}

void cluster_sampler::find_gaps(cluster_sample& out, const cluster_sample& before) {
  for (const auto& [name, topic] : before.topics) {
    const auto now = out.topics.find(name);
    if (now == out.topics.end() || now->second.id != topic.id) gaps_.forget(name);
  }
  std::set<std::string> state_topics;
  for (const auto& [name, view] : out.views) state_topics.insert(sql::view_state_topic(name));
  std::vector<operations::record_range> ranges;
  for (const auto& [name, topic] : out.topics) {
    if (topic.is_internal || state_topics.contains(name)) continue;
    for (const auto& [id, partition] : topic.partitions) {
      if (partition.start_offset && partition.end_offset)
        ranges.push_back({{name, id}, *partition.start_offset, *partition.end_offset});
    }
  }
  for (const auto& [id, group] : out.groups) {
    for (const auto& [name, input] : group.inputs) {
      for (const auto& [number, position] : input.partitions) {
        const partition_sample* const partition = find_partition(out, {name, number});
        if (partition != nullptr && partition->start_offset && partition->end_offset &&
            position.committed > partition->start_offset)
          ranges.push_back({{name, number}, *position.committed, *partition->end_offset});
      }
    }
  }
  gaps_.update(admin_, ranges);
  for (const operations::record_range& one : ranges) find_partition(out, one.partition)->gaps = gaps_.of(one.partition);
}

/// The open transactions of an exactly-once application show where it writes.
void cluster_sampler::read_transactions(cluster_sample& out) {
  if (std::ranges::none_of(out.groups, [](const auto& one) { return one.second.kind == group_kind::streams; })) return;
  const auto listed = admin_.list_transactions({.states = {"Ongoing"}}).get();
  if (!listed) {
    if (listed.error().code != errc::unsupported_version) warn_missing(out, "transactions", listed.error());
    return;
  }
  std::vector<std::string> ids;
  for (const client::listed_transaction& one : *listed) {
    if (find_transaction_owner(out, one.id) != nullptr) ids.push_back(one.id);
  }
  if (ids.empty()) return;
  const auto described = admin_.describe_transactions(std::move(ids)).get();
  if (!described) return warn_missing(out, "transactions", described.error());
  for (const auto& [id, transaction] : *described) {
    group_sample* const owner = find_transaction_owner(out, id);
    if (!transaction || owner == nullptr) continue;
    for (const topic_partition& written : transaction->partitions) {
      if (written.topic != "__consumer_offsets") owner->outputs.insert(written.topic);
    }
  }
}

void cluster_sampler::add_quorum(cluster_sample& out, const result<client::described_quorum>& quorum) const {
  if (!quorum) {
    // A cluster with ZooKeeper has no quorum, and its brokers name the real controller. Others name any broker.
    if (quorum.error().code == errc::unsupported_version) return;
    out.controller = no_broker;
    if (operations::is_leaderless(quorum.error())) {
      out.problems.emplace_back(operations::leaderless_quorum_problem);
    } else {
      warn_missing(out, "metadata quorum", quorum.error());
    }
    return;
  }
  out.has_quorum = true;
  out.controller = quorum->leader;
  out.problems = operations::quorum_problems(*quorum);
  for (const client::quorum_replica& voter : quorum->voters) {
    node_sample& node = out.nodes[voter.id];
    node.is_voter = true;
    std::ranges::replace(node.problems, operations::describe_fenced_broker(voter.id),
                         operations::describe_fenced_node(voter.id, &*quorum));
    if (operations::is_running(*quorum, voter)) continue;
    if (!node.is_broker) node.state = "down";
    node.problems.emplace_back("The voter is down or cut off from the quorum's leader.");
  }
}

void cluster_sampler::judge_brokers(cluster_sample& out, const log_dirs& directories) {
  const bool may_read_settings =
      !options_.login.is_used() || std::ranges::count(out.allowed, client::acl_operation::describe_configs) > 0;
  const auto brokers = std::ranges::count_if(out.nodes, [](const auto& one) { return one.second.address.has_value(); });
  for (const auto& [broker, found] : directories) {
    if (!found) continue;
    broker_settings& settings = settings_[broker];
    if (may_read_settings && out.taken_ms >= settings.due_ms) {
      const client::config_resource resource{client::resource_type::broker, std::to_string(broker.value())};
      auto described = admin_.describe_configs({resource}).within(settings_timeout).get();
      if (described && (*described)[resource]) settings.entries = *std::move((*described)[resource]);
      settings.due_ms = now_ms_() + settings_interval_ms;
    }
    const operations::broker_findings findings = operations::judge_broker(broker, *found, settings.entries);
    sentences& problems = out.nodes.at(broker).problems;
    problems.insert(problems.end(), findings.problems.begin(), findings.problems.end());
    out.risks.insert(out.risks.end(), findings.warnings.begin(), findings.warnings.end());
    // A user may be denied that topic.
    if (!options_.login.is_used() && !out.topics.contains("__consumer_offsets"))
      operations::add_group_warning(settings.entries, static_cast<std::size_t>(brokers), out.risks);
  }
}

void cluster_sampler::add_rebalances(cluster_sample& out) {
  std::set<broker_id> coordinators;
  for (const auto& [name, group] : out.groups) {
    if (!group.description) continue;
    const auto node = out.nodes.find(group.description->coordinator);
    if (node != out.nodes.end() && node->second.state == "up") coordinators.insert(node->first);
  }
  for (const auto& [name, rebalances] : operations::read_rebalances(admin_, coordinators)) {
    const auto group = out.groups.find(name);
    if (group == out.groups.end()) continue;
    group->second.rebalances = operations::describe_causes(rebalances);
    if (rebalances.keeps_rebalancing) {
      group->second.problems.push_back(fmt::format("The group {}.", operations::summarize_rebalances(rebalances)));
    }
  }
}

void cluster_sampler::add_risks(cluster_sample& out, const result<client::described_quorum>& quorum) {
  operations::cluster_outline outline;
  for (const auto& [id, node] : out.nodes) {
    if (node.state != "up") continue;
    if (node.is_broker) outline.brokers.push_back(id);
    if (node.is_voter) outline.running_voters.push_back(id);
    for (const disk_sample& disk : node.disks) {
      if (disk.total_bytes) outline.disks.push_back({id, disk.path, *disk.usable_bytes, *disk.total_bytes});
    }
  }
  if (quorum) {
    outline.voters = quorum->voters.size();
    outline.spare_voters = operations::spare_voters(*quorum);
  }
  if (out.taken_ms >= risks_due_ms_ || outline.brokers != risks_outline_.brokers ||
      outline.spare_voters != risks_outline_.spare_voters) {
    // Other users are likely to be denied the topics' settings, and the brokers would log each denial.
    if (!options_.login.is_used() || std::ranges::count(out.allowed, client::acl_operation::describe_configs) > 0) {
      for (const auto& [name, topic] : out.topics) {
        for (const auto& [id, partition] : topic.partitions) outline.add_partition(name, partition.placement);
      }
    }
    risks_ = operations::find_risks(admin_, outline);
    risks_outline_ = std::move(outline);
    risks_due_ms_ = now_ms_() + risks_interval_ms;
  }
  out.risks.insert(out.risks.end(), risks_.warnings.begin(), risks_.warnings.end());
  for (const std::string& text : risks_.unknown) out.node_warnings.push_back("Not checked: " + text);
}

}  // namespace moldau::console
