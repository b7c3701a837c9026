#pragma once

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/streams/application.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {

/// Warns of each table that is filled from a topic without compaction, whose oldest records have been deleted. A table
/// that has read those records, and has a changelog of its own, lacks nothing.
[[nodiscard]] rt::task<void> warn_of_lost_table_rows(client::admin& admin, const application_plan& plan,
                                                     const application_options& options);

}  // namespace moldau::streams
