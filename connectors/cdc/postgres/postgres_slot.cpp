#include "cdc/postgres/postgres_slot.hpp"

#include <set>

#include "cdc/core/capture_task.hpp"
#include "common/assert.hpp"

namespace moldau::connectors::cdc {

namespace {

/// Keeps the tables under whose names changes arrive.
result<std::vector<published_table>> streamed_tables(const std::vector<catalog_table>& all, bool is_via_root) {
  std::set<std::uint32_t> captured;
  for (const catalog_table& one : all) {
    if (one.is_captured()) captured.insert(one.oid);
  }
  std::vector<published_table> out;
  for (const catalog_table& one : all) {
    if (!one.is_captured()) continue;
    if (is_via_root && one.is_partition) {
      if (std::ranges::any_of(one.ancestors, [&](std::uint32_t oid) { return captured.contains(oid); })) continue;
    } else if (!is_via_root && one.is_partitioned) {
      const auto is_partition = [&](const catalog_table& each) { return each.descends_from(one); };
      const auto is_listed_partition = [&](const catalog_table& each) { return each.is_listed && is_partition(each); };
      if (one.is_partition || std::ranges::none_of(all, is_partition) || std::ranges::any_of(all, is_listed_partition))
        continue;
      // The user expects the records in this table's own topic.
      return fatal("The changes of " + one.id.text() +
                   " arrive under the names of its partitions, which aren't captured. Include them, or create the "
                   "publication with publish.via.partition.root=true");
    }
    out.push_back({one});
  }
  return out;
}

void warn_of_descendants(const std::vector<published_table>& captured, const capture_setup& setup) {
  std::map<table_id, std::vector<std::string>> descendants;
  for (const published_table& one : captured) {
    if (!one.is_listed) descendants[one.captured_through.at(0)].push_back(one.id.text());
  }
  for (const auto& [ancestor, names] : descendants) {
    setup.warn("Rows of " + ancestor.text() +
               " lie in these tables, which are captured too, each into its own topic: " + join(names));
  }
}

/// The comment of a publication that a connector without `publication.autocreate.mode` has created.
constexpr std::string_view own_publication_comment = "Created and extended by moldau Connect";

bool blocks_writes_if_published(const catalog_table& table) {
  return !table.has_identity && table.is_logged && !table.is_partitioned;
}

bool may_publish_without_identity(const capture_setup& setup) {
  return is_set_to(setup.options.all, "missing.identity.handling.mode", "publish");
}

std::string describe_missing_identities(const std::vector<std::string>& names) {
  return "PostgreSQL would refuse UPDATE and DELETE on these tables once they are published: " + join(names) +
         ". Give each a primary key that isn't deferrable, or REPLICA IDENTITY FULL. From PostgreSQL 18 on, that "
         "identity can't have a generated column, so use REPLICA IDENTITY DEFAULT there. You can also leave them out "
         "with table.exclude.list and without publication.autocreate.mode=all_tables. If they only get inserts, set "
         "missing.identity.handling.mode=publish";
}

template <typename Table>
result<void> check_identities(const std::vector<Table>& published, const capture_setup& setup) {
  std::vector<std::string> names;
  for (const catalog_table& one : published) {
    if (blocks_writes_if_published(one)) names.push_back(one.id.text());
  }
  if (names.empty() || may_publish_without_identity(setup)) return {};
  return fatal(describe_missing_identities(names));
}

std::string table_list(const std::vector<published_table>& tables) {
  std::vector<std::string> names;
  for (const catalog_table& one : tables) {
    if (one.is_logged) names.push_back((one.is_partitioned ? "" : "ONLY ") + postgres_name(one.id));
  }
  return join(names);
}

result<void> create_publication(postgres_session& session, const capture_setup& setup, bool may_create,
                                const std::vector<catalog_table>& all, const std::vector<published_table>& captured) {
  const settings& with = setup.options.all;
  const auto is_mode = [&](std::string_view mode) { return is_set_to(with, "publication.autocreate.mode", mode); };
  if (is_mode("disabled")) {
    return fatal("There is no publication " + publication_name(setup) +
                 ", and publication.autocreate.mode is disabled");
  }
  std::string statement = "CREATE PUBLICATION " + postgres_name(publication_name(setup));
  if (is_mode("all_tables")) {
    MOLDAU_TRY(check_identities(all, setup));
    statement += " FOR ALL TABLES";
  } else if (!is_mode("no_tables")) {
    const std::string names = table_list(captured);
    if (names.empty() && is_mode("filtered"))
      return fatal(
          "No table matches the connector's filters, so the publication would be empty. In table.include.list, a name "
          "includes its schema, as in public.orders");
    // A partitioned table is published with its partitions.
    std::vector<catalog_table> published;
    for (const catalog_table& one : all) {
      const auto covers = [&](const catalog_table& each) {
        return each.oid == one.oid || (each.is_partitioned && one.descends_from(each));
      };
      if (std::ranges::any_of(captured, covers)) published.push_back(one);
    }
    MOLDAU_TRY(check_identities(published, setup));
    if (!names.empty()) statement += " FOR TABLE " + names;
  }
  if (with.flag("publish.via.partition.root")) statement += " WITH (publish_via_partition_root = true)";
  if (!with.has("publication.autocreate.mode")) {
    statement += "; COMMENT ON PUBLICATION " + postgres_name(publication_name(setup)) + " IS " +
                 postgres_literal(own_publication_comment);
  }
  MOLDAU_TRY_ASSIGN(
      const text_rows grant,
      session.query("SELECT format('GRANT CREATE ON DATABASE %I TO %I', current_database(), current_user) "
                    "WHERE NOT has_database_privilege(current_database(), 'CREATE')"));
  if (!grant.empty()) {
    return fatal("The user may not create the publication " + publication_name(setup) +
                 ". Create it as another user, or run: " + grant[0][0].value_or(""));
  }
  if (!may_create) return {};
  const auto created = session.query(statement);
  // Another connector may be creating the same publication.
  if (!created && (created.error().code == sql::row_refused || created.error().message.ends_with("(42710)"))) {
    return fail(sql::database_busy, created.error().message);
  }
  MOLDAU_TRY(created);
  return {};
}

/// Copies the column lists and row filters to `captured`, and returns those of them that aren't published.
result<std::vector<published_table*>> match_publication(postgres_session& session, const capture_setup& setup,
                                                        std::vector<published_table>& captured) {
  const bool has_filters = session.major_version() >= 15;
  // Without a column list the view has the table's current columns, and a later column would count as unpublished.
  constexpr const char* filters =
      "rowfilter, unnest(CASE WHEN (t.pubname, schemaname, tablename) IN (SELECT p.pubname, nspname, relname FROM "
      "pg_catalog.pg_publication_rel JOIN pg_catalog.pg_publication p ON p.oid = prpubid JOIN pg_catalog.pg_class c ON "
      "c.oid = prrelid JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE prattrs IS NOT NULL) THEN attnames "
      "ELSE '{NULL}' END)";
  MOLDAU_TRY_ASSIGN(const text_rows rows, session.query(std::string("SELECT schemaname, tablename, ") +
                                                        (has_filters ? filters : "NULL, NULL") +
                                                        " FROM pg_catalog.pg_publication_tables t WHERE pubname = " +
                                                        postgres_literal(publication_name(setup))));
  std::map<table_id, published_table> published;
  for (const auto& row : rows) {
    published_table& one = published[{row[0].value_or(""), row[1].value_or("")}];
    one.row_filter = row[2].value_or("");
    if (row[3]) one.columns.push_back(*row[3]);
  }
  std::vector<published_table*> missing;
  for (published_table& one : captured) {
    const auto found = published.find(one.id);
    if (found == published.end()) {
      missing.push_back(&one);
      continue;
    }
    one.columns = found->second.columns;
    one.row_filter = found->second.row_filter;
  }
  return missing;
}

/// Begins a transaction that changes the publication. It mustn't wait for a synchronous standby, which may be us.
std::string begin_publishing(const capture_setup& setup) {
  return "BEGIN; SET LOCAL synchronous_commit = local; SET LOCAL lock_timeout = " +
         std::to_string(setup.options.all.integer("snapshot.lock.timeout.ms")) + "; ";
}

std::string add_table_statement(const capture_setup& setup, const catalog_table& table) {
  return "ALTER PUBLICATION " + postgres_name(publication_name(setup)) + " ADD TABLE " +
         (table.is_partitioned ? "" : "ONLY ") + postgres_name(table.id);
}

/// Publishes partitioned tables whose partitions are all captured and published. PostgreSQL then streams each later
/// partition from its first row on.
result<void> publish_partitioned_tables(postgres_session& session, const capture_setup& setup,
                                        const std::vector<catalog_table>& all,
                                        const std::vector<published_table>& captured) {
  MOLDAU_TRY_ASSIGN(const text_rows rows,
                    session.query("SELECT prrelid FROM pg_catalog.pg_publication_rel JOIN pg_catalog.pg_publication p "
                                  "ON p.oid = prpubid WHERE pubname = " +
                                  postgres_literal(publication_name(setup))));
  std::set<std::uint32_t> members;
  for (const auto& row : rows) members.insert(parse<std::uint32_t>(row[0].value_or("")).value_or(0));
  const auto is_member = [&](std::uint32_t oid) { return members.contains(oid); };
  for (const catalog_table& one : all) {
    if (!one.is_partitioned || !one.is_captured() || !one.is_logged) continue;
    if (is_member(one.oid) || std::ranges::any_of(one.ancestors, is_member)) continue;
    const auto is_partition = [&](const catalog_table& each) { return each.descends_from(one); };
    if (std::ranges::any_of(all,
                            [&](const auto& each) {
                              return is_partition(each) &&
                                     (!each.is_captured() ||
                                      (blocks_writes_if_published(each) && !may_publish_without_identity(setup)));
                            }) ||
        std::ranges::any_of(captured, [&](const auto& each) { return is_partition(each) && each.awaits_publication; }))
      continue;
    const auto count = session.query_text(begin_publishing(setup) + add_table_statement(setup, one) +
                                          "; SELECT count(*) - 1 FROM pg_partition_tree(" + std::to_string(one.oid) +
                                          ") JOIN pg_catalog.pg_class c ON c.oid = relid WHERE relkind <> 'f'");
    // A partition that has appeared since the listing must be read before it counts as published.
    const bool is_added = count && *count == std::to_string(std::ranges::count_if(all, is_partition));
    MOLDAU_TRY(session.query(is_added ? "COMMIT" : "ROLLBACK"));
    if (is_added) members.insert(one.oid);
    if (count) continue;
    setup.warn("New partitions of " + one.id.text() + " will be published one by one, because it can't be added to " +
               publication_name(setup) + ": " + count.error().message);
  }
  return {};
}

}  // namespace

std::string slot_name(const capture_setup& setup) {
  return std::string(trim(setup.options.all.text("slot.name")));
}

std::string publication_name(const capture_setup& setup) {
  return std::string(trim(setup.options.all.text("publication.name")));
}

result<bool> maintains_publication(postgres_session& session, const capture_options& options) {
  if (options.all.has("publication.autocreate.mode")) {
    return is_set_to(options.all, "publication.autocreate.mode", "filtered");
  }
  MOLDAU_TRY_ASSIGN(const text_rows rows,
                    session.query("SELECT obj_description(oid, 'pg_publication') FROM pg_catalog.pg_publication WHERE "
                                  "pubname = " +
                                  postgres_literal(trim(options.all.text("publication.name")))));
  return !rows.empty() && rows[0][0] == own_publication_comment;
}

result<std::vector<published_table>> prepare_publication(postgres_session& session, const capture_setup& setup,
                                                         bool may_create) {
  const settings& with = setup.options.all;
  MOLDAU_TRY_ASSIGN(const auto all, list_postgres_tables(session, setup.options));
  if (setup.options.snapshot == snapshot_mode::initial_only) {
    const auto by_partitions = streamed_tables(all, with.flag("publish.via.partition.root"));
    return by_partitions ? by_partitions : streamed_tables(all, true);
  }
  MOLDAU_TRY_ASSIGN(const std::string level, session.query_text("SHOW wal_level"));
  if (level != "logical") return fatal("PostgreSQL has wal_level=" + level + ". Set wal_level=logical and restart it");
  const std::string name = publication_name(setup);
  MOLDAU_TRY_ASSIGN(
      const text_rows found,
      session.query(std::string("SELECT puballtables, pubinsert AND pubupdate AND pubdelete, ") +
                    (session.major_version() >= 13 ? "pubviaroot" : "false") +
                    ", pubtruncate FROM pg_catalog.pg_publication WHERE pubname = " + postgres_literal(name)));
  const bool is_via_root = found.empty() ? with.flag("publish.via.partition.root") : found[0][2] == "t";
  if (!is_via_root && with.flag("publish.via.partition.root")) {
    return fatal("publish.via.partition.root is set, but the publication " + name +
                 " exists without it. Run ALTER PUBLICATION ... SET (publish_via_partition_root = true)");
  }
  MOLDAU_TRY_ASSIGN(auto captured, streamed_tables(all, is_via_root));
  if (captured.empty())
    setup.warn_of_no_tables(
        "No table matches the connector's filters yet. In table.include.list, a name includes its schema, as in "
        "public.orders");
  for (const published_table& one : captured) setup.register_topic(one.id);
  const auto is_signal_table = [&](const catalog_table& one) { return setup.options.is_signal_table(one.id); };
  if (!setup.options.signal_table.empty() && std::ranges::none_of(all, is_signal_table)) {
    setup.warn("signal.data.collection: there is no table " + setup.options.signal_table);
  }
  warn_of_descendants(captured, setup);
  if (found.empty()) {
    MOLDAU_TRY(create_publication(session, setup, may_create, all, captured));
    if (!may_create) return captured;
  } else if (found[0][1] != "t") {
    setup.warn("The publication " + name + " leaves out inserts, updates or deletes");
  } else if (found[0][3] != "t" && !setup.options.skips('t')) {
    setup.warn("The publication " + name + " leaves out truncations, although skipped.operations asks for them");
  }
  MOLDAU_TRY_ASSIGN(const auto missing, match_publication(session, setup, captured));
  // Tables are only added, because another connector may use the same publication.
  MOLDAU_TRY_ASSIGN(const bool is_maintained, maintains_publication(session, setup.options));
  const bool may_extend = (found.empty() || found[0][0] != "t") && is_maintained;
  std::vector<std::string> unpublished;
  std::vector<std::string> without_identity;
  for (published_table* const one : missing) {
    const auto blocks_writes = [&](const catalog_table& each) {
      return blocks_writes_if_published(each) &&
             (each.oid == one->oid || (one->is_partitioned && each.descends_from(*one)));
    };
    const bool is_refused =
        may_extend && !may_publish_without_identity(setup) && std::ranges::any_of(all, blocks_writes);
    one->awaits_publication = may_extend && one->is_logged && !is_refused;
    if (!one->awaits_publication) (is_refused ? without_identity : unpublished).push_back(one->id.text());
  }
  if (setup.note != nullptr) {
    setup.note->warn("missing identities",
                     without_identity.empty()
                         ? ""
                         : "Some tables aren't captured. " + describe_missing_identities(without_identity));
  }
  if (may_create && may_extend && !is_via_root && session.major_version() >= 13) {
    MOLDAU_TRY(publish_partitioned_tables(session, setup, all, captured));
  }
  if (!unpublished.empty()) {
    setup.warn("The changes of these tables won't arrive, because the publication " + name +
               " doesn't have them: " + join(unpublished));
  }
  return captured;
}

result<void> publish_table(postgres_session& session, const capture_setup& setup, const published_table& table,
                           bool awaits_writers) {
  MOLDAU_CONNECTOR_ASSERT(table.awaits_publication);
  // Without the lock, a change of an open transaction would be too early for the stream and too late for a snapshot.
  const std::string lock =
      std::string("LOCK TABLE ") + (table.is_partitioned ? "" : "ONLY ") + postgres_name(table.id) + " IN SHARE MODE; ";
  const auto added = session.query(begin_publishing(setup) + (awaits_writers ? lock : "") +
                                   add_table_statement(setup, table) + "; COMMIT");
  if (added) return {};
  static_cast<void>(session.query("ROLLBACK"));
  // Another connector has just added it.
  const bool is_duplicate = added.error().message.ends_with("(42710)");
  return fail(is_duplicate ? sql::database_busy : added.error().code,
              "The table " + table.id.text() + " can't be added to the publication " + publication_name(setup) + ": " +
                  added.error().message);
}

result<std::string> tables_fingerprint(postgres_session& session, const capture_setup& setup) {
  // Creating or altering a table gives its row in pg_class a new xmin.
  return session.query_text(
      "SELECT concat_ws(' ', (SELECT count(*) || ' ' || sum(xmin::text::int8) FROM pg_catalog.pg_class WHERE relkind "
      "IN ('r', 'p') AND relpersistence <> 't'), (SELECT count(*) FROM pg_catalog.pg_inherits), (SELECT count(*) FROM "
      "pg_catalog.pg_publication_rel WHERE prpubid = p.oid)) FROM pg_catalog.pg_publication p WHERE NOT puballtables "
      "AND pubname = " +
      postgres_literal(publication_name(setup)));
}

result<std::optional<slot_state>> check_slot(postgres_session& session, const capture_setup& setup,
                                             const postgres_offset* from) {
  const std::string slot = "The replication slot " + slot_name(setup);
  const std::string end = "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END";
  MOLDAU_TRY_ASSIGN(const text_rows rows,
                    session.query("SELECT plugin, database = current_database(), confirmed_flush_lsn, restart_lsn, " +
                                  end + (session.major_version() >= 13 ? ", wal_status = 'lost'" : ", false") +
                                  ", active FROM pg_catalog.pg_replication_slots WHERE slot_name = " +
                                  postgres_literal(slot_name(setup))));
  if (rows.empty() && from == nullptr) return std::nullopt;
  if (rows.empty()) {
    return fail(position_lost, slot + " doesn't exist, so the changes since the stored offset can't be read");
  }
  const auto& row = rows[0];
  if (row[0] != "pgoutput") return fatal(slot + " doesn't use the plug-in pgoutput. Choose another slot.name");
  if (row[1] != "t") return fatal(slot + " belongs to another database. Choose another slot.name");
  if (row[5] == "t") {
    return fatal(slot +
                 " is invalid: PostgreSQL has removed log files that it needed (max_slot_wal_keep_size). Drop "
                 "the slot, and reset the connector's offsets to take a new snapshot");
  }
  if (!row[2]) return fail(sql::database_busy, slot + " is still being created");
  const slot_state out{.confirmed = parse_lsn(*row[2]).value_or(0),
                       .server_end = parse_lsn(row[4].value_or("")).value_or(0),
                       .is_active = row[6] == "t"};
  // The reader may also be this connector's earlier task, which is about to end.
  if (from == nullptr && out.is_active) {
    return fail(sql::database_busy, slot + " is in use. Give each connector its own slot.name");
  }
  if (from != nullptr && from->committed > out.server_end) {
    return fail(position_lost, "The stored offset " + lsn_text(from->committed) +
                                   " is beyond the end of the server's log, " + lsn_text(out.server_end) +
                                   ": this is another server, or it was restored");
  }
  if (from != nullptr && from->committed != 0 && from->committed < out.confirmed) {
    const std::string gap = slot + " is at " + lsn_text(out.confirmed) + ", beyond the stored offset " +
                            lsn_text(from->committed) + ", so changes between the two can't be read";
    if (is_set_to(setup.options.all, "offset.mismatch.strategy", "trust_offset")) {
      const char* const sharing = out.is_active ? ". The slot is in use: give each connector its own slot.name" : "";
      return fail(position_lost,
                  gap + sharing +
                      ". If you know that there are none, set offset.mismatch.strategy=trust_slot. If the offset is "
                      "from a standby Kafka cluster, lsn.flush.delay.ms prevents this next time");
    }
    setup.warn(gap + ". Continuing from the slot, as offset.mismatch.strategy allows");
  }
  const lsn restart = std::min(parse_lsn(row[3].value_or("")).value_or(out.server_end), out.server_end);
  setup.context.log(severity::info,
                    slot + " holds " + std::to_string((out.server_end - restart) >> 20U) + " MiB of the server's log");
  return out;
}

std::unexpected<error> explain_decoding_error(const error& why, const capture_setup& setup) {
  if (!why.message.ends_with("(42704)")) return std::unexpected(why);
  return fail(position_lost, "The replication slot " + slot_name(setup) +
                                 " has changes from a time when there was no " + "publication " +
                                 publication_name(setup) +
                                 ", as after the restore of a dump, so it can't be read any further. " + why.message);
}

result<bool> drop_unreadable_slot(postgres_session& replication, const capture_setup& setup) {
  const std::string slot = postgres_literal(slot_name(setup));
  MOLDAU_TRY_ASSIGN(const std::string is_publication_newer,
                    replication.query_text("SELECT age(p.xmin) <= age(catalog_xmin) FROM pg_catalog.pg_publication p, "
                                           "pg_catalog.pg_replication_slots WHERE slot_name = " +
                                           slot + " AND pubname = " + postgres_literal(publication_name(setup))));
  if (is_publication_newer != "t") return false;
  const auto peeked = replication.query("SELECT count(*) FROM pg_logical_slot_peek_binary_changes(" + slot +
                                        ", NULL, NULL, 'proto_version', '1', 'publication_names', " +
                                        postgres_literal(postgres_name(publication_name(setup))) + ")");
  if (peeked) return false;
  const error why = explain_decoding_error(peeked.error(), setup).error();
  if (why.code != position_lost) return why.retriable() ? result<bool>(std::unexpected(why)) : false;
  MOLDAU_TRY(replication.query("DROP_REPLICATION_SLOT " + postgres_name(slot_name(setup))));
  setup.warn(why.message + ". Creating the slot again. Rows that were deleted meanwhile get no record");
  return true;
}

result<lsn> create_slot(postgres_session& session, const capture_setup& setup) {
  const bool has_failover = setup.options.all.flag("slot.failover");
  if (has_failover && session.major_version() < 17) return fatal("slot.failover needs PostgreSQL 17 or later");
  MOLDAU_TRY_ASSIGN(const text_rows rows,
                    session.query("CREATE_REPLICATION_SLOT " + postgres_name(slot_name(setup)) + " LOGICAL pgoutput " +
                                  (has_failover ? "(SNAPSHOT 'use', FAILOVER)" : "USE_SNAPSHOT")));
  const auto position = parse_lsn(rows.at(0).at(1).value_or(""));
  if (!position) return fatal("PostgreSQL has created the slot without a position");
  return *position;
}

}  // namespace moldau::connectors::cdc
