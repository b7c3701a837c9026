#include "server/broker/quorum/metadata_reader.hpp"

namespace moldau::broker {

raft::fetch_direction direct(metadata_service& in, const raft::fetch_position& from) {
  storage::log& log = in.log();
  raft::fetched_log known{
      .start = log.log_start(),
      .last_fetched = {},
      .end = {.end = log.log_end(), .epoch = log.latest_epoch().value_or(leader_epoch(0))},
      .oldest_snapshot = {},
      .newest_snapshot = {},
  };
  const storage::epoch_end end = log.end_offset_for_epoch(from.last_fetched_epoch);
  if (end.epoch != no_leader_epoch) known.last_fetched = {.end = end.end_offset, .epoch = end.epoch};
  // A snapshot before the log's start says nothing about the records that precede the log.
  const auto oldest = in.snapshots().lower_bound({.end_offset = known.start});
  if (oldest != in.snapshots().end()) {
    known.oldest_snapshot = *oldest;
    known.newest_snapshot = *in.snapshots().rbegin();
  }
  return raft::direct(from, known);
}

}  // namespace moldau::broker
