#pragma once

#include <map>
#include <optional>
#include <string>

#include "core/wire/share_backlog.hpp"
#include "moldau/client/options.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::client {

/// For each partition in which the group has a start offset. Empty where its leader hasn't told.
using share_backlogs = std::map<topic_partition, std::optional<wire::share_backlog>>;

/// Asks a moldau cluster for a share group's unfinished jobs, with the locked and delayed ones. Blocks.
[[nodiscard]] result<share_backlogs> describe_share_backlogs(client_options options, std::string group);

}  // namespace moldau::client
