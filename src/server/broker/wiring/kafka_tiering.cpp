#include "server/broker/wiring/kafka_tiering.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "core/base/topic_name.hpp"
#include "core/config/text.hpp"
#include "server/metadata/loader.hpp"
#include "server/storage/batch_walk.hpp"
#include "server/storage/epoch_cache.hpp"
#include "server/storage/file_names.hpp"

namespace moldau::broker {
namespace {

/// Kafka keeps the epochs of remote segments in the local checkpoint. Unreadable files are left to the log's recovery.
bool has_kafka_remote_segments(rt::file_system& files, const std::string& folder) {
  const auto has = [&](std::string_view name) { return files.exists(rt::join_path(folder, name)); };
  // Every start asks this of every folder, so the usual cases need no listing. Kafka removes the last two files when it
  // opens the log.
  if (has(storage::segment_file_name(offset(0), storage::names::log)) || has(storage::names::summary) ||
      has(storage::names::inventory)) {
    return false;
  }
  const auto entries = files.list(folder);
  if (!entries) return false;
  std::optional<offset> local_start;
  for (const rt::directory_entry& one : *entries) {
    if (const auto base = storage::parse_segment_file_name(one.name, storage::names::log)) {
      local_start = std::min(local_start.value_or(*base), *base);
    }
  }
  const auto checkpoint = files.read_file(rt::join_path(folder, storage::names::leader_epochs));
  if (!local_start || !checkpoint) return false;
  const auto epochs = storage::epoch_cache::parse(as_text(checkpoint->view()));
  return epochs && !epochs->entries().empty() && epochs->entries().front().start_offset < *local_start;
}

bool has_any_kafka_remote_segments(rt::file_system& files, const std::string& directory) {
  const auto entries = files.list(directory);
  return entries && std::ranges::any_of(*entries, [&](const rt::directory_entry& one) {
           const auto partition = one.is_directory ? storage::parse_partition_directory_name(one.name) : std::nullopt;
           return partition && partition->topic != base::metadata_topic &&
                  has_kafka_remote_segments(files, rt::join_path(directory, one.name));
         });
}

/// Loads the newest snapshot and the log behind it, without opening the log: that would write to it.
result<void> load_stored_metadata(rt::file_system& files, const std::string& folder, metadata::loader& into) {
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(folder));
  std::optional<raft::snapshot_id> newest;
  std::map<offset, rt::directory_entry> segments;
  for (const rt::directory_entry& one : entries) {
    newest = std::max(newest, raft::parse_snapshot_file_name(one.name));
    if (const auto base = storage::parse_segment_file_name(one.name, storage::names::log)) segments[*base] = one;
  }
  if (newest) {
    MOLDAU_TRY_ASSIGN(const auto content, files.read_file(rt::join_path(folder, raft::snapshot_file_name(*newest))));
    MOLDAU_TRY(into.load_snapshot(*newest, content));
  }
  for (const auto& [base, segment] : segments) {
    MOLDAU_TRY_ASSIGN(const auto file, files.open(rt::join_path(folder, segment.name), rt::open_mode::read));
    storage::batch_walk walk(*file, 0, segment.size_bytes);
    // A crash may have left a torn batch at the end.
    for (auto batch = walk.next(); batch && *batch && (*batch)->is_crc_ok(); batch = walk.next()) {
      MOLDAU_TRY(into.load_batch((*batch)->bytes()));
    }
  }
  return {};
}

}  // namespace

result<void> check_no_kafka_tiering(rt::file_system& files, std::span<const std::string> directories,
                                    const metadata::image& image) {
  std::set<std::string> topics;
  image.topics.for_each([&](const topic_id& id, const auto& topic) {
    const metadata::config_map& settings = image.config_of(metadata::config_resource_type::topic, topic->name);
    const auto enabled = settings.find("remote.storage.enable");
    if (enabled == settings.end() || !config::equal_ignoring_case(config::trimmed(enabled->second), "true")) return;
    for (const auto& partition : topic->partitions) {
      if (image.find_remote_log({id, partition->id}) != nullptr) continue;
      const std::string name = storage::partition_directory_name(topic->name, partition->id);
      for (const std::string& directory : directories) {
        if (has_kafka_remote_segments(files, rt::join_path(directory, name))) topics.insert(topic->name);
      }
    }
  });
  if (topics.empty()) return {};
  return fail(errc::invalid_config,
              fmt::format("these topics have records in Apache Kafka's tiered storage, which moldau can't read: {}. No "
                          "topic's log was changed. Start Kafka on this directory again, and mirror or back up the "
                          "topics. Then delete them, or give up their remote records with remote.storage.enable=false "
                          "and remote.log.delete.on.disable=true",
                          fmt::join(topics, ", ")));
}

result<void> check_no_kafka_tiering_on_disk(rt::file_system& files, std::span<const std::string> directories,
                                            const std::string& metadata_directory) {
  const auto is_suspect = [&](const std::string& one) { return has_any_kafka_remote_segments(files, one); };
  if (std::ranges::none_of(directories, is_suspect)) return {};
  const std::string name = storage::partition_directory_name(base::metadata_topic, partition_id(0));
  metadata::loader stored;
  if (!load_stored_metadata(files, rt::join_path(metadata_directory, name), stored) || !stored.publish()) return {};
  // Once moldau's tiering is in use, this copy may only lag behind a partition's first upload.
  if (!stored.current()->remote_topics->empty()) return {};
  return check_no_kafka_tiering(files, directories, *stored.current());
}

}  // namespace moldau::broker
