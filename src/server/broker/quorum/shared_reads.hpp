#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <tuple>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log.hpp"

namespace moldau::broker {

/// Disk reads for the followers of the metadata log.
///
/// A follower whose fetch times out retries it, while the first read goes on. If each retry started another read, a
/// slow disk would fall ever further behind and no response would arrive in time. So equal reads share one job, and
/// the result of a slow one is kept for the retry. Lives on the log's core.
class shared_reads {
 public:
  explicit shared_reads(rt::world& world) : world_(world) {}

  /// As `storage::log::read`. `epoch` is the one in which this node leads, and so never truncates its log.
  [[nodiscard]] rt::task<result<storage::read_result>> read(storage::log& from, leader_epoch epoch,
                                                            storage::read_options options);

 private:
  struct job;

  rt::world& world_;
  std::map<std::tuple<leader_epoch, offset, std::uint32_t>, std::shared_ptr<job>> jobs_;
};

}  // namespace moldau::broker
