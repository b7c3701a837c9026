#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <string_view>

#include "core/rt/task.hpp"
#include "testing/sim/simulator.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"

namespace moldau::scenarios {

/// The log directories of a broker with several disks. The first has the metadata.
inline constexpr std::array<std::string_view, 3> several_directories{"/data", "/disk-a", "/disk-b"};
inline constexpr std::string_view several_directories_property = "log.dirs=/data,/disk-a,/disk-b\n";

/// Starts, redirects, cancels and throttles moves between the log directories of random brokers, until `stops`.
rt::task<void> move_logs_between_disks(testing::sim::simulator& world, broker_group& brokers, cluster_operator& by,
                                       const bool& stops, bool& has_stopped);

/// A range in all segments below `directory`. It often spares the first batch's header, so that only its records fail.
[[nodiscard]] testing::sim::unreadable_range draw_unreadable_range(testing::sim::random_source& random,
                                                                   std::string directory, bool hangs);

/// A writeback or reads fail in one of a ready node's directories, or reads hang for a moment. After an error, the node
/// must stop or take the directory offline, or after a read report its replica. It is then restarted with a healthy
/// disk.
void strike_pages(testing::sim::simulator& world, broker_process& broker, const std::string& directory,
                  record_ledger& records, verdict& out);

/// A partition that the node leads though the directory of its log has failed; empty if there is none.
[[nodiscard]] std::string find_leader_on_failed_disk(broker_group& brokers, std::size_t node);
/// A file of a move between directories that hasn't ended; empty if there is none.
[[nodiscard]] std::string find_future_file(broker_group& brokers);

}  // namespace moldau::scenarios
