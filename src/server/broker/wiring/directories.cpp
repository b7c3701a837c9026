#include "server/broker/wiring/directories.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "core/base/topic_name.hpp"
#include "server/broker/quorum/applied_metadata.hpp"
#include "server/broker/quorum/founding.hpp"
#include "server/broker/quorum/metadata_files.hpp"
#include "server/broker/wiring/kafka_tiering.hpp"
#include "server/broker/wiring/random_uuid.hpp"
#include "server/metadata/format.hpp"
#include "server/storage/checkpoint_file.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/meta_properties.hpp"

namespace moldau::broker {
namespace {

using storage::meta_properties;

/// The log directories with what their meta.properties says; nothing for a fresh one.
using directory_map = std::map<std::string, std::optional<meta_properties>>;

std::set<std::string> all_directories(const config::broker_config& config) {
  const std::vector<std::string>& logs = config.log_dirs();
  std::set<std::string> out(logs.begin(), logs.end());
  out.insert(config.metadata_log_dir());
  return out;
}

/// The directories whose disks have failed, and how.
using failed_directory_map = std::map<std::string, error>;

/// Returns the error itself if the node can't do without the directory, or the fault isn't the disk's.
result<void> note_failed(const config::broker_config& config, const std::string& path, const error& why,
                         failed_directory_map& failed) {
  if (path == config.metadata_log_dir() || why.code == errc::would_block) return std::unexpected<error>(why);
  failed.emplace(path, why);
  return {};
}

result<std::vector<std::unique_ptr<rt::file_lock>>> lock_all(rt::file_system& files,
                                                             const config::broker_config& config,
                                                             failed_directory_map& failed) {
  std::vector<std::unique_ptr<rt::file_lock>> out;
  for (const std::string& path : all_directories(config)) {
    if (const auto made = storage::make_directory_durably(files, path); !made) {
      MOLDAU_TRY(note_failed(config, path, made.error(), failed));
      continue;
    }
    auto lock = files.lock(rt::join_path(path, storage::names::lock));
    if (lock) {
      out.push_back(*std::move(lock));
    } else if (lock.error().code != errc::locked) {
      MOLDAU_TRY(note_failed(config, path, lock.error(), failed));
    } else {
      return fail(errc::locked, fmt::format("{} is in use by another process ({}): stop that one, or give this "
                                            "one directories of its own (log.dirs, metadata.log.dir).",
                                            path, lock.error().message));
    }
  }
  return out;
}

/// Finds the faults that would otherwise end the start, or show only after the broker has registered the directory.
/// A full disk passes.
result<void> check_usable(rt::file_system& files, const std::string& directory) {
  for (const std::string_view name : {storage::names::clean_shutdown, storage::names::incarnations}) {
    const auto content = files.read_file(rt::join_path(directory, name));
    if (!content && content.error().code != errc::not_found) return std::unexpected<error>(content.error());
  }
  const std::string path = rt::join_path(directory, ".moldau-write-test");
  auto done = files.write_file_atomically(path, as_bytes(std::string_view("\n")));
  if (!done && done.error().code != errc::disk_full) return done;
  return storage::remove_files(files, {path, path + ".tmp"});
}

result<directory_map> read_all(rt::file_system& files, const config::broker_config& config,
                               failed_directory_map& failed) {
  directory_map out;
  for (const std::string& path : all_directories(config)) {
    if (failed.contains(path)) continue;
    if (const auto writable = path == config.metadata_log_dir() ? result<void>() : check_usable(files, path);
        !writable) {
      MOLDAU_TRY(note_failed(config, path, writable.error(), failed));
      continue;
    }
    const std::string file = rt::join_path(path, storage::names::meta_properties);
    auto content = files.read_file(file);
    if (content) {
      auto parsed = meta_properties::parse(as_text(content->view()));
      if (!parsed) return fail(parsed.error().code, fmt::format("{}: {}", file, parsed.error().message));
      out[path] = *std::move(parsed);
    } else if (content.error().code == errc::not_found) {
      out[path] = std::nullopt;
    } else {
      MOLDAU_TRY(note_failed(config, path, content.error(), failed));
    }
  }
  return out;
}

result<void> check(const directory_map& all, const config::broker_config& config, std::string& cluster_id) {
  std::string first_path;
  std::map<directory_id, std::string> ids;
  for (const auto& [path, properties] : all) {
    if (!properties) continue;
    if (properties->directory_id) {
      const auto [same, fresh] = ids.emplace(*properties->directory_id, path);
      if (!fresh) {
        return fail(errc::invalid_config,
                    fmt::format("{} and {} have the same directory.id in their {}: one is a copy of the other. Remove "
                                "the line with directory.id from the copy's file, and it gets a new one.",
                                same->second, path, storage::names::meta_properties));
      }
    }
    if (properties->node_id && *properties->node_id != config.node_id()) {
      return fail(
          errc::invalid_config,
          fmt::format("{} belongs to node {}, but node.id is {}. Give this node a directory of its own, or set "
                      "node.id to {}.",
                      path, properties->node_id->value(), config.node_id().value(), properties->node_id->value()));
    }
    if (cluster_id.empty()) {
      cluster_id = properties->cluster_id;
      first_path = path;
    } else if (cluster_id != properties->cluster_id) {
      return fail(errc::invalid_config,
                  fmt::format("{} belongs to cluster {}, but {} belongs to cluster {}. A node's log directories must "
                              "all be of one cluster.",
                              first_path, cluster_id, path, properties->cluster_id));
    }
  }
  return {};
}

/// The first folder of a partition with anything in its log, empty if there is none.
result<std::string> find_log(rt::file_system& files, const std::string& directory) {
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(directory));
  for (const auto& entry : entries) {
    if (!entry.is_directory || !storage::parse_partition_directory_name(entry.name)) continue;
    const std::string path = rt::join_path(directory, entry.name);
    // The records of the first election are written before the cluster id is final.
    if (files.exists(rt::join_path(path, metadata_marker::provisional_cluster_id))) continue;
    MOLDAU_TRY_ASSIGN(const auto inside, files.list(path));
    if (std::ranges::any_of(
            inside, [](const auto& file) { return file.name.ends_with(storage::names::log) && file.size_bytes > 0; })) {
      return path;
    }
  }
  return std::string();
}

/// What looks fresh only because its meta.properties are gone must not be formatted: its logs would belong to nobody.
result<void> check_fresh(rt::file_system& files, const directory_map& all) {
  for (const auto& [path, properties] : all) {
    MOLDAU_TRY_ASSIGN(const std::string log, find_log(files, path));
    if (log.empty()) continue;
    return fail(errc::invalid_config,
                fmt::format("{} holds logs ({}) but no {}, which names their cluster and node. Restore that file from "
                            "a copy, or give this node an empty directory.",
                            path, log, storage::names::meta_properties));
  }
  return {};
}

/// Checks a node that has formatted directories. If it has lost its metadata log, returns the message that stops it
/// unless it can fetch the log again. Otherwise returns an empty text.
result<std::string> find_metadata_loss(rt::file_system& files, const directory_map& all,
                                       const std::string& metadata_path) {
  const std::string name = storage::partition_directory_name(base::metadata_topic, partition_id(0));
  const std::string expected = rt::join_path(metadata_path, name);
  const bool is_formatted = all.at(metadata_path).has_value();
  if (files.exists(expected)) {
    if (is_formatted) return std::string();
    return fail(errc::invalid_config,
                fmt::format("{} holds {} but no {}, which names its cluster and node. Restore that file from a copy.",
                            metadata_path, name, storage::names::meta_properties));
  }
  std::string partition_folder;
  for (const auto& [path, properties] : all) {
    MOLDAU_TRY_ASSIGN(const auto entries, files.list(path));
    for (const auto& entry : entries) {
      if (!entry.is_directory || !storage::parse_partition_directory_name(entry.name)) continue;
      if (entry.name == name) {
        return fail(errc::invalid_config,
                    fmt::format("{} holds no metadata, but {} has {}. Set metadata.log.dir to that directory.",
                                metadata_path, path, name));
      }
      if (partition_folder.empty()) partition_folder = rt::join_path(path, entry.name);
    }
  }
  if (!partition_folder.empty() && is_formatted && all.at(metadata_path)->version == 0) {
    return fmt::format(
        "{} was written by Kafka in ZooKeeper mode, so its topics are known only to ZooKeeper. Migrate the cluster to "
        "KRaft with Kafka 3.9 first, or copy its topics to a new cluster with moldau mirror.",
        metadata_path);
  }
  // The metadata log is made before any other. A new one would forget every topic.
  if (!partition_folder.empty()) {
    return fmt::format(
        "{} is missing, but there are logs of partitions ({}), whose topics only it knows. Restore it from a copy, "
        "such as that of another stopped node, or set metadata.log.dir to where it is. To discard this node's "
        "records instead, give it empty directories.",
        expected, partition_folder);
  }
  if (is_formatted) return std::string();
  return fmt::format(
      "{} holds no metadata, though other log directories of this node are formatted. Set metadata.log.dir to the "
      "directory with {}. If that is lost, give this node empty directories.",
      metadata_path, name);
}

/// Whether the log directories record which metadata they depend on. The node then refuses any log that lacks it, so
/// it can safely start with an empty one.
rt::task<bool> has_applied_metadata(rt::world& world, const prepared_directories& directories) {
  applied_metadata applied(world, directories.usable, directories.log_directories);
  co_await applied.load();
  co_return applied.batch().has_value();
}

/// -1 after a crash, and when the directories don't tell the same.
result<std::int64_t> epoch_of_clean_stop(rt::file_system& files, const std::vector<std::string>& directories) {
  std::optional<std::int64_t> out;
  for (const std::string& path : directories) {
    const auto marker = files.read_file(rt::join_path(path, storage::names::clean_shutdown));
    if (!marker && marker.error().code != errc::not_found) return std::unexpected<error>(marker.error());
    const std::int64_t epoch = marker ? storage::parse_clean_shutdown(as_text(marker->view())) : -1;
    if (out.value_or(epoch) != epoch) return -1;
    out = epoch;
  }
  return out.value_or(-1);
}

result<void> write_new_file(rt::file_system& files, const std::string& path,
                            const std::vector<shared_bytes>& contents) {
  MOLDAU_TRY(files.make_directories(rt::parent_path(path)));
  {
    MOLDAU_TRY_ASSIGN(auto file, files.open(path, rt::open_mode::create_empty));
    const std::vector<bytes_view> pieces(contents.begin(), contents.end());
    MOLDAU_TRY(file->write_at(0, pieces));
    MOLDAU_TRY(file->sync());
  }
  MOLDAU_TRY(files.sync_directory(rt::parent_path(path)));
  return files.sync_directory(rt::parent_path(rt::parent_path(path)));
}

}  // namespace

