#include "backup/position_topics.hpp"

#include <mutex>
#include <nlohmann/json.hpp>
#include <string_view>
#include <vector>

namespace moldau::backup {
namespace {

constexpr std::string_view redrive_progress_topic = "moldau-redrive-progress";

result<bool> begins_with_position(batch_client& cluster, const topic_partition& of, const saved_topic& topic) {
  constexpr std::int32_t fetch_bytes = 16 << 10;
  const saved_partition& range = topic.partitions.at(static_cast<std::size_t>(of.partition.value()));
  wire::codec_context codecs;
  bool has_record = false;
  bool has_position = false;
  for (read_position at{.next = range.start}; !has_record && at.next < range.end;) {
    const auto got = cluster.fetch(of, at.next, fetch_bytes, topic.id);
    if (!got && got.error().code == errc::offset_out_of_range) {
      // Connect accepts no topic whose records expire.
      if (topic.has_policy("delete")) return false;
      return fail(errc::unknown_topic_or_partition, name_of(of) + " was truncated or replaced");
    }
    MOLDAU_TRY(got);
    const offset before = at.next;
    std::vector<std::byte> batches;
    MOLDAU_TRY(take_committed(*got, at, range.end, batches));
    if (at.next == before) return fail(errc::corrupt_message, name_of(of) + ": a fetch has returned no whole batch");
    MOLDAU_TRY(for_each_record(batches, codecs, [&](const record_view& one) {
      has_record = true;
      has_position = has_position || (one.key && is_position_key(*one.key));
    }));
  }
  return has_position;
}

}  // namespace

bool is_position_key(bytes_view key) {
  auto parsed = nlohmann::json::parse(as_text(key), nullptr, false);
  // Workers before Kafka 2.0 could wrap it.
  const nlohmann::json& pair = parsed.contains("payload") ? parsed["payload"] : parsed;
  return pair.is_array() && pair.size() == 2 && pair[0].is_string() && (pair[1].is_object() || pair[1].is_null());
}

result<std::set<std::string>> find_position_topics(const surroundings& with,
                                                   const std::map<std::string, saved_topic>& topics) {
  std::vector<topic_partition> compacted = partitions_of(topics);
  std::erase_if(compacted, [&](const topic_partition& at) { return !topics.at(at.topic).has_policy("compact"); });
  std::set<std::string> out;
  std::mutex mutex;
  MOLDAU_TRY(with.run_each(compacted.size(), [&](worker& by, std::size_t i) -> result<void> {
    const topic_partition& at = compacted[i];
    MOLDAU_TRY_ASSIGN(const bool has_position, begins_with_position(by.cluster, at, topics.at(at.topic)));
    const std::lock_guard held(mutex);
    if (has_position || at.topic == redrive_progress_topic) out.insert(at.topic);
    return {};
  }));
  return out;
}

}  // namespace moldau::backup
