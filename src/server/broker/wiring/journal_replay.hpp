#pragma once

#include <map>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

/// Restores the acknowledged records that a crash has left only in the journals of these locked log directories. It
/// needs no metadata, so it runs before the node waits for a quorum. Returns the directories whose disks have failed.
///
/// Errors: a missing journal, with advice; a disk's failure if the node can't do without that directory. The log
/// manager later deals with damaged journals, because it knows which partitions have other replicas.
[[nodiscard]] rt::task<result<std::map<std::string, error>>> replay_journals(rt::world& world,
                                                                             std::vector<std::string> directories,
                                                                             std::string metadata_directory);

}  // namespace moldau::broker
