#pragma once

#include "moldau/core/result.hpp"

namespace moldau::storage {

/// Receives a log's progress, on the log's core, inside the call that made it. It may append and read, but not destroy
/// the log.
class log_listener {
 public:
  virtual void on_written() = 0;
  virtual void on_synced() = 0;
  /// The log's directory has failed: none of its requests may succeed any more.
  virtual void on_failed(const error& why) = 0;
  /// The log has found damage in its own files.
  virtual void on_damaged() {}
  virtual void on_start_moved() {}
  /// Whether compaction may remove expired tombstones and transaction markers now: no replica still needs them.
  [[nodiscard]] virtual bool may_purge() const { return true; }
  /// Compaction has kept some because of `may_purge`.
  virtual void on_purge_held() {}

 protected:
  ~log_listener() = default;
};

}  // namespace moldau::storage
