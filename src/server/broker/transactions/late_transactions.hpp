#pragma once

#include <map>
#include <memory>

#include "core/base/metrics.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::broker {

class shard;

/// Reports the partitions of one core whose oldest transaction has been open for longer than any coordinator allows.
/// Such a transaction may come with a directory, or from a write that wasn't verified. Only an operator can end it.
///
/// It goes by its own clock, from the time that it first saw the transaction: records' timestamps can be any.
class late_transaction_watch {
 public:
  late_transaction_watch(shard& at, base::gauge& late) : shard_(at), late_(late) {}

  /// Does nothing if it runs already. The shard must have its configuration.
  void start();
  void stop();

 private:
  struct sighting {
    offset first_offset;
    rt::time_point since;
    bool was_reported = false;
  };

  void check();

  shard& shard_;
  base::gauge& late_;
  std::map<topic_id_partition, sighting> open_;
  std::unique_ptr<rt::timer> timer_;
  bool is_stopped_ = false;
};

}  // namespace moldau::broker
