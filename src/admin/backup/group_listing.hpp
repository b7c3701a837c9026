#pragma once

#include <string>
#include <vector>

#include "admin/backup/workers.hpp"

namespace moldau::backup {

/// All groups, or an error. ListGroups alone succeeds without the groups whose coordinator is offline or moving.
/// `topics` are the cluster's. If the user may not check the coordinators, a line in `notes` says so.
[[nodiscard]] result<std::vector<client::listed_group>> list_all_groups(const surroundings& with,
                                                                        const std::vector<client::listed_topic>& topics,
                                                                        const topic_survey& survey,
                                                                        std::vector<std::string>& notes);

}  // namespace moldau::backup
