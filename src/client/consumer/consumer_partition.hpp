#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/cluster/partition_key.hpp"
#include "core/base/assert.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::client {

/// ListOffsets' two special times.
inline constexpr std::int64_t latest_time = -1;
inline constexpr std::int64_t earliest_time = -2;

/// A place in a partition and the epoch of the record before it.
struct log_position {
  moldau::offset offset = no_offset;
  moldau::leader_epoch epoch = no_leader_epoch;

  friend bool operator==(const log_position&, const log_position&) = default;
};

/// An application's seek by time. The consumer and a commit may both look the time up, and the first result counts.
struct time_seek {
  std::int64_t time_ms = latest_time;
  std::optional<log_position> found = {};
};
using time_seeks = std::map<topic_partition, std::shared_ptr<time_seek>>;

/// A partition that a consumer reads: where it is, and what has to be found out before it can be fetched. No I/O.
///
///     unresolved --(commit found)--> validating or ready;  --(none)--> resetting --> ready
///     ready --(a new leader)--> validating --> ready, or resetting where the log was cut
///
/// Its three positions keep their order: `seen` <= `position` <= `fetch_position`.
class consumed_partition {
 public:
  enum class phase : std::uint8_t {
    unresolved,  ///< The group's commit has to be asked for.
    resetting,   ///< An offset has to be asked for by time.
    validating,  ///< The leader has to be asked whether its log still holds what lies before (KIP-320).
    ready,
  };

  explicit consumed_partition(topic_partition of) : name_(std::make_shared<const topic_partition>(std::move(of))) {}

  [[nodiscard]] const topic_partition& of() const { return *name_; }
  [[nodiscard]] const std::shared_ptr<const topic_partition>& name() const { return name_; }
  [[nodiscard]] phase current() const { return phase_; }
  [[nodiscard]] bool has_position() const { return phase_ == phase::validating || phase_ == phase::ready; }
  [[nodiscard]] std::int64_t reset_time() const { return reset_time_; }

  /// Behind the records that a poll has returned, or that a range loop has reached. Commits, lags and the position
  /// that the application is told all go by it.
  [[nodiscard]] const log_position& seen() const { return seen_; }
  /// Behind the records that were handed out: of the next record that `poll` gives.
  [[nodiscard]] const log_position& position() const { return position_; }
  /// Of the next record to be asked for.
  [[nodiscard]] const log_position& fetch_position() const { return fetch_; }
  /// Counts starts from elsewhere: what was asked for in an older round is dropped when it comes.
  [[nodiscard]] std::uint64_t round() const { return round_; }

  void start(std::uint64_t round) {
    consumed_partition next(name_, paused);
    next.received = received;
    next.leaving = leaving;
    next.is_released = is_released;
    next.commits_before = commits_before;
    next.first_poll = first_poll;
    next.untold_assignment = untold_assignment;
    next.is_position_asked = is_position_asked;
    next.is_sought = is_sought;
    next.topic_ = topic_;
    next.round_ = round;
    *this = std::move(next);
  }
  /// Goes on at `at`, once the leader has confirmed it if its epoch is known.
  void seek(log_position at, std::uint64_t round) {
    start(round);
    seen_ = position_ = fetch_ = at;
    phase_ = at.epoch >= leader_epoch(0) ? phase::validating : phase::ready;
  }
  /// Goes back to where it has been: what was confirmed needn't be again, and what wasn't still has to be.
  void rewind(log_position at, std::uint64_t round) {
    const leader_epoch known = leader_;
    const bool was_ready = phase_ == phase::ready;
    const bool had_fetched = has_fetched;
    const auto ends = std::pair(high_watermark, last_stable_offset);
    go_back(at, round);
    has_fetched = had_fetched;
    high_watermark = ends.first;
    last_stable_offset = ends.second;
    leader_ = known;
    if (was_ready) phase_ = phase::ready;
  }
  /// Goes on at whatever offset that time has.
  void reset(std::int64_t time_ms, std::uint64_t round) {
    start(round);
    phase_ = phase::resetting;
    reset_time_ = time_ms;
  }
  void resolved(log_position at) {
    seen_ = position_ = fetch_ = at;
    phase_ = at.epoch >= leader_epoch(0) ? phase::validating : phase::ready;
  }
  /// An offset that was just told needs no validating.
  void reset_done(log_position at) {
    seen_ = position_ = fetch_ = at;
    phase_ = phase::ready;
    pending_seek.reset();
  }
  void fetched(log_position behind) {
    fetch_ = behind;
    check_order();
  }
  /// A batch that begins at `position` is about to be handed out.
  void begin_batch() { batch_starts_.push_back(position_); }
  /// Also passes offsets without a record for the application, which count as seen with the records before them.
  void hand_out(log_position behind) {
    position_ = behind;
    if (!has_unseen_batches()) seen_ = behind;
    check_order();
  }
  [[nodiscard]] bool has_unseen_batches() const { return !batch_starts_.empty(); }
  /// The position before a record that was handed out. Without `epoch` it is the first of its batch, and only the
  /// position at which the batch began has the epoch of the record before it.
  [[nodiscard]] log_position before(moldau::offset record, std::optional<leader_epoch> epoch) const {
    if (epoch) return {record, *epoch};
    const auto next = std::ranges::upper_bound(batch_starts_, record, {}, &log_position::offset);
    return {record, next == batch_starts_.begin() ? no_leader_epoch : std::prev(next)->epoch};
  }
  /// Assumes that all is seen; `mark_unseen` then takes the exceptions back.
  void mark_seen() { seen_ = position_; }
  void mark_unseen(log_position from) {
    if (from.offset < seen_.offset) seen_ = from;
    check_order();
  }
  /// The application holds no unread records any more.
  void forget_batches() {
    batch_starts_.clear();
    mark_seen();
  }
  /// Batches hold the name, so that those from before this call can be told apart.
  void renew_name() { name_ = std::make_shared<const topic_partition>(*name_); }

