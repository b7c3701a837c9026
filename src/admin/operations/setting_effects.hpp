#pragma once

#include <string>
#include <vector>

#include "moldau/client/admin.hpp"

namespace moldau::operations {

/// A sentence for each way in which `changes` of a topic's settings can delete records; none if they can't.
/// A value that `settings` lacks, and a setting that this release doesn't know, count as the worst case.
[[nodiscard]] std::vector<std::string> describe_losses(const std::vector<client::config_entry>& settings,
                                                       const std::vector<client::config_change>& changes);

/// True also if `settings` doesn't tell.
[[nodiscard]] bool may_be_compacted(const std::vector<client::config_entry>& settings);

}  // namespace moldau::operations
