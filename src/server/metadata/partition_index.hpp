#pragma once

#include <functional>
#include <map>
#include <vector>

#include "moldau/core/ids.hpp"
#include "server/metadata/changes.hpp"
#include "server/metadata/image.hpp"

namespace moldau::metadata {

/// Which partitions a broker matters to, so that its coming and going costs what it has and not what the cluster has.
///
/// A partition stands with each broker that leads it, is in sync or is eligible to lead; without a leader it stands
/// with `no_broker`, too, and during a reassignment with `reassigning`.
class partition_index {
 public:
  static constexpr broker_id reassigning{-2};
  using visitor = std::function<bool(const topic&, const partition&)>;

  void rebuild(const image& from);
  /// `changes` have just been made to `now`.
  void update(const image& now, const image_changes& changes);

  /// Calls `visit` for the partitions of `broker` until it returns true, and returns whether it did. `in` is the image
  /// of the last update.
  bool any(broker_id broker, const image& in, const visitor& visit) const;

 private:
  using places = std::map<topic_id, std::vector<partition_id>>;

  void update_partition(const topic_id& topic, const partition& p);
  void set(broker_id broker, const topic_id& topic, partition_id p, bool stands);

  std::map<broker_id, places> brokers_;
};

}  // namespace moldau::metadata
