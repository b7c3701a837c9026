#pragma once

#include <cstdint>

#include "connect/tasks/status.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::connect {

/// Reads a partition's first record from `from` on with a consumer of its own, and so without the task's transforms.
///
/// Returns a map with that record's "offset" and "timestamp", which are null if there is none; "is_from_view"; and
/// "may_be_removed": whether retention or compaction may have removed a record at `from`. Errors: the clients';
/// `errc::cancelled`.
[[nodiscard]] result<value> look_up_record(const environment& env, task_status& status, client::admin& admin,
                                           const topic_partition& partition, std::int64_t from);

}  // namespace moldau::connect