rt::task<result<prepared_directories>> prepare_log_directories(rt::world& world, const config::broker_config& config,
                                                               const connection_factory& connections,
                                                               std::vector<raft::endpoint> controllers,
                                                               std::function<bool()> is_cancelled) {
  rt::file_system& files = world.files();
  prepared_directories out;
  failed_directory_map failed;
  MOLDAU_CO_TRY_ASSIGN(out.locks, co_await world.offload([&] { return lock_all(files, config, failed); }));
  auto read = co_await world.offload([&] { return read_all(files, config, failed); });
  if (!read) co_return std::unexpected<error>(std::move(read).error());
  directory_map all = *std::move(read);
  MOLDAU_CO_TRY(check(all, config, out.cluster_id));
  out.fresh = out.cluster_id.empty();
  for (const std::string& path : config.log_dirs()) (failed.contains(path) ? out.unusable : out.usable).push_back(path);
  // The failed disk may hold the proof that this node isn't fresh.
  if (!failed.empty() && (out.fresh || out.usable.empty())) co_return std::unexpected<error>(failed.begin()->second);
  for (const auto& [path, why] : failed) {
    world.log().error(
        "the log directory {} can't be used, and its replicas are offline: {}. The others are served. Repair or "
        "replace "
        "its disk, and restart this broker",
        path, why.message);
  }
  std::string metadata_loss;
  if (out.fresh) {
    MOLDAU_CO_TRY(co_await world.offload([&] { return check_fresh(files, all); }));
    MOLDAU_CO_TRY_ASSIGN(const first_start how,
                         co_await decide_first_start(world, config, connections, controllers, is_cancelled));
    out.founded = how == first_start::founds;
    out.joins_as_voter = how == first_start::joins_as_voter;
  } else {
    MOLDAU_CO_TRY_ASSIGN(metadata_loss, co_await world.offload([&]() -> result<std::string> {
      MOLDAU_TRY(check_no_kafka_tiering_on_disk(files, out.usable, config.metadata_log_dir()));
      return find_metadata_loss(files, all, config.metadata_log_dir());
    }));
  }
  if (failed.empty()) {
    MOLDAU_CO_TRY_ASSIGN(out.previous_broker_epoch,
                         co_await world.offload([&] { return epoch_of_clean_stop(files, out.usable); }));
  }

  for (auto& [path, properties] : all) {
    if (properties && properties->directory_id && properties->node_id) continue;
    if (!properties) properties.emplace();
    properties->node_id = config.node_id();
    if (!properties->directory_id) properties->directory_id = random_uuid(world);
    out.unformatted.emplace_back(path, *properties);
  }
  const std::string& metadata_path = config.metadata_log_dir();
  out.metadata_directory = *all.at(metadata_path)->directory_id;
  for (const std::string& path : out.usable) out.log_directories.push_back(*all.at(path)->directory_id);
  if (!metadata_loss.empty()) {
    if (!co_await has_applied_metadata(world, out)) co_return fail(errc::invalid_config, std::move(metadata_loss));
    MOLDAU_CO_TRY_ASSIGN(const first_start how,
                         co_await decide_first_start(world, config, connections, controllers, is_cancelled));
    if (how == first_start::founds) co_return fail(errc::invalid_config, std::move(metadata_loss));
    out.joins_as_voter = how == first_start::joins_as_voter;
    world.log().warn("{} has no metadata log, as after its disk was replaced: it is fetched from the controllers",
                     metadata_path);
  }
  // The metadata directory's comes before all others: until it is there, the next start formats anew, and from then on
  // it adds the others.
  std::ranges::partition(out.unformatted, [&](const auto& one) { return one.first == metadata_path; });

  if (out.fresh && config.is_controller() && (out.founded || !config.quorum_voters().empty())) {
    const auto formatted = metadata::format_metadata_directory({.node = config.node_id(),
                                                                .directory = out.metadata_directory,
                                                                .controller_endpoints = std::move(controllers),
                                                                .standalone = config.quorum_voters().empty(),
                                                                .now_ms = world.wall_ms()});
    const auto written = co_await world.offload([&]() -> result<void> {
      for (const auto& file : formatted) {
        MOLDAU_TRY(write_new_file(files, rt::join_path(metadata_path, file.path), file.contents));
      }
      return {};
    });
    if (!written) co_return std::unexpected<error>(written.error());
  }
  if (!out.fresh || out.founded) {
    const std::string id = out.fresh ? random_uuid(world).to_string() : out.cluster_id;
    MOLDAU_CO_TRY(co_await format_directories(world, out, id));
  }
  co_return out;
}

