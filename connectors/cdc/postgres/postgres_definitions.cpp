#include "cdc/postgres/postgres_definitions.hpp"

#include "cdc/core/migrations.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr std::size_t type_hash_size = 5;

std::uint32_t number_in_cell(const std::optional<std::string>& cell) {
  return parse<std::uint32_t>(cell.value_or("")).value_or(0);
}

result<void> read_defined_columns(postgres_session& session, const std::string& oids, table_definitions& into) {
  MOLDAU_TRY_ASSIGN(
      const text_rows rows,
      session.query("SELECT c.oid, relfilenode, attname, attisdropped, atthasmissing, atthasdef, attgenerated <> '' "
                    "FROM pg_catalog.pg_class c JOIN pg_catalog.pg_attribute ON attrelid = c.oid AND attnum > 0 WHERE "
                    "c.oid = ANY(" +
                    oids + ") ORDER BY c.oid, attnum"));
  for (const text_row& row : rows) {
    defined_table& one = into.captured.at(number_in_cell(row[0]));
    one.shape.file = row[1].value_or("");
    const defined_column& column =
        one.columns.emplace_back(row[2].value_or(""), row[3] == "t", row[4] == "t", row[5] == "t");
    one.shape.columns += column.is_dropped ? std::string(dropped_column_hash) : column_hash(column.name);
    if (row[6] == "t" && !column.is_dropped) one.shape.generated_columns += column_hash(column.name);
  }
  // Dropped since the listing, or without columns.
  std::erase_if(into.captured, [](const auto& one) { return one.second.columns.empty(); });
  return {};
}

/// Renaming an enum's label, or changing a composite type's attributes, changes the text of all values of the type.
/// A label's xmin and a dropped attribute also show a change that was undone. The stream can't tell the labels inside a
/// composite type, a range or an array of arrays, whose depth is above 1, so a new one counts as a change there.
result<void> read_type_hashes(postgres_session& session, const std::string& oids, std::uint32_t old_label_oid_max,
                              table_definitions& into) {
  MOLDAU_TRY_ASSIGN(
      const text_rows rows,
      session.query(
          "WITH RECURSIVE used(rel, num, since, typ, depth) AS (SELECT attrelid, attnum, age(xmin), atttypid, 0 FROM "
          "pg_catalog.pg_attribute WHERE attrelid = ANY(" +
          oids +
          ") AND attnum > 0 AND atttypid >= 16384 UNION SELECT rel, num, since, part, depth + step FROM used JOIN "
          "pg_catalog.pg_type t ON t.oid = typ, LATERAL (SELECT t.typbasetype, 0 UNION ALL SELECT t.typelem, 1 UNION "
          "ALL SELECT rngsubtype, 2 FROM pg_catalog.pg_range WHERE rngtypid = t.oid UNION ALL SELECT atttypid, 2 FROM "
          "pg_catalog.pg_attribute WHERE attrelid = t.typrelid AND attnum > 0) p(part, step) WHERE part >= 16384) "
          "SELECT rel, num, sum(hashtext(fact)), sum(hashtext(fact)) FILTER (WHERE depth > 1 OR label <= " +
          std::to_string(old_label_oid_max) +
          "), max(label), bool_or(depth > 1 AND written BETWEEN 0 AND since - 1) FROM used, LATERAL (SELECT "
          "e.oid::int8, concat_ws(' ', e.oid, e.xmin, enumlabel), age(e.xmin) FROM pg_catalog.pg_enum e WHERE "
          "enumtypid = typ UNION ALL SELECT 0, concat_ws(' ', typ, attnum, attisdropped), NULL FROM pg_catalog.pg_type "
          "t JOIN pg_catalog.pg_attribute ON attrelid = typrelid WHERE t.oid = typ AND attnum > 0) f(label, fact, "
          "written) GROUP BY 1, 2 ORDER BY 1, 2"));
  for (const text_row& row : rows) {
    const auto found = into.captured.find(number_in_cell(row[0]));
    const std::size_t number = number_in_cell(row[1]);
    if (found == into.captured.end() || number > found->second.columns.size()) continue;
    found->second.shape.types += std::to_string(number) + "=" + name_hash(row[2].value_or(""), type_hash_size) + ",";
    found->second.columns.at(number - 1).old_type_hash = name_hash(row[3].value_or(""), type_hash_size);
    found->second.columns.at(number - 1).has_later_nested_label = row[5] == "t";
    into.label_oid_max = std::max(into.label_oid_max, number_in_cell(row[4]));
  }
  return {};
}

