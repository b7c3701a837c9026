#pragma once

#include <string>
#include <vector>

#include "client/admin/log_dir_reports.hpp"

namespace moldau::operations {

/// Appends a sentence if tiered replicas in these directories of a broker are stuck.
void add_tiering_problem(broker_id broker, const std::vector<client::log_dir_report>& directories,
                         std::vector<std::string>& problems);

}  // namespace moldau::operations
