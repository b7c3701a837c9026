#include "cdc/postgres/postgres_tables.hpp"

namespace moldau::connectors::cdc {

namespace {

struct table_ancestor {
  std::uint32_t oid = 0;
  table_id id;
};
using ancestor_map = std::map<std::uint32_t, std::vector<table_ancestor>>;

std::uint32_t table_oid_in(const std::optional<std::string>& cell) {
  return parse<std::uint32_t>(cell.value_or("")).value_or(0);
}

/// By the descendant. `condition` selects rows of pg_inherits.
result<ancestor_map> query_ancestors(postgres_session& session, const std::string& condition) {
  MOLDAU_TRY_ASSIGN(
      const text_rows rows,
      session.query(
          "WITH RECURSIVE up(child, parent) AS (SELECT inhrelid, inhparent FROM pg_catalog.pg_inherits "
          "WHERE " +
          condition +
          " UNION SELECT child, inhparent FROM up JOIN pg_catalog.pg_inherits ON inhrelid = parent) "
          "SELECT child, parent, nspname, relname FROM up JOIN pg_catalog.pg_class c ON c.oid = parent "
          "JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p') ORDER BY 3, 4"));
  ancestor_map out;
  for (const auto& row : rows) {
    out[table_oid_in(row[0])].push_back({table_oid_in(row[1]), {row[2].value_or(""), row[3].value_or("")}});
  }
  return out;
}

result<std::vector<table_id>> listed_among(const std::vector<table_ancestor>& ancestors,
                                           const capture_options& options) {
  std::vector<table_id> out;
  for (const table_ancestor& one : ancestors) {
    MOLDAU_TRY_ASSIGN(const bool is_listed, options.captures(one.id));
    if (is_listed) out.push_back(one.id);
  }
  return out;
}

}  // namespace

result<std::vector<catalog_table>> list_postgres_tables(postgres_session& session, const capture_options& options) {
  // PostgreSQL 18 counts generated columns as a part of the identity, and then wants them published.
  const std::string has_generated_identity =
      session.major_version() < 18
          ? "false"
          : "EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attgenerated <> '' AND NOT "
            "attisdropped AND (relreplident = 'f' OR EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid "
            "AND "
            "attnum = ANY (indkey) AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident "
            "END)))";
  // The row of a table's type dates its creation, because most kinds of ALTER TABLE leave it alone.
  MOLDAU_TRY_ASSIGN(
      const text_rows rows,
      session.query("SELECT nspname, relname, c.oid, relkind = 'p', relispartition, relreplident = 'f' OR EXISTS "
                    "(SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND CASE relreplident WHEN 'd' THEN "
                    "indisprimary AND indimmediate WHEN 'i' THEN indisreplident END), relpersistence = 'p', "
                    "age(t.xmin) BETWEEN 0 AND "
                    "(SELECT age(catalog_xmin) FROM pg_catalog.pg_replication_slots WHERE slot_name = " +
                    postgres_literal(trim(options.all.text("slot.name"))) + "), " + has_generated_identity +
                    " FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace JOIN "
                    "pg_catalog.pg_type t ON t.oid = reltype WHERE relkind IN ('r', 'p') AND relpersistence <> 't' "
                    "AND c.oid >= 16384 AND nspname NOT IN ('pg_catalog', 'information_schema') ORDER BY 1, 2"));
  MOLDAU_TRY_ASSIGN(ancestor_map ancestors, query_ancestors(session, "true"));
  std::vector<catalog_table> out;
  for (const auto& row : rows) {
    catalog_table one{.id = {row[0].value_or(""), row[1].value_or("")},
                      .oid = table_oid_in(row[2]),
                      .is_partitioned = row[3] == "t",
                      .is_partition = row[4] == "t",
                      .has_identity = row[5] == "t" && row[8] != "t",
                      .is_logged = row[6] == "t",
                      .is_newer_than_slot = row[7] == "t"};
    for (const table_ancestor& each : ancestors[one.oid]) {
      one.ancestors.push_back(each.oid);
      one.ancestor_ids.push_back(each.id);
    }
    MOLDAU_TRY_ASSIGN(one.is_listed, options.captures(one.id));
    MOLDAU_TRY_ASSIGN(const bool may_inherit, may_inherit_capture(options, one.id));
    if (!one.is_listed && may_inherit) {
      MOLDAU_TRY_ASSIGN(one.captured_through, listed_among(ancestors[one.oid], options));
    }
    out.push_back(std::move(one));
  }
  return out;
}

result<bool> may_inherit_capture(const capture_options& options, const table_id& table) {
  MOLDAU_TRY_ASSIGN(const bool is_schema_excluded, options.spaces.excluded.matches(table.space));
  MOLDAU_TRY_ASSIGN(const bool is_excluded, options.tables.excluded.matches(table.text()));
  return !is_schema_excluded && !is_excluded;
}

result<std::vector<table_id>> listed_ancestors(postgres_session& session, const capture_options& options,
                                               std::uint32_t oid) {
  MOLDAU_TRY_ASSIGN(ancestor_map ancestors, query_ancestors(session, "inhrelid = " + std::to_string(oid)));
  return listed_among(ancestors[oid], options);
}

}  // namespace moldau::connectors::cdc