rt::task<result<void>> format_directories(rt::world& world, prepared_directories& directories, std::string cluster_id) {
  const auto written = co_await world.offload([&]() -> result<void> {
    for (auto& [path, properties] : directories.unformatted) {
      properties.cluster_id = cluster_id;
      MOLDAU_TRY(world.files().write_file_atomically(rt::join_path(path, storage::names::meta_properties),
                                                     as_bytes(properties.encode())));
    }
    return {};
  });
  if (!written) co_return written;
  if (directories.fresh) {
    world.log().info("formatted {} for cluster {}", directories.unformatted.front().first, cluster_id);
  }
  directories.unformatted.clear();
  directories.cluster_id = std::move(cluster_id);
  co_return written;
}

storage::log_options to_log_options(const config::topic_config& from) {
  return {.segment_bytes = static_cast<std::uint32_t>(from.segment_bytes),
          .segment_ms = from.segment_ms,
          .segment_jitter_ms = from.segment_jitter_ms,
          .segment_index_bytes = static_cast<std::uint32_t>(from.segment_index_bytes),
          .index_interval_bytes = static_cast<std::uint32_t>(from.index_interval_bytes),
          .cleanup_delete = from.cleanup_delete,
          .cleanup_compact = from.cleanup_compact,
          .retention_bytes = from.retention_bytes,
          .retention_ms = from.retention_ms,
          .keeps_old_records = from.keeps_old_records,
          .file_delete_delay_ms = from.file_delete_delay_ms,
          .delete_retention_ms = from.delete_retention_ms,
          .min_compaction_lag_ms = from.min_compaction_lag_ms,
          .max_compaction_lag_ms = from.max_compaction_lag_ms,
          .min_cleanable_dirty_ratio = from.min_cleanable_dirty_ratio,
          .max_message_bytes = static_cast<std::uint32_t>(from.max_message_bytes),
          .min_in_sync_replicas = from.min_insync_replicas,
          .log_append_time = from.message_timestamp_type == timestamp_type::log_append_time,
          .preallocate = from.preallocate,
          .is_tiered = from.remote_storage_enable,
          .local_retention_bytes = from.local_retention_bytes,
          .local_retention_ms = from.local_retention_ms};
}

