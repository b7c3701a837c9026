#pragma once

#include "cdc/postgres/postgres_offset.hpp"
#include "cdc/postgres/postgres_tables.hpp"

/// The publication and the replication slot.
namespace moldau::connectors::cdc {

struct published_table : catalog_table {
  /// The publication's column list and row filter; empty if it has none.
  std::vector<std::string> columns = {};
  std::string row_filter = {};
  /// The publication lacks it, and the connector is to add it.
  bool awaits_publication = false;

  [[nodiscard]] bool has_column(const std::string& name) const {
    return columns.empty() || std::ranges::find(columns, name) != columns.end();
  }
};

/// Checks the server, and creates the publication if `may_create` and the settings allow it.
/// Returns the captured tables, sorted by name: partitions, or their roots if the publication names those.
[[nodiscard]] result<std::vector<published_table>> prepare_publication(postgres_session& session,
                                                                       const capture_setup& setup, bool may_create);

/// Whether the connector adds captured tables to its publication.
[[nodiscard]] result<bool> maintains_publication(postgres_session& session, const capture_options& options);

/// Adds a table to the publication. With `awaits_writers`, each of its changes is afterwards either visible to a new
/// snapshot or in the stream. Call it outside a transaction.
[[nodiscard]] result<void> publish_table(postgres_session& session, const capture_setup& setup,
                                         const published_table& table, bool awaits_writers);

/// A text that changes when `prepare_publication` may find other tables that the publication lacks.
[[nodiscard]] result<std::string> tables_fingerprint(postgres_session& session, const capture_setup& setup);

struct slot_state {
  lsn confirmed = 0;
  /// The end of the server's log.
  lsn server_end = 0;
  /// Another connection is reading it.
  bool is_active = false;
};

/// Nothing if there is no slot and `from` is null.
/// Errors: `position_lost` if the slot can't continue from that offset.
[[nodiscard]] result<std::optional<slot_state>> check_slot(postgres_session& session, const capture_setup& setup,
                                                           const postgres_offset* from);

/// The server looks the publication up as of each change, so it can never send a change from a time without one.
/// Returns `position_lost` for that error of the stream, and others as they are.
[[nodiscard]] std::unexpected<error> explain_decoding_error(const error& why, const capture_setup& setup);
/// Drops the slot, with a warning, if it has such a change. Call it before a snapshot of all tables.
[[nodiscard]] result<bool> drop_unreadable_slot(postgres_session& replication, const capture_setup& setup);

/// Call it first in a REPEATABLE READ transaction, which then sees exactly the commits before the returned position.
[[nodiscard]] result<lsn> create_slot(postgres_session& session, const capture_setup& setup);

[[nodiscard]] std::string slot_name(const capture_setup& setup);
[[nodiscard]] std::string publication_name(const capture_setup& setup);

}  // namespace moldau::connectors::cdc
