#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/config/topic_config.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/raft/voters.hpp"
#include "server/storage/log_options.hpp"
#include "server/storage/meta_properties.hpp"

namespace moldau::broker {

class connection_factory;

struct prepared_directories {
  /// Empty for a fresh node that joins others: `format_directories` has to be called once they have told it.
  std::string cluster_id;
  /// None was formatted before.
  bool fresh = false;
  /// And this node has founded a cluster by itself.
  bool founded = false;
  /// Or it is a controller that its properties name as one of the quorum.
  bool joins_as_voter = false;
  /// Of the metadata log directory.
  directory_id metadata_directory;
  /// `log.dirs`, in that order: those that can be used, and those whose disks have failed.
  std::vector<std::string> usable;
  std::vector<std::string> unusable;
  /// Of `usable`.
  std::vector<directory_id> log_directories;
  /// The epoch that the broker had when it stopped, or -1 after a crash: as in Kafka, all directories must tell the
  /// same.
  std::int64_t previous_broker_epoch = -1;
  /// The files that don't say yet whose they are, the metadata directory's first.
  std::vector<std::pair<std::string, storage::meta_properties>> unformatted;
  /// Kafka's `.lock` in each directory: no other process may write there until these go.
  std::vector<std::unique_ptr<rt::file_lock>> locks;
};

/// Makes sure that every log directory is formatted: fresh ones are, by themselves, as `kafka-storage format` would; a
/// mixture of formatted ones of several clusters or nodes is refused. Nothing is read or written before they are
/// locked. Fresh ones of a node that isn't a cluster by itself wait for that cluster's id; the other three
/// arguments are for `decide_first_start`.
/// A failed disk is left out with an error in the log, unless it has the metadata, is the last one, or the node is
/// fresh. Errors: a sentence that names the directory and what to do.
[[nodiscard]] rt::task<result<prepared_directories>> prepare_log_directories(rt::world& world,
                                                                             const config::broker_config& config,
                                                                             const connection_factory& connections,
                                                                             std::vector<raft::endpoint> controllers,
                                                                             std::function<bool()> is_cancelled = {});
/// Writes into each directory that it belongs to that cluster, for good.
[[nodiscard]] rt::task<result<void>> format_directories(rt::world& world, prepared_directories& directories,
                                                        std::string cluster_id);

/// Properties as storage takes them.
[[nodiscard]] storage::log_options to_log_options(const config::topic_config& from);
[[nodiscard]] storage::storage_options to_storage_options(const config::broker_config& from);

}  // namespace moldau::broker
