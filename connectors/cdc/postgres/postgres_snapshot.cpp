#include <set>

#include "cdc/postgres/postgres_attachments.hpp"
#include "cdc/postgres/postgres_catalog.hpp"
#include "cdc/postgres/postgres_identity.hpp"
#include "cdc/postgres/postgres_migrations.hpp"
#include "cdc/postgres/postgres_readers.hpp"
#include "cdc/postgres/postgres_slot.hpp"

namespace moldau::connectors::cdc {

namespace {

/// Reads the tables with COPY, in one transaction.
///
/// A new slot gives that transaction its snapshot, so the stream continues exactly where the snapshot ends. With an
/// existing slot the snapshot is newer, and the stream sends some changes that the snapshot already shows.
/// That is also how tables are read that join the publication later: the offset then names them.
class postgres_snapshot final : public snapshot_reader {
 public:
  postgres_snapshot(std::unique_ptr<postgres_session> session, const capture_setup& setup, std::string_view database)
      : snapshot_reader(setup), session_(std::move(session)), source_(setup, database) {}

  result<void> open(const value& offset, bool is_passive, record_writer& writer) {
    MOLDAU_TRY_ASSIGN(position_, postgres_offset::from(offset));
    std::optional<slot_state> slot;
    bool is_same_log = true;
    if (!is_passive) {
      MOLDAU_TRY_ASSIGN(is_same_log, check_log_identity(*session_, setup_, position_));
      MOLDAU_TRY_ASSIGN(slot, check_slot(*session_, setup_, offset.is_null() ? nullptr : &position_));
    }
    MOLDAU_TRY_ASSIGN(auto published, prepare_publication(*session_, setup_, !is_passive));
    const std::vector<std::uint32_t>& new_tables = position_.new_tables;
    if (!new_tables.empty()) {
      std::erase_if(published, [&](const published_table& one) {
        return std::ranges::find(new_tables, one.oid) == new_tables.end();
      });
    }
    for (const published_table& one : published) {
      // Creating a slot waits for all writers anyway.
      if (!is_passive && one.awaits_publication) MOLDAU_TRY(publish_table(*session_, setup_, one, slot.has_value()));
    }
    if (slot && new_tables.empty()) {
      MOLDAU_TRY_ASSIGN(const bool is_dropped, drop_unreadable_slot(*session_, setup_));
      if (is_dropped) slot.reset();
    }
    MOLDAU_TRY(session_->query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"));
    if (!is_passive && !slot) {
      MOLDAU_TRY_ASSIGN(position_.committed, create_slot(*session_, setup_));
      has_new_slot_ = true;
    }
    MOLDAU_TRY_ASSIGN(
        const text_rows now,
        session_->query("SELECT txid_snapshot_xmax(txid_current_snapshot()), CASE WHEN pg_is_in_recovery() "
                        "THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END"));
    if (slot) position_.committed = std::max(position_.committed, slot->confirmed);
    if (is_passive) position_.committed = parse_lsn(now.at(0).at(1).value_or("")).value_or(1);
    source_.xid = parse<std::int64_t>(now.at(0).at(0).value_or("")).value_or(0);
    if (new_tables.empty()) position_.last_commit = 0;
    source_.time_us = position_.time_us = wall_time_ns() / 1000;
    if (!is_passive && new_tables.empty()) {
      MOLDAU_TRY(add_new_tables(published));
      MOLDAU_TRY_ASSIGN(const migration_check check, check_migrations_in_transaction(*session_, setup_.options, {}));
      position_.table_shapes = check.stored_shapes();
    }
    value attachments = is_same_log ? offset[attachments_key] : value();
    if (has_new_slot_) {
      // This snapshot has the rows of the tables that are attached so far.
      MOLDAU_TRY_ASSIGN(const attachment_check check, check_attachments(*session_, setup_, ""));
      if (check.has_hierarchy) attachments = check.state;
    }
    writer.set_offset_entry(attachments_key, attachments);
    return prepare_tables(published);
  }

  /// After a failed `open`. A slot of which nothing was sent would only make the server keep its log.
  void drop_new_slot() {
    if (!has_new_slot_ || !session_->query("ROLLBACK")) return;
    static_cast<void>(session_->query("DROP_REPLICATION_SLOT " + postgres_name(slot_name(setup_))));
  }

 private:
  /// Creating a slot waits for open transactions, which may have created and filled tables.
  result<void> add_new_tables(std::vector<published_table>& published) {
    MOLDAU_TRY_ASSIGN(const auto now, list_postgres_tables(*session_, setup_.options));
    std::set<std::uint32_t> known;
    for (const published_table& one : published) known.insert(one.oid);
    if (std::ranges::any_of(now, [&](const auto& one) { return one.is_captured() && !known.contains(one.oid); })) {
      MOLDAU_TRY_ASSIGN(published, prepare_publication(*session_, setup_, false));
    }
    return {};
  }

  result<std::vector<table_id>> reading_order(const std::vector<published_table>& published) const {
    std::vector<table_id> ids;
    ids.reserve(published.size());
    for (const published_table& one : published) ids.push_back(one.id);
    if (!position_.new_tables.empty()) return ids;
    MOLDAU_TRY_ASSIGN(auto order, setup_.options.snapshot_order(ids));
    for (const published_table& one : published) {
      MOLDAU_TRY_ASSIGN(const auto ancestors, setup_.options.snapshot_order(one.captured_through));
      if (!ancestors.empty() && std::ranges::find(order, one.id) == order.end()) order.push_back(one.id);
    }
    return order;
  }

  result<void> prepare_tables(const std::vector<published_table>& published) {
    MOLDAU_TRY_ASSIGN(const auto order, reading_order(published));
    // With row security on, rows that the user can't see would be left out silently.
    MOLDAU_TRY(session_->query("SET LOCAL row_security = off; SET LOCAL lock_timeout = " +
                               std::to_string(setup_.options.all.integer("snapshot.lock.timeout.ms"))));
    postgres_catalog catalog(*session_, setup_);
    for (const table_id& id : order) {
      const published_table& one = *std::ranges::find(published, id, &published_table::id);
      MOLDAU_TRY_ASSIGN(relation described, catalog.current_relation(id, one.oid));
      std::erase_if(described.columns, [&](const relation_column& column) { return !one.has_column(column.name); });
      MOLDAU_TRY_ASSIGN(postgres_table table, catalog.describe(std::move(described), one.captured_through));
      queries_.push_back(query_for(one, table));
      MOLDAU_TRY(lock(one, queries_.back()));
      tables_.push_back(table.captured);
      described_.push_back(std::move(table));
    }
    return {};
  }

  [[nodiscard]] std::string query_for(const published_table& published, const postgres_table& table) const {
    const std::string select = "SELECT " + table.select_list() + " FROM ";
    if (const std::string own = setup_.options.snapshot_override(published.id); !own.empty()) {
      return select + "(" + own + ") AS override";
    }
    return select + (published.is_partitioned ? "" : "ONLY ") + postgres_name(published.id) +
           (published.row_filter.empty() ? "" : " WHERE " + published.row_filter);
  }

  /// Keeps the table from being altered. One that was rewritten since the snapshot began would look empty.
  result<void> lock(const published_table& table, const std::string& query) {
    MOLDAU_TRY(session_->query(query + " LIMIT 0"));
    const std::string oid = std::to_string(table.oid);
    MOLDAU_TRY_ASSIGN(const std::string is_changed,
                      session_->query_text("SELECT bool_or(relfilenode <> pg_relation_filenode(oid)) OR " +
                                           postgres_literal(postgres_name(table.id)) + "::regclass <> " + oid +
                                           " FROM pg_catalog.pg_class WHERE oid = " + oid +
                                           " OR oid IN (SELECT relid FROM pg_partition_tree(" + oid + "))"));
    if (is_changed != "t") return {};
    return fail(sql::database_busy, "The table " + table.id.text() + " was rewritten while the snapshot began");
  }

  result<void> begin_table(std::size_t index, record_writer& /*to*/) override {
    current_ = &described_[index];
    MOLDAU_TRY(session_->query("COPY (" + queries_[index] + ") TO STDOUT"));
    return {};
  }

  result<scan> next_row(const captured_table& table, std::span<value> row, record_writer& to) override {
    using copy_state = postgres_session::copy_state;
    std::span<char> line;
    MOLDAU_TRY_ASSIGN(copy_state state, session_->next_copy_data(line));
    if (state == copy_state::waiting) {
      session_->wait_for_data(idle_wait_ms);
      MOLDAU_TRY_ASSIGN(state, session_->next_copy_data(line));
    }
    if (state != copy_state::data) return state == copy_state::ended ? scan::table_ended : scan::waiting;
    to.count_input(line.size());
    split_copy_line(line, cells_);
    if (cells_.size() != std::max<std::size_t>(row.size(), 1)) {
      return fatal("PostgreSQL has sent a malformed row of " + table.id().text());
    }
    for (std::size_t i = 0; i < row.size(); ++i) MOLDAU_TRY(current_->store(row, i, cells_[i]));
    return scan::row;
  }

  [[nodiscard]] value source(const captured_table& table, std::string_view marker) const override {
    return source_.make(table.space_value(), table.name_value(), marker, position_.committed);
  }

  [[nodiscard]] value offset(bool is_complete) const override { return position_.to_snapshot_value(is_complete); }

  std::unique_ptr<postgres_session> session_;
  postgres_source_info source_;
  postgres_offset position_;
  bool has_new_slot_ = false;
  /// Both in the order of `tables_`.
  std::vector<postgres_table> described_;
  std::vector<std::string> queries_;
  const postgres_table* current_ = nullptr;
  std::vector<tuple_cell> cells_;
};

}  // namespace

result<std::unique_ptr<change_reader>> open_postgres_snapshot(const sql::access& to, const capture_setup& setup,
                                                              const value& offset, bool is_passive,
                                                              record_writer& writer) {
  // A preview connects as a real task does, to show a missing right.
  const bool is_replication = setup.options.snapshot != snapshot_mode::initial_only;
  MOLDAU_TRY_ASSIGN(auto session, postgres_session::open(to, is_replication, setup));
  auto out = std::make_unique<postgres_snapshot>(std::move(session), setup, to.url.database);
  if (const result<void> opened = out->open(offset, is_passive, writer); !opened) {
    out->drop_new_slot();
    return std::unexpected(opened.error());
  }
  return out;
}

}  // namespace moldau::connectors::cdc
