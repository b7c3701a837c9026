#pragma once

#include <cstdint>
#include <optional>

#include "server/coord/group_api.hpp"
#include "server/coord/record.hpp"
#include "server/coord/runtime.hpp"

namespace moldau::coord {

/// A replicated state machine over one partition of an internal topic, as its host drives it.
///
/// It has no I/O and no clock. The host replays the partition (`replay`, `end_transaction`, then `loaded`), hands
/// requests in, flushes `writes()`, reports commits, and calls `poll` at `next_deadline_ms`. Replies are called from
/// inside any of these and must not enter the coordinator again. Not thread safe.
class coordinator {
 public:
  virtual ~coordinator() = default;

  virtual void replay(bytes_view key, std::optional<bytes_view> value, record_place place) = 0;
  /// A transaction marker in the coordinator's own partition, replayed or just appended.
  virtual void end_transaction(producer_id transaction, bool commit) = 0;
  /// Replay is over, and everything replayed is committed.
  virtual void loaded(instant now) = 0;
  /// Parked requests get `not_coordinator`, and no more are handed in. Appended writes may still commit.
  virtual void resign() = 0;
  /// The same, and nothing will be committed any more.
  virtual void unload() = 0;

  [[nodiscard]] virtual runtime& writes() = 0;
  /// Everything below `end` is committed.
  virtual void committed(offset end, instant now) = 0;
  virtual void poll(instant now) = 0;
  [[nodiscard]] virtual std::optional<std::int64_t> next_deadline_ms() const = 0;
};

}  // namespace moldau::coord
