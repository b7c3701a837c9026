#include "snapshot.hpp"

#include <deque>

#include "catalog.hpp"
#include "cdc/core/capture_task.hpp"
#include "server_log.hpp"
#include "source_info.hpp"
#include "table_converter.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

/// An overriding query may sort for long before its first row.
constexpr std::int32_t snapshot_timeout_ms = 3'600'000;

class table_snapshot final : public snapshot_reader {
 public:
  table_snapshot(const capture_setup& setup, const binlog_options& options, session connection)
      : snapshot_reader(setup),
        options_(options),
        connection_(std::move(connection)),
        query_([this](std::string_view statement) { return connection_.query(statement); }),
        text_(reconnecting_queries(options.with_timeout(stream_timeout_ms))),
        source_(setup, options) {}

  result<void> start(const value& stored, bool is_passive) {
    std::optional<log_position> earlier;
    if (setup_.options.snapshot != snapshot_mode::initial_only) MOLDAU_TRY(check_log_settings(connection_, setup_));
    if (!is_passive) {
      MOLDAU_TRY_ASSIGN(earlier, earlier_position(stored));
    }
    MOLDAU_TRY_ASSIGN(const std::vector<table_id> captured, captured_tables());
    MOLDAU_TRY_ASSIGN(const std::vector<table_id> ordered, setup_.options.snapshot_order(captured));
    MOLDAU_TRY_ASSIGN(const log_position position, begin_transaction(ordered));
    MOLDAU_TRY_ASSIGN(const std::vector<table_id> captured_now, captured_tables());
    if (captured_now != captured)
      return fail(sql::table_changed, "A table was created or dropped as the snapshot began");
    if (captured.empty())
      setup_.warn_of_no_tables("No table matches the settings, or the user has no SELECT privilege on any");
    log_position log_start = earlier.value_or(position);
    if (!is_passive && (!earlier || stored.is_null())) {
      MOLDAU_TRY_ASSIGN(log_start.file_created_s, file_creation_time_s(connection_, options_, log_start.file));
    }
    offsets_ = offset_maker(log_start, connection_.server_identity());
    source_.time_us = wall_time_ns() / 1000;
    source_.snapshot = "true";
    source_.file = position.file;
    source_.position = static_cast<std::int64_t>(position.position);
    for (const table_id& one : ordered) MOLDAU_TRY(add_table(one));
    return {};
  }

  /// The statements that would create the captured databases' tables, as Debezium sends them before a snapshot.
  result<std::deque<record>> schema_records() {
    MOLDAU_TRY_ASSIGN(const query_rows server, query_("SELECT @@character_set_server, @@collation_server"));
    std::vector<schema_change> changes = {{.statement = "SET character_set_server=" + server.at(0).at(0).value_or("") +
                                                        ", collation_server=" + server[0].at(1).value_or("")}};
    MOLDAU_TRY_ASSIGN(const std::vector<table_id> all, list_tables(query_));
    std::map<std::string, std::vector<table_id>> databases;
    for (const table_id& one : all) {
      MOLDAU_TRY_ASSIGN(const bool is_captured, captures_database(setup_.options, one.space));
      if (!is_captured) continue;
      databases[one.space].push_back(one);
      changes.push_back({one, "DROP TABLE IF EXISTS " + quote_name(one), "DROP"});
    }
    for (const auto& [database, tables] : databases) MOLDAU_TRY(describe_database(database, tables, changes));
    const schema_change_writer writer(source_);
    std::deque<record> out;
    for (const schema_change& one : changes) out.push_back(writer.to_record(one, source_));
    return out;
  }

 private:
  /// Where the log is read from, if not from the snapshot's own position.
  result<std::optional<log_position>> earlier_position(const value& stored) {
    if (stored.is_null()) {
      if (options_.starts_at_oldest_file) return oldest_position(connection_);
      return std::nullopt;
    }
    result<binlog_offset> found = locate_offset(stored, connection_, options_);
    if (found) return std::move(found->position);
    if (found.error().code != position_lost || setup_.options.snapshot != snapshot_mode::always) {
      return std::unexpected(found.error());
    }
    setup_.warn(found.error().message + ". Rows that were deleted meanwhile get no record");
    return std::nullopt;
  }

