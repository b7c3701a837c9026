#include "admin/backup/forgotten_records.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "core/wire/complete_start.hpp"

namespace moldau::backup {

result<std::map<topic_partition, offset>> find_complete_starts(const surroundings& with,
                                                               const std::map<std::string, saved_topic>& topics) {
  std::map<topic_partition, client::offset_spec> asked;
  for (const topic_partition& at : partitions_of(topics)) {
    const saved_topic& topic = topics.at(at.topic);
    const saved_partition& saved = topic.partitions.at(static_cast<std::size_t>(at.partition.value()));
    if (topic.is_tiered() || saved.start > offset(0)) asked[at] = {wire::complete_start_timestamp};
  }
  std::map<topic_partition, offset> out;
  if (asked.empty()) return out;
  MOLDAU_TRY_ASSIGN(const auto starts, with.time.wait(with.admin.list_offsets(std::move(asked))));
  std::vector<std::string> incomplete;
  std::vector<std::string> unsearched;
  for (const auto& [at, start] : starts) {
    if (start) {
      if (start->offset >= offset(0)) out[at] = start->offset;
    } else if (start.error().code == errc::offset_moved_to_tiered_storage) {
      incomplete.push_back(name_of(at));
    } else if (start.error().code == errc::offset_not_available) {
      unsearched.push_back(name_of(at));
    } else if (start.error().code != errc::unsupported_version) {
      return std::unexpected(start.error());
    }
  }
  if (!incomplete.empty()) {
    return fail(errc::offset_moved_to_tiered_storage,
                fmt::format("the object store has records of {} that the cluster doesn't serve, as after a rollback of "
                            "the metadata. Do as 'moldau cluster health' says, or leave the topic out with --exclude",
                            join_some(incomplete)));
  }
  if (!unsearched.empty()) {
    return fail(errc::offset_not_available,
                fmt::format("the leader of {} hasn't searched its object store for older records yet. Check that the "
                            "store works, raise --timeout, or leave the topic out with --exclude",
                            join_some(unsearched)));
  }
  return out;
}

}  // namespace moldau::backup