result<void> read_publication_entries(postgres_session& session, const capture_options& options,
                                      table_definitions& into) {
  const bool has_filters = session.major_version() >= 15;
  MOLDAU_TRY_ASSIGN(
      const text_rows rows,
      session.query("WITH p AS (SELECT oid, xmin AS version, puballtables FROM pg_catalog.pg_publication WHERE pubname "
                    "= " +
                    postgres_literal(trim(options.all.text("publication.name"))) +
                    ") SELECT 'version', version::text, false FROM p UNION ALL SELECT 'all', oid::text, false FROM p "
                    "WHERE puballtables UNION ALL SELECT prrelid::text, r.oid::text, " +
                    (has_filters ? "prattrs IS NOT NULL" : "false") +
                    " FROM p JOIN pg_catalog.pg_publication_rel r ON prpubid = p.oid" +
                    (has_filters ? " UNION ALL SELECT '.' || nspname, s.oid::text, false FROM p JOIN "
                                   "pg_catalog.pg_publication_namespace s ON pnpubid = p.oid JOIN "
                                   "pg_catalog.pg_namespace n ON n.oid = pnnspid"
                                 : "")));
  std::map<std::string, const text_row*> entries;
  for (const text_row& row : rows) entries[row[0].value_or("")] = &row;
  if (entries.contains("version")) into.publication_version = (*entries["version"])[1].value_or("");
  for (auto& [oid, one] : into.captured) {
    std::vector<std::string> keys = {"all", std::to_string(oid), "." + one.table.id.space};
    for (std::size_t i = 0; one.table.is_partition && i < one.table.ancestors.size(); ++i) {
      keys.insert(keys.end(), {std::to_string(one.table.ancestors[i]), "." + one.table.ancestor_ids[i].space});
    }
    for (const std::string& key : keys) {
      const auto found = entries.find(key);
      if (found == entries.end()) continue;
      one.shape.publication_entries += (*found->second)[1].value_or("") + ",";
      one.has_column_list = one.has_column_list || (*found->second)[2] == "t";
    }
  }
  return {};
}

}  // namespace

result<table_definitions> read_definitions(postgres_session& session, const capture_options& options,
                                           std::uint32_t old_label_oid_max) {
  table_definitions out;
  MOLDAU_TRY_ASSIGN(out.all, list_postgres_tables(session, options));
  std::vector<std::string> oids;
  for (const catalog_table& one : out.all) {
    if (!one.is_captured() || options.is_signal_table(one.id)) continue;
    out.captured[one.oid] = {.table = one, .shape = {.oid = one.oid}};
    oids.push_back(std::to_string(one.oid));
  }
  const std::string oid_array = "'{" + join(oids, ",") + "}'::oid[]";
  MOLDAU_TRY(read_defined_columns(session, oid_array, out));
  MOLDAU_TRY(read_type_hashes(session, oid_array, old_label_oid_max, out));
  MOLDAU_TRY(read_publication_entries(session, options, out));
  MOLDAU_TRY_ASSIGN(const std::string end,
                    session.query_text("SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE "
                                       "pg_current_wal_insert_lsn() END"));
  out.log_end = parse_lsn(end).value_or(0);
  return out;
}

}  // namespace moldau::connectors::cdc