  result<std::vector<table_id>> captured_tables() {
    MOLDAU_TRY_ASSIGN(const std::vector<table_id> all, list_tables(query_));
    std::vector<table_id> out;
    for (const table_id& one : all) {
      MOLDAU_TRY_ASSIGN(const bool is_captured, captures_table(setup_.options, one));
      if (is_captured) out.push_back(one);
    }
    return out;
  }

  [[nodiscard]] std::string lock_timeout_statement() const {
    const std::int64_t timeout_s = (setup_.options.all.integer("snapshot.lock.timeout.ms") + 999) / 1000;
    return "SET lock_wait_timeout = " + std::to_string(std::max<std::int64_t>(timeout_s, 1));
  }

  /// Blocks writers until `lock_holder_` is closed. Hosted servers don't grant the global lock.
  result<void> lock(const std::vector<table_id>& tables) {
    MOLDAU_TRY_ASSIGN(lock_holder_, session::open(options_.with_timeout(snapshot_timeout_ms)));
    MOLDAU_TRY(lock_holder_->query(lock_timeout_statement()));
    const result<query_rows> global = lock_holder_->query("FLUSH TABLES WITH READ LOCK");
    if (global) return {};
    if (global.error().code != sql::not_possible) return std::unexpected(global.error());
    std::vector<std::string> names;
    names.reserve(tables.size());
    for (const table_id& one : tables) names.push_back(quote_name(one) + " READ");
    const result<query_rows> each = lock_holder_->query("LOCK TABLES " + join(names));
    if (each) return {};
    if (each.error().code != sql::not_possible) return std::unexpected(each.error());
    return fatal("The snapshot needs the privilege RELOAD or LOCK TABLES, or snapshot.locking.mode=none. " +
                 each.error().message);
  }

  result<log_position> begin_transaction(const std::vector<table_id>& tables) {
    const bool is_mariadb = connection_.server() == flavor::mariadb;
    const bool needs_no_lock = tables.empty() || setup_.context.is_preview();
    const bool locks = !needs_no_lock && (options_.locking == locking_mode::extended ||
                                          (options_.locking == locking_mode::minimal && !is_mariadb));
    MOLDAU_TRY(query_(lock_timeout_statement()));
    MOLDAU_TRY(query_("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"));
    if (locks) MOLDAU_TRY(lock(tables));
    log_position out;
    if (!is_mariadb) {
      // Without a lock this is earlier than the snapshot, so changes may be sent twice. Only the executed GTIDs are
      // safe then: the file may already hold a transaction that the snapshot doesn't see yet.
      MOLDAU_TRY_ASSIGN(out, current_position(connection_));
      if (!locks && !needs_no_lock && !out.gtids && setup_.options.snapshot != snapshot_mode::initial_only) {
        return fatal("snapshot.locking.mode=none needs gtid_mode=ON on MySQL. Otherwise a change could be missed");
      }
    }
    MOLDAU_TRY(query_("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"));
    if (options_.locking != locking_mode::extended) lock_holder_.reset();
    if (is_mariadb) return snapshot_position(connection_);
    return out;
  }

  result<void> add_table(const table_id& name) {
    MOLDAU_TRY_ASSIGN(catalog_table found, describe_table(query_, name, connection_.server()));
    if (found.definition.columns.empty()) return fail(sql::table_changed, "Table " + name.text() + " was dropped");
    MOLDAU_TRY_ASSIGN(table_converter converter,
                      table_converter::make(std::move(found.definition), setup_, options_, text_));
    tables_.push_back(converter.table());
    converters_.push_back(std::move(converter));
    return {};
  }

