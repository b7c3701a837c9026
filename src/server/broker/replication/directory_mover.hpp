#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/errc.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::broker {

class control_plane;
class directory_reporter;

/// Moves replicas between this broker's log directories (KIP-113). The moves take turns in steps of a few megabytes,
/// within `replica.alter.log.dirs.io.max.bytes.per.second`. Lives on core 0.
class directory_mover {
 public:
  /// Resumes the moves that the last process has left unfinished.
  directory_mover(control_plane& owner, directory_reporter& reporter);

  /// One partition of an AlterReplicaLogDirs request. Returns once the move would survive a crash. A move to the
  /// replica's own directory cancels the move in progress.
  [[nodiscard]] rt::task<errc> request(std::string_view topic, partition_id partition, std::string_view path);
  /// Returns when no step runs any more.
  rt::task<void> stop();

 private:
  void enqueue(const topic_id_partition& key);
  rt::task<void> run_steps();
  rt::task<result<void>> run_step(topic_id_partition key);
  /// A move must not fill a disk, which would take its other replicas offline. Errors: `disk_full`.
  rt::task<result<void>> check_space(std::size_t directory);
  /// Returns early at a stop.
  rt::task<void> pause(rt::duration time);

  control_plane& node_;
  directory_reporter& reporter_;
  rt::world& world_;
  /// The moves that are queued or in a step, with the number of their failures in a row.
  std::map<topic_id_partition, int> moves_;
  std::deque<topic_id_partition> queue_;
  rt::event wake_;
  rt::gate running_;
  bool stopping_ = false;
};

}  // namespace moldau::broker
