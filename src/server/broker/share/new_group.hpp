#pragma once

#include <string_view>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

class shard;

/// Call before a request that may create the share group. If the group doesn't exist yet, this stores the broker's
/// `moldau.share.initial.*` values as the group's own settings, except those that the group has already. It returns
/// once every unfenced broker has them, because any leader may choose a partition's start.
///
/// Kafka's leaders follow stored settings too, and groups that existed earlier keep Kafka's defaults.
/// Errors: `coordinator_load_in_progress` (ask again), `not_coordinator`, `group_authorization_failed`,
/// `invalid_request`.
[[nodiscard]] rt::task<result<void>> store_new_group_settings(shard& at, std::string_view group);

}  // namespace moldau::broker
