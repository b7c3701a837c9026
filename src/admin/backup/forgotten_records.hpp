#pragma once

#include <map>
#include <string>

#include "admin/backup/workers.hpp"

namespace moldau::backup {

/// After a rollback of the metadata, the brokers' object store may have records that the partitions don't serve.
/// Waits until the leaders have searched it, and returns the starts of the partitions that could lack such records.
/// Apache Kafka can't tell, so its partitions may be left out.
/// Errors: `offset_moved_to_tiered_storage` if records are missing; `offset_not_available` if the search takes too
/// long.
[[nodiscard]] result<std::map<topic_partition, offset>> find_complete_starts(
    const surroundings& with, const std::map<std::string, saved_topic>& topics);

}  // namespace moldau::backup