storage::storage_options to_storage_options(const config::broker_config& from) {
  storage::storage_options out;
  out.producer_id_expiration_ms = from.int32("producer.id.expiration.ms");
  out.producer_id_expiration_check_interval_ms =
      std::clamp<std::int64_t>(out.producer_id_expiration_ms / 10, 1'000, 600'000);
  out.checkpoint_interval_ms = from.int32("log.flush.offset.checkpoint.interval.ms");
  out.checkpoint_bytes = static_cast<std::uint64_t>(from.int64("moldau.log.checkpoint.bytes"));
  out.retention_check_interval_ms = from.wait_ms("log.retention.check.interval.ms");
  out.reserve_step_bytes = static_cast<std::uint64_t>(from.int64("moldau.log.preallocate.step.bytes"));
  out.write_while_syncing = !from.boolean("log.flush.ack");
  if (from.boolean("log.flush.ack") && from.boolean("moldau.log.journal.enable")) {
    out.journal_bytes = static_cast<std::uint64_t>(from.int64("moldau.log.journal.bytes"));
  }
  out.cleaner_enable = from.boolean("log.cleaner.enable");
  out.cleaner_dedupe_buffer_bytes = static_cast<std::uint64_t>(from.int64("log.cleaner.dedupe.buffer.size"));
  out.cleaner_load_factor = from.float64("log.cleaner.io.buffer.load.factor");
  out.cleaner_backoff_ms = from.wait_ms("log.cleaner.backoff.ms");
  // As in Kafka, less than nothing is no bound.
  const double cleaner_bytes_per_s = from.float64("log.cleaner.io.max.bytes.per.second");
  if (cleaner_bytes_per_s >= 0) out.cleaner_bytes_per_s_max = cleaner_bytes_per_s;
  return out;
}

}  // namespace moldau::broker
