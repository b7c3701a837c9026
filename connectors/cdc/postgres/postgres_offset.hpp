#pragma once

#include "cdc/core/record_writer.hpp"
#include "cdc/postgres/pgoutput.hpp"

namespace moldau::connectors::cdc {

/// A place in the stream of changes: Debezium's offset, with `moldau_step` added between two records of one change.
///
/// The server sends whole transactions in the order of their commits, so the positions of changes rise only within a
/// transaction, and the rows of one COPY share a position.
struct postgres_offset {
  /// All transactions that committed before this position were sent. 0: unknown, so the slot decides.
  lsn committed = 0;

  /// The next transaction, if a part of it was sent.
  std::optional<std::uint32_t> xid = {};
  /// Its changes before this position were sent, and `count` of those at this position, and `step` of the next one.
  lsn change = 0;
  std::int64_t count = 0;
  change_step step = change_step::none;
  /// Debezium's name of the last change's kind.
  value message_type = {};
  std::int64_t time_us = 0;
  /// The greatest of the earlier transactions' times. Those of a replication origin may be far out of order.
  std::int64_t newest_time_us = 0;
  /// The position of the commit record of the last transaction that was sent, in whole or in part. 0: unknown.
  lsn last_commit = 0;
  /// In a snapshot's offset: the tables that it adds to the publication and reads. Empty: it reads all tables.
  std::vector<std::uint32_t> new_tables = {};
  /// Names the log that the positions point into; see `check_log_identity`. Null: unknown.
  value log_identity = {};
  /// The captured tables at the last `check_migrations`. Null: unknown.
  value table_shapes = {};

  /// Errors: `offset` isn't null, and has no position.
  [[nodiscard]] static result<postgres_offset> from(const value& offset);
  [[nodiscard]] value to_value() const;
  /// For a snapshot after which the stream continues from here.
  [[nodiscard]] value to_snapshot_value(bool is_complete) const;

  /// How much was sent of the `ordinal`th change at a position of that transaction. The first is 1.
  [[nodiscard]] change_step sent_of(lsn position, std::int64_t ordinal) const;
};

}  // namespace moldau::connectors::cdc