  /// By the metadata, once that has told.
  [[nodiscard]] const topic_id& topic() const { return topic_; }
  void is_of(const topic_id& topic) { topic_ = topic; }
  /// The partition's leader by the metadata. One of a newer epoch than the last may have cut its log.
  void saw_leader(leader_epoch epoch) {
    if (phase_ != phase::ready || epoch <= leader_) return;
    const bool is_news = leader_ != no_leader_epoch;
    leader_ = epoch;
    if (!is_news || fetch_.epoch < leader_epoch(0)) return;
    phase_ = phase::validating;
    // A late response of the old leader would move the position away from the one that is being validated.
    asked_by = 0;
  }

  enum class verdict : std::uint8_t { fine, again, truncated };
  /// The leader's log holds records of the asked epoch up to `end`, and asked it was for `fetch_position`. `again`:
  /// what was fetched ahead is void, the position itself has to be validated. `truncated`: records that were polled
  /// are gone from the log.
  [[nodiscard]] verdict validated(log_position end, leader_epoch by, std::uint64_t round) {
    leader_ = std::max(leader_, by);
    if (end.offset >= fetch_.offset && end.epoch >= leader_epoch(0)) {
      phase_ = phase::ready;
      return verdict::fine;
    }
    if (fetch_ == position_) return verdict::truncated;
    const leader_epoch known = leader_;
    go_back(position_, round);
    leader_ = known;
    return verdict::again;
  }
  void skip_validation(leader_epoch by) {
    leader_ = std::max(leader_, by);
    if (phase_ == phase::validating) phase_ = phase::ready;
  }

  /// Over all rounds.
  struct counts {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;
  } received;

  bool paused = false;
  /// The group takes it away: `poll` gives no more of it.
  bool leaving = false;
  /// The listener has given it up, and it only waits for its last commits.
  bool is_released = false;
  /// The number of commits that were accepted before it was assigned.
  std::uint64_t commits_before = 0;
  /// The number of the first poll that the application makes with it.
  std::uint64_t first_poll = 0;
  /// The number of the assignment that brought it, until the listener's `on_assigned` has returned; then 0.
  std::uint64_t untold_assignment = 0;
  /// The application has called `position` for it.
  bool is_position_asked = false;
  /// The application has set its position since it was assigned.
  bool is_sought = false;
  /// Set until the offset of that seek is known.
  std::shared_ptr<time_seek> pending_seek;
  /// It is being reset to its end because the group has no commit for it.
  bool lacks_commit = false;
  /// It starts at offset 0 only if one of so many lookups by time finds that offset, and otherwise at its end.
  int age_checks_left = 0;
  /// The leader has refused the position, which the next poll resets.
  bool is_out_of_range = false;
  /// The offset that was out of range, during the reset that follows.
  moldau::offset invalid_offset = no_offset;
  /// A fetch has succeeded since the position was last set, so the position belongs to `topic()`.
  bool has_fetched = false;
  /// A broker has refused `topic()` since the last successful fetch.
  bool is_topic_refused = false;
  /// A call for its phase is under way.
  bool busy = false;
  /// The fetch that asks for it; 0 if none does.
  std::uint64_t asked_by = 0;
  rt::time_point not_before{};
  /// Until when a leader isn't believed that is older than the records which were read.
  std::optional<rt::time_point> doubted_until;

  /// A replica that the leader said is nearer, and until when that is believed (KIP-392).
  broker_id preferred = no_broker;
  rt::time_point preferred_until{};
  /// The leader is asked again if the replica has had no records until then: it may have stopped replicating.
  rt::time_point preferred_idle_until{};

  moldau::offset high_watermark = no_offset;
  moldau::offset last_stable_offset = no_offset;
  moldau::offset log_start = no_offset;
  /// The end was reported at this offset.
  std::optional<moldau::offset> reported_end;
  /// The next poll has yet to say so.
  bool is_end_untold = false;
  /// The group's last commit as far as this consumer knows, and when auto commit repeats it.
  committed_offset committed;
  rt::time_point renew_at{};

 private:
  consumed_partition(std::shared_ptr<const topic_partition> name, bool is_paused)
      : paused(is_paused), name_(std::move(name)) {}

  /// A seek that doesn't make unseen records count as seen.
  void go_back(log_position at, std::uint64_t round) {
    const log_position seen = seen_;
    std::vector<log_position> starts = std::move(batch_starts_);
    std::erase_if(starts, [&](const log_position& start) { return start.offset >= at.offset; });
    seek(at, round);
    batch_starts_ = std::move(starts);
    mark_unseen(seen);
  }
  void check_order() const { MOLDAU_ASSERT(seen_.offset <= position_.offset && position_.offset <= fetch_.offset); }

  std::shared_ptr<const topic_partition> name_;
  phase phase_ = phase::unresolved;
  std::int64_t reset_time_ = latest_time;
  log_position seen_;
  log_position position_;
  log_position fetch_;
  /// The position before each batch that was handed out and may not have been seen, ascending.
  std::vector<log_position> batch_starts_;
  leader_epoch leader_ = no_leader_epoch;
  topic_id topic_;
  std::uint64_t round_ = 0;
};

using consumed_partitions = std::map<topic_partition, consumed_partition, partition_less>;

}  // namespace moldau::client
