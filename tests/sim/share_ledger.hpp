#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/world.hpp"
#include "moldau/core/topic_partition.hpp"
#include "tests/sim/verdict.hpp"

namespace moldau::scenarios {

/// Checks a share group by what its clients were told:
/// - a delivery has the produced value, and a count within the limit;
/// - a record isn't delivered after its acceptance or rejection has succeeded, except by a deposed leader;
/// - no two members hold one lock;
/// - in the end, each record that its topic still has was accepted or has a dead letter.
class share_ledger {
 public:
  struct place {
    topic_partition partition;
    offset at;

    friend auto operator<=>(const place&, const place&) = default;
  };
  /// One request of a worker. The epochs are the responding broker's, before the request and after the response.
  struct exchange {
    /// Differs for each opening of a share session.
    std::size_t session = 0;
    rt::duration sent;
    rt::duration received;
    leader_epoch epoch_before = no_leader_epoch;
    leader_epoch epoch_after = no_leader_epoch;
  };

  share_ledger(verdict& out, rt::duration lock_duration, std::int16_t delivery_limit = 5)
      : out_(out), lock_duration_(lock_duration), delivery_limit_(delivery_limit) {}

  void note_produced(const place& where, const std::string& key, const std::string& value);
  void note_delivered(const place& where, const std::string& value, std::int16_t count, const exchange& how);
  /// The worker is about to accept, release or reject it.
  void note_giving_up(const place& where, std::size_t session, bool accepts);
  void note_finished(const place& where, bool was_rejected, const exchange& how);
  /// A request that was sent at that time found its session open.
  void note_session_open(std::size_t session, rt::duration sent);
  void note_dead_letter(const place& where, const std::optional<std::string>& value);
  /// Compaction may have removed all but each key's newest record.
  void check_partition(const topic_partition& partition, offset log_start,
                       const std::map<std::string, offset>* newest_of_key);

  [[nodiscard]] std::size_t finished_count() const { return finished_count_; }

 private:
  struct entry {
    std::optional<std::string> value;
    /// Set once its producer has been told.
    std::optional<std::string> key;
    std::vector<exchange> locks;
    std::optional<exchange> finished;
    bool may_be_accepted = false;
    bool was_rejected = false;
    bool has_dead_letter = false;
  };
  /// A second delivery within a lock's duration: a fault, if the first one's session was still open.
  struct suspicion {
    place where;
    rt::duration at;
  };

  entry& check_value(const place& where, const std::string& value);
  void fail(const place& where, std::string_view why);

  verdict& out_;
  rt::duration lock_duration_;
  std::int16_t delivery_limit_;
  std::map<place, entry> entries_;
  std::multimap<std::size_t, suspicion> suspicions_;
  std::size_t finished_count_ = 0;
};

}  // namespace moldau::scenarios
