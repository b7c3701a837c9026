#pragma once

#include "cdc/postgres/postgres_offset.hpp"
#include "cdc/postgres/postgres_session.hpp"

/// A position means something only in the log that it was taken from, so offsets name that log.
namespace moldau::connectors::cdc {

/// Checks that `offset` points into this server's log, and gives it the server's current identity. An offset without
/// an identity, as from Debezium, passes. `replication` is a replication connection outside a transaction.
///
/// Returns false if the offset is from another log and `offset.mismatch.strategy` lets the slot decide. Its position
/// is then cleared. Errors: `position_lost` if the strategy doesn't allow that; `connection_lost` on a standby that
/// can't decode its log.
[[nodiscard]] result<bool> check_log_identity(postgres_session& replication, const capture_setup& setup,
                                              postgres_offset& offset);

/// A server that has gone back to a disk snapshot keeps its timeline, and writes other transactions at the positions
/// that were read. Its slot is then behind the offset, at `slot_position`, and still has them. It also lacks
/// the offset's last commit, unless the snapshot was taken after that.
///
/// Returns and fails as `check_log_identity`.
[[nodiscard]] result<bool> check_skipped_commits(postgres_session& replication, const capture_setup& setup,
                                                 lsn slot_position, postgres_offset& offset);

}  // namespace moldau::connectors::cdc
