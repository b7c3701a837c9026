#pragma once

#include <string>
#include <vector>

#include "moldau/client/admin.hpp"

namespace moldau::operations {

/// Appends a sentence if tiered replicas in these directories of a broker are stuck.
void add_tiering_problem(broker_id broker, const std::vector<client::described_log_dir>& directories,
                         std::vector<std::string>& problems);

}  // namespace moldau::operations
