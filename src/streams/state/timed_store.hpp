#pragma once

#include <cstdint>

#include "streams/state/storage.hpp"

namespace moldau::streams {

/// The rows below a window or session store, for scans that resume at a stored key.
class timed_store {
 public:
  struct contents {
    /// A key is the record key and a suffix: start and sequence number, or a session's end and start.
    row_map& rows;
    /// Rows whose suffix begins with an earlier time are hidden.
    std::int64_t oldest_ms = 0;
    std::int64_t retention_ms = 0;
    bool keeps_duplicates = false;
  };

  virtual ~timed_store() = default;
  [[nodiscard]] virtual contents timed_contents() const = 0;
  /// Rows from this time on outlast the retention. The first call must precede the first row; later ones can only
  /// raise the time.
  virtual void keep_from(std::int64_t time_ms) = 0;
};

}  // namespace moldau::streams
