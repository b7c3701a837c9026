#pragma once

#include <vector>

#include "core/wire/directory_status.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::client {

/// A log directory with moldau's additions to Kafka's fields. They aren't in the public struct, whose layout is fixed.
struct log_dir_report : described_log_dir {
  wire::directory_status status;
};

/// As `admin::describe_log_dirs`, for the tool.
[[nodiscard]] async<outcomes<broker_id, std::vector<log_dir_report>>> report_log_dirs(admin& with,
                                                                                      std::vector<broker_id> of);

}  // namespace moldau::client
