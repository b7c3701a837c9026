#include "cdc/postgres/postgres_chunks.hpp"

namespace moldau::connectors::cdc {

namespace {

/// The list of unseen transactions is shortened whenever it has grown by this many.
constexpr std::size_t unseen_check_interval = 16'384;
constexpr int visibility_attempts = 20;

}  // namespace

bool is_visible_in(std::string_view snapshot, std::uint32_t xid) {
  const auto take_xid = [&](char separator) {
    return static_cast<std::uint32_t>(parse<std::uint64_t>(take_until(snapshot, separator)).value_or(0));
  };
  take_xid(':');
  if (static_cast<std::int32_t>(xid - take_xid(':')) >= 0) return false;
  while (!snapshot.empty()) {
    if (take_xid(',') == xid) return false;
  }
  return true;
}

result<void> postgres_chunks::open() {
  // An earlier reader may have sent a commit that still waits for a synchronous standby.
  MOLDAU_TRY_ASSIGN(
      const text_rows running,
      session_.query("SELECT transactionid FROM pg_catalog.pg_locks WHERE locktype = 'transactionid' AND "
                     "granted AND mode = 'ExclusiveLock' AND current_setting('synchronous_standby_names') <> ''"));
  for (const text_row& one : running) unseen_.push_back(parse<std::uint32_t>(one.at(0).value_or("")).value_or(0));
  return {};
}

result<void> postgres_chunks::note_commit(std::uint32_t xid) {
  unseen_.push_back(xid);
  return unseen_.size() % unseen_check_interval == 0 ? forget_visible_commits() : result<void>();
}

result<lsn> postgres_chunks::query_log_end() {
  MOLDAU_TRY_ASSIGN(const std::string end,
                    session_.query_text("SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE "
                                        "pg_current_wal_flush_lsn() END"));
  return parse_lsn(end).value_or(0);
}

result<void> postgres_chunks::await_stream() {
  MOLDAU_TRY_ASSIGN(awaited_, query_log_end());
  return {};
}

result<void> postgres_chunks::forget_visible_commits() {
  MOLDAU_TRY_ASSIGN(const std::string snapshot, session_.query_text("SELECT txid_current_snapshot()"));
  std::erase_if(unseen_, [&](std::uint32_t xid) { return is_visible_in(snapshot, xid); });
  return {};
}

result<void> postgres_chunks::check_visibility() {
  // Without these short waits, a busy stream would always have a commit that is too new.
  for (int attempt = 0; attempt < visibility_attempts && !unseen_.empty(); ++attempt) {
    if (attempt > 0 && !setup_.context.wait_ms(attempt)) break;
    MOLDAU_TRY(forget_visible_commits());
  }
  if (unseen_.empty()) return {};
  return fail(sql::database_busy, "Transaction " + std::to_string(unseen_.front()) +
                                      " is still open, or its commit waits for a synchronous standby");
}

result<std::vector<table_id>> postgres_chunks::list_tables() {
  MOLDAU_TRY_ASSIGN(published_, prepare_publication(session_, setup_, false));
  std::vector<table_id> out;
  out.reserve(published_.size());
  for (const published_table& one : published_) out.push_back(one.id);
  definition_.clear();
  return out;
}

std::vector<table_id> postgres_chunks::ancestors_of(const table_id& id) const {
  const auto found = std::ranges::find(published_, id, &published_table::id);
  return found == published_.end() ? std::vector<table_id>() : found->ancestor_ids;
}

result<chunk_table> postgres_chunks::begin_chunk(const table_id& id) {
  if (streamed_ < awaited_) return fail(sql::database_busy, "The stream hasn't caught up with a migration yet");
  const auto find = [&] { return std::ranges::find(published_, id, &published_table::id); };
  if (find() == published_.end() || find()->awaits_publication) MOLDAU_TRY(list_tables());
  if (find() == published_.end()) return fatal("It no longer exists");
  const published_table& published = *find();
  if (published.awaits_publication) return fail(sql::database_busy, id.text() + " isn't in the publication yet");
  chunk_table out{.from = (published.is_partitioned ? "" : "ONLY ") + postgres_name(id),
                  .condition = published.row_filter,
                  .compares_rows = true};
  // The lock precedes the transaction's snapshot, in which a table that is rewritten later would look empty. The stream
  // waits meanwhile. With row security on, rows that the user can't see would be left out silently.
  MOLDAU_TRY_ASSIGN(
      const text_rows now,
      session_.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL row_security = off; SET LOCAL "
                     "lock_timeout = 200; LOCK TABLE " +
                     out.from +
                     " IN ACCESS SHARE MODE; SELECT oid, concat_ws(' ', oid, (SELECT sum(xmin::text::int8) FROM "
                     "pg_catalog.pg_attribute WHERE attrelid = c.oid), (SELECT sum(xmin::text::int8) FROM "
                     "pg_catalog.pg_index WHERE indrelid = c.oid)) FROM pg_catalog.pg_class c WHERE oid = " +
                     postgres_literal(postgres_name(id)) + "::regclass"));
  if (now.at(0).at(0) != std::to_string(published.oid)) {
    published_.clear();
    return fail(sql::database_busy, "The table " + id.text() + " was replaced");
  }
  if (now[0].at(1) != definition_) {
    postgres_catalog catalog(session_, setup_);
    MOLDAU_TRY_ASSIGN(relation described, catalog.current_relation(id, published.oid));
    std::erase_if(described.columns, [&](const relation_column& column) { return !published.has_column(column.name); });
    MOLDAU_TRY_ASSIGN(table_, catalog.describe(std::move(described), published.captured_through));
    definition_ = now[0][1].value_or("");
  }
  out.captured = table_.captured;
  out.select_list = table_.select_list();
  source_.time_us = wall_time_ns() / 1000;
  return out;
}

result<order_column> postgres_chunks::order_by(std::size_t column) const {
  const relation_column& one = table_.described.columns.at(column);
  // The qualified name can't be mistaken for one of the select list, which has the column twice.
  const std::string name = postgres_name(table_.described.id) + "." + postgres_name(one.name);
  return order_column{.name = name, .expression = name, .type = std::to_string(one.type_oid)};
}

std::string postgres_chunks::literal(std::size_t column, std::string_view text) const {
  const relation_column& one = table_.described.columns.at(column);
  if (one.type_oid < first_user_oid) return postgres_literal(text);
  // A composite type's literal needs the column's type. The planner reduces this to the literal, so indexes apply.
  return "COALESCE(" + postgres_literal(text) + ", " + postgres_name(one.name) + ")";
}

result<text_rows> postgres_chunks::query(const std::string& statement) {
  return session_.query_single(statement);
}

result<void> postgres_chunks::end_chunk() {
  MOLDAU_TRY(session_.query("ROLLBACK"));
  MOLDAU_TRY_ASSIGN(watermark_, query_log_end());
  return {};
}

result<void> postgres_chunks::convert(const text_row& cells, std::span<value> row) {
  for (std::size_t i = 0; i < row.size(); ++i) {
    const std::optional<std::string>& cell = cells.at(i);
    MOLDAU_TRY(table_.store(row, i, cell ? tuple_cell{tuple_cell::state::text, *cell} : tuple_cell{}));
  }
  return {};
}

value postgres_chunks::source() const {
  return source_.make(table_.captured->space_value(), table_.captured->name_value(), "incremental", watermark_);
}

}  // namespace moldau::connectors::cdc
