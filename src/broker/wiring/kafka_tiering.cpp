#include "broker/wiring/kafka_tiering.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>

#include "config/text.hpp"
#include "storage/epoch_cache.hpp"
#include "storage/file_names.hpp"

namespace moldau::broker {
namespace {

/// Kafka keeps the epochs of remote segments in the local checkpoint. Unreadable files are left to the log's recovery.
bool has_kafka_remote_segments(rt::file_system& files, const std::string& folder) {
  const auto entries = files.list(folder);
  if (!entries) return false;
  std::optional<offset> local_start;
  for (const rt::directory_entry& one : *entries) {
    // Kafka removes these files when it opens the log.
    if (one.name == storage::names::inventory || one.name == storage::names::summary) return false;
    if (const auto base = storage::parse_segment_file_name(one.name, storage::names::log)) {
      local_start = std::min(local_start.value_or(*base), *base);
    }
  }
  const auto checkpoint = files.read_file(rt::join_path(folder, storage::names::leader_epochs));
  if (!local_start || !checkpoint) return false;
  const auto epochs = storage::epoch_cache::parse(as_text(checkpoint->view()));
  return epochs && !epochs->entries().empty() && epochs->entries().front().start_offset < *local_start;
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

}  // namespace moldau::broker