  result<void> describe_database(const std::string& database, const std::vector<table_id>& tables,
                                 std::vector<schema_change>& to) {
    MOLDAU_TRY_ASSIGN(
        const query_rows defaults,
        query_("SELECT CONCAT(' CHARSET ', DEFAULT_CHARACTER_SET_NAME, ' COLLATE ', DEFAULT_COLLATION_NAME) "
               "FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = " +
               quote_text(database)));
    const std::string name = quote_name(database);
    to.push_back({{database, ""}, "DROP DATABASE IF EXISTS " + name});
    to.push_back({{database, ""}, "CREATE DATABASE " + name + (defaults.empty() ? "" : defaults[0][0].value_or(""))});
    to.push_back({{database, ""}, "USE " + name});
    for (const table_id& one : tables) {
      MOLDAU_TRY_ASSIGN(const query_rows created, query_("SHOW CREATE TABLE " + quote_name(one)));
      to.push_back({one, created.at(0).at(1).value_or(""), "CREATE"});
    }
    return {};
  }

  result<void> begin_table(std::size_t index, record_writer& /*to*/) override {
    converter_ = &converters_[index];
    const table_id& name = converter_->definition().name;
    const std::string custom = setup_.options.snapshot_override(name);
    // Text arrives in its column's character set, as in the binary log.
    MOLDAU_TRY(query_("SET character_set_results = NULL"));
    const result<void> started =
        connection_.start_query("SELECT " + converter_->select_list() + " FROM " +
                                (custom.empty() ? quote_name(name) : "(" + custom + ") AS custom"));
    if (started || custom.empty() || started.error().code != sql::table_changed) return started;
    return fatal("The snapshot query of " + name.text() + " must select all captured columns. " +
                 started.error().message);
  }

  result<scan> next_row(const captured_table& /*table*/, std::span<value> row, record_writer& to) override {
    MOLDAU_TRY_ASSIGN(const auto texts, connection_.next_row());
    if (texts.empty()) return scan::table_ended;
    std::size_t size = 0;
    for (const auto& one : texts) size += one.value_or("").size();
    to.count_input(size);
    MOLDAU_TRY(converter_->read_result(texts, row));
    return scan::row;
  }

  [[nodiscard]] value source(const captured_table& table, std::string_view marker) const override {
    source_info marked = source_;
    marked.snapshot = marker;
    return marked.to_value(table.space_value(), table.name_value());
  }

  [[nodiscard]] value offset(bool is_complete) const override {
    return is_complete ? offsets_.between_transactions() : offsets_.during_snapshot();
  }

  const binlog_options& options_;
  session connection_;
  std::optional<session> lock_holder_;
  query_function query_;
  charsets text_;
  source_info source_;
  offset_maker offsets_;
  std::vector<table_converter> converters_;
  table_converter* converter_ = nullptr;
};

/// Sends the tables' definitions, then their rows.
class described_snapshot final : public change_reader {
 public:
  described_snapshot(std::deque<record> definitions, std::unique_ptr<change_reader> rows)
      : definitions_(std::move(definitions)), rows_(std::move(rows)) {}

  result<void> read(record_writer& to) override {
    if (definitions_.empty()) return rows_->read(to);
    for (; !definitions_.empty() && !to.is_full(); definitions_.pop_front()) {
      to.add(std::move(definitions_.front()), {}, true);
    }
    return {};
  }
  [[nodiscard]] bool is_finished() const override { return rows_->is_finished(); }

 private:
  std::deque<record> definitions_;
  std::unique_ptr<change_reader> rows_;
};

}  // namespace

result<std::unique_ptr<change_reader>> open_table_snapshot(const capture_setup& setup, const binlog_options& options,
                                                           const value& offset, bool is_passive) {
  MOLDAU_TRY_ASSIGN(session connection, session::open(options.with_timeout(snapshot_timeout_ms)));
  auto rows = std::make_unique<table_snapshot>(setup, options, std::move(connection));
  MOLDAU_TRY(rows->start(offset, is_passive));
  if (!options.has_schema_changes || options.starts_at_oldest_file || setup.context.is_preview()) return rows;
  MOLDAU_TRY_ASSIGN(std::deque<record> definitions, rows->schema_records());
  return std::make_unique<described_snapshot>(std::move(definitions), std::move(rows));
}

}  // namespace moldau::connectors::cdc::mysql
