#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/raft/snapshot.hpp"
#include "server/raft/voters.hpp"

namespace moldau::raft {

/// What the control records of a snapshot and of the log after it say: kraft.version and the voters. A value.
struct control_state {
  std::int16_t kraft_version = 0;
  /// None while no VotersRecord was seen: then the configured voters (`controller.quorum.voters`) count.
  std::optional<voter_set> voters;
  /// Where the VotersRecord stands; -1 when it came from the bootstrap snapshot 0-0, so that the first leader must
  /// write it into the log.
  offset voters_offset = no_offset;

  /// Takes over a snapshot's control records.
  void observe(const snapshot_contents& snapshot);
  /// Takes over a control batch of the log; a data batch changes nothing. Errors: `malformed`, `unsupported_version`.
  [[nodiscard]] result<void> observe_batch(bytes_view batch);
};

/// The same, and what it was before each batch that changed it: a new voter set counts from its append on, and is taken
/// back when it is truncated (KIP-853).
///
/// Fed with everything on disk before `quorum` starts, and by `quorum` itself with what it appends. A value.
class control_history {
 public:
  control_history() = default;
  control_history(control_state from) : current_(std::move(from)) {}

  [[nodiscard]] const control_state& current() const { return current_; }
  /// The state before the last change; null if the log holds none.
  [[nodiscard]] const control_state* previous() const { return before_.empty() ? nullptr : &before_.back().second; }
  /// The state that the records below `end` give.
  [[nodiscard]] const control_state& at(offset end) const;
  /// Everything below is committed, as the observed snapshot and batches prove: a leader writes data only after the
  /// first batch of its epoch is committed.
  [[nodiscard]] offset committed_end() const { return committed_end_; }
  void observe(const snapshot_contents& snapshot);
  /// Errors: as `control_state::observe_batch`.
  [[nodiscard]] result<void> observe_batch(bytes_view batch);
  /// What the leader's own batch at `base` says.
  void set(control_state to, offset base);
  /// Everything from `end` on is gone.
  void truncate_to(offset end);

 private:
  control_state current_;
  /// With the base offset of the batch that changed them. Few: leaders write one.
  std::vector<std::pair<offset, control_state>> before_;
  offset committed_end_{0};
  /// The epoch of the last observed batch, and the end of that epoch's first batch.
  leader_epoch last_epoch_{0};
  offset first_batch_end_{0};
};

}  // namespace moldau::raft
