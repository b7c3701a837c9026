#include "admin/backup/position_topics.hpp"

#include <mutex>
#include <string_view>
#include <vector>

#include "admin/backup/logs.hpp"

namespace moldau::backup {
namespace {

constexpr std::string_view redrive_progress_topic = "moldau-redrive-progress";

result<bool> begins_with_position(const surroundings& with, worker& by, const topic_partition& of,
                                  const saved_topic& topic) {
  constexpr std::int32_t fetch_bytes = 16 << 10;
  const saved_partition& range = topic.partitions.at(static_cast<std::size_t>(of.partition.value()));
  cluster_log log(with, by, of, topic.id, fetch_bytes);
  bool has_record = false;
  bool has_position = false;
  const auto classify = [&](const record_view& one) {
    has_record = true;
    has_position = has_position || (one.key && copy::is_position_key(*one.key));
  };
  for (cluster_log::cursor at(range.start); !has_record && at.next < range.end;) {
    const auto got = copy::run_inline(log.scan_once(at, range.end, classify));
    if (!got && got.error().code == errc::offset_out_of_range) {
      // Connect accepts no topic whose records expire.
      if (topic.has_policy("delete")) return false;
      return fail(errc::unknown_topic_or_partition, name_of(of) + " was truncated or replaced");
    }
    MOLDAU_TRY(got);
  }
  return has_position;
}

}  // namespace

result<std::set<std::string>> find_position_topics(const surroundings& with,
                                                   const std::map<std::string, saved_topic>& topics) {
  std::vector<topic_partition> compacted = partitions_of(topics);
  std::erase_if(compacted, [&](const topic_partition& at) { return !topics.at(at.topic).has_policy("compact"); });
  std::set<std::string> out;
  std::mutex mutex;
  MOLDAU_TRY(with.run_each(compacted.size(), [&](worker& by, std::size_t i) -> result<void> {
    const topic_partition& at = compacted[i];
    MOLDAU_TRY_ASSIGN(const bool has_position, begins_with_position(with, by, at, topics.at(at.topic)));
    const std::lock_guard held(mutex);
    if (has_position || at.topic == redrive_progress_topic) out.insert(at.topic);
    return {};
  }));
  return out;
}

}  // namespace moldau::backup
