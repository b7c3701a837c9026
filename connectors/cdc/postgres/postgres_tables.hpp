#pragma once

#include "cdc/postgres/postgres_session.hpp"

/// The database's tables, and which of them the connector captures.
///
/// PostgreSQL shows the rows of partitions and of inheriting tables as their parent's, but streams them under their
/// own names. So a captured table's descendants are captured too, unless an exclude list names them.
namespace moldau::connectors::cdc {

struct catalog_table {
  table_id id;
  std::uint32_t oid = 0;
  bool is_partitioned = false;
  bool is_partition = false;
  /// PostgreSQL allows its updates and deletes while it is published.
  bool has_identity = false;
  bool is_logged = true;
  /// It was created after the slot's position, or shortly before.
  bool is_newer_than_slot = false;
  /// The tables that it is a partition of or inherits from, directly or not.
  std::vector<std::uint32_t> ancestors = {};
  /// The same tables by name.
  std::vector<table_id> ancestor_ids = {};
  /// The connector's filters match its own name.
  bool is_listed = false;
  /// If it isn't listed: the listed ancestors, for whose sake it is captured.
  std::vector<table_id> captured_through = {};

  [[nodiscard]] bool is_captured() const { return is_listed || !captured_through.empty(); }
  [[nodiscard]] bool descends_from(const catalog_table& other) const {
    return std::ranges::find(ancestors, other.oid) != ancestors.end();
  }
};

/// All permanent and unlogged tables, sorted by name.
[[nodiscard]] result<std::vector<catalog_table>> list_postgres_tables(postgres_session& session,
                                                                      const capture_options& options);

/// Whether a table that isn't listed may still be captured through an ancestor. Needs no query.
[[nodiscard]] result<bool> may_inherit_capture(const capture_options& options, const table_id& table);
/// `catalog_table::captured_through` of a table for which `may_inherit_capture` holds.
[[nodiscard]] result<std::vector<table_id>> listed_ancestors(postgres_session& session, const capture_options& options,
                                                             std::uint32_t oid);

}  // namespace moldau::connectors::cdc
