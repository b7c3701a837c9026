#include "server/broker/wiring/node_settings.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/topic_name.hpp"
#include "core/config/memory_plan.hpp"
#include "core/config/text.hpp"
#include "server/balance/plan.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/memory_limits.hpp"
#include "server/broker/publishing/log_configs.hpp"
#include "server/broker/wiring/disk_monitor.hpp"
#include "server/metadata/partition_change.hpp"
#include "server/metadata/records.hpp"

namespace moldau::broker {
namespace {

constexpr std::string_view rack_aware_selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

storage::storage_options budgeted_storage_options(const config::broker_config& config, unsigned cores,
                                                  disk_monitor& disks) {
  const config::memory_plan plan = config::plan_memory(config, cores);
  storage::storage_options out = to_storage_options(config);
  out.tail_cache_bytes = static_cast<std::uint64_t>(plan.tail_cache_bytes) / cores;
  out.cleaner_dedupe_buffer_bytes = static_cast<std::uint64_t>(plan.cleaner_bytes);
  out.write_reserve = [configured = config.int64("moldau.log.reserve.bytes")](std::uint64_t total_bytes) {
    return static_cast<std::uint64_t>(
        configured >= 0 ? configured : balance::default_write_reserve(static_cast<std::int64_t>(total_bytes)));
  };
  out.admit_segment = [&disks](std::string_view folder) { return disks.admit_segment(folder); };
  return out;
}

/// With eligible leader replicas (KIP-966) the first controller stores its own `min.insync.replicas` in the metadata,
/// though nobody asked for that, and the stored value overrides every node's properties.
void warn_if_min_in_sync_is_overridden(const config::broker_config& written, const config::broker_config& effective,
                                       const base::logger& log) {
  constexpr std::string_view property = "min.insync.replicas";
  if (written.origin_of(property).source != config::config_source::static_broker ||
      written.int32(property) == effective.int32(property)) {
    return;
  }
  log.warn(
      "{0}={1} in this node's properties has no effect, because the cluster's metadata sets it to {2}. To change "
      "that: moldau config set cluster - {0}={1}",
      property, written.int32(property), effective.int32(property));
}

void warn_if_initial_user_is_missing(const config::broker_config& config, const metadata::image& image,
                                     const base::logger& log) {
  const std::string& user = config.string("moldau.initial.user");
  const auto has_user = [&](const auto& of_mechanism) { return of_mechanism.second.contains(user); };
  if (user.empty() || std::ranges::any_of(*image.scram, has_user)) return;
  log.warn(
      "there is no user '{0}': moldau.initial.user takes effect only in a new cluster. Create it with 'moldau user set "
      "{0}', through a listener that needs no password: one that is still open, or the nodes' own listener with a "
      "node's certificate. The guide's page 'Secure a running cluster' has both commands",
      user);
}

}  // namespace

shard::options shard_options(const config::broker_config& config, unsigned cores) {
  const auto request_max = static_cast<std::size_t>(config.int32("socket.request.max.bytes"));
  const config::memory_plan memory = config::plan_memory(config, cores);
  return {.request_memory_bytes = static_cast<std::size_t>(memory.request_bytes) / cores,
          .expanded_bytes_max = expanded_bytes_max(memory.budget_bytes),
          .limits = {.request_max_bytes = request_max},
          .idle_max_ms = config.wait_ms("connections.max.idle.ms"),
          .fetch_session_slots =
              static_cast<std::size_t>(config.int32("max.incremental.fetch.session.cache.slots")) / cores,
          .ack_after_sync = config.boolean("log.flush.ack"),
          .replica_lag_max_ms = config.int64("replica.lag.time.max.ms"),
          .reads_in_own_rack = config.string("replica.selector.class") == rack_aware_selector};
}

std::unique_ptr<quota_usage> make_quota_usage(const config::broker_config& config) {
  const auto time_of = [&](std::int64_t windows, std::string_view size_property) {
    return std::chrono::seconds(std::min(windows * config.int32(size_property), config::longest_wait_ms / 1000));
  };
  // Kafka measures a client's rate over at least all windows but one, so this much of a quota can be used at once.
  return std::make_unique<quota_usage>(
      time_of(std::max(config.int32("quota.window.num") - 1, 1), "quota.window.size.seconds"),
      time_of(config.int32("controller.quota.window.num"), "controller.quota.window.size.seconds"),
      time_of(1, "quota.window.size.seconds"));
}

metadata_service::options metadata_options(rt::world& world, const config::broker_config& config,
                                           const prepared_directories& directories,
                                           const std::vector<advertised_listener>& listeners) {
  metadata_service::options out;
  out.log.directory = config.metadata_log_dir();
  out.log.cluster_id = directories.cluster_id;
  out.log.quorum.self = {.id = config.node_id(), .directory = directories.metadata_directory};
  out.log.joins_as_voter = directories.joins_as_voter;
  out.log.auto_join = config.boolean("controller.quorum.auto.join.enable");
  out.log.quorum.random = [&world] { return world.random(); };
  out.log.quorum.times = {.election_timeout_ms = config.int32("controller.quorum.election.timeout.ms"),
                          .fetch_timeout_ms = config.int32("controller.quorum.fetch.timeout.ms"),
                          .election_backoff_max_ms = config.int32("controller.quorum.election.backoff.max.ms"),
                          .retry_backoff_ms = config.int32("controller.quorum.retry.backoff.ms")};
  out.log.request_timeout_ms = config.int32("controller.quorum.request.timeout.ms");
  out.log.fetch_bytes_max = config.int32("controller.quorum.fetch.max.bytes");
  out.log.fetch_snapshot_bytes_max = config.int32("controller.quorum.fetch.snapshot.max.bytes");
  for (const auto& listener : listeners) {
    if (listener.controller) out.log.quorum.endpoints.push_back({listener.name, listener.host, listener.port});
  }
  const auto& names = config.list("controller.listener.names");
  if (!names.empty()) out.log.listener = config::upper_case(names.front());
  std::vector<raft::voter> voters;
  for (const auto& one : config.quorum_voters()) {
    const std::string name = names.empty() ? std::string() : names.front();
    voters.push_back({.key = {.id = one.id}, .endpoints = {{name, one.address.host, one.address.port}}});
    if (one.id != config.node_id()) out.log.others.push_back({one.address.host, one.address.port});
  }
  out.log.quorum.static_voters = raft::voter_set(std::move(voters));
  if (config.quorum_voters().empty()) {
    for (const auto& one : config.quorum_bootstrap_servers()) out.log.others.push_back({one.host, one.port});
  }
  out.controller = {.node = config.node_id(),
                    .cluster_id = directories.cluster_id,
                    .config = &config,
                    .random = [&world] { return world.random(); },
                    .partitions_left =
                        [&world](std::size_t there) {
                          // The other quarter is for clients, and for logs that go on in another file. The files of
                          // some partitions may not be open yet.
                          const auto open = world.files().open_files();
                          const std::size_t kept = open.max / 4;
                          const std::size_t most = open.max - kept;
                          return std::min(open.left - std::min(open.left, kept), most - std::min(most, there));
                        },
                    .session_timeout_ms = config.int32("broker.session.timeout.ms"),
                    .max_idle_interval_ms = config.int32("metadata.max.idle.interval.ms")};
  out.snapshots = {.max_bytes = config.int64("metadata.log.max.record.bytes.between.snapshots"),
                   .max_interval_ms = config.int64("metadata.log.max.snapshot.interval.ms")};
  out.kept = {.bytes = config.int64("metadata.max.retention.bytes"), .ms = config.int64("metadata.max.retention.ms")};
  out.log.log.segment_bytes = static_cast<std::uint32_t>(config.int32("metadata.log.segment.bytes"));
  out.log.log.segment_ms = config.int64("metadata.log.segment.ms");
  return out;
}

storage::manager_options log_manager_options(const cluster_view& view, unsigned cores, disk_monitor& disks) {
  const auto find = [&view](const topic_id& topic, partition_id partition) {
    return find_partition_in(*view.image, {topic, partition});
  };
  const broker_id self = view.config->node_id();
  storage::manager_options out;
  out.storage = budgeted_storage_options(*view.config, cores, disks);
  out.defaults = to_log_options(config::effective_topic_config(*view.config, {}));
  out.acks_synced = view.config->boolean("log.flush.ack");
  out.options_of = [&view](const std::string& topic, const storage::log_options&) {
    return log_options_of(view, topic);
  };
  out.is_stray = [find, self](const std::string&, partition_id partition, const topic_id& topic) {
    const metadata::partition* found = find(topic, partition);
    return found == nullptr || !metadata::has_replica(found->replicas, self);
  };
  out.directory_of = [find, self](const topic_id& topic, partition_id partition) {
    const metadata::partition* found = find(topic, partition);
    return found == nullptr ? metadata::unassigned_directory : found->directory_of(self);
  };
  out.is_replicated = [find](const topic_id& topic, partition_id partition) {
    const metadata::partition* found = find(topic, partition);
    return found != nullptr && found->replicas.size() > 1;
  };
  out.is_dispensable = [&view](const std::string& path) {
    // With older metadata the controller can't be told, and would leave the leaders where they are.
    return path != view.config->metadata_log_dir() && metadata::has_directories(view.image->metadata_version());
  };
  return out;
}

result<std::unique_ptr<security::audit::log>> open_audit_log(rt::world& world, const config::broker_config& config,
                                                             const directory_health& directories,
                                                             base::metrics& registry) {
  const security::audit::log_options chosen{.directory = config.string("moldau.audit.dir"),
                                            .file_max_bytes = config.int64("moldau.audit.file.bytes"),
                                            .files_max = config.int32("moldau.audit.files"),
                                            .topics = config.list("moldau.audit.topics")};
  for (const std::string& one : chosen.topics) {
    if (chosen.directory.empty()) return fail(errc::invalid_config, "moldau.audit.topics needs moldau.audit.dir");
    if (!base::topic_name_mistake(one.ends_with('*') ? one.substr(0, one.size() - 1) + "x" : one)) continue;
    return fail(errc::invalid_config, "moldau.audit.topics takes names, and prefixes that end with *, but not " + one);
  }
  if (chosen.directory.empty()) return nullptr;
  const auto with_slash = [&](const std::string& path) { return rt::join_path(directories.full_path(path), ""); };
  std::vector<std::string> data = config.log_dirs();
  data.push_back(config.metadata_log_dir());
  for (const std::string& one : data) {
    if (!with_slash(chosen.directory).starts_with(with_slash(one))) continue;
    return fail(errc::invalid_config, "moldau.audit.dir must be outside " + one + ", which may hold only partitions");
  }
  return security::audit::log::open(world, chosen, registry);
}

void warn_of_ineffective_properties(const config::broker_config& written, const cluster_view& view,
                                    const base::logger& log) {
  warn_if_min_in_sync_is_overridden(written, *view.config, log);
  warn_if_initial_user_is_missing(written, *view.image, log);
}

}  // namespace moldau::broker
