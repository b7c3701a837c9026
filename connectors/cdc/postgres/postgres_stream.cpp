#include <deque>
#include <set>
#include <unordered_map>

#include "cdc/postgres/postgres_attachments.hpp"
#include "cdc/postgres/postgres_catalog.hpp"
#include "cdc/postgres/postgres_chunks.hpp"
#include "cdc/postgres/postgres_identity.hpp"
#include "cdc/postgres/postgres_labels.hpp"
#include "cdc/postgres/postgres_large_values.hpp"
#include "cdc/postgres/postgres_migrations.hpp"
#include "cdc/postgres/postgres_readers.hpp"
#include "cdc/postgres/postgres_shared_keys.hpp"
#include "cdc/postgres/postgres_slot.hpp"
#include "common/assert.hpp"
#include "core/values/backoff.hpp"

namespace moldau::connectors::cdc {

namespace {

/// Well below any sensible wal_sender_timeout.
constexpr std::chrono::seconds status_interval{1};
/// How long a commit may stay invisible if the server may be waiting for this very reader to confirm it.
constexpr std::chrono::seconds own_confirmation_timeout{5};

/// Reads the slot. A transaction's changes become records as they arrive, so it may be larger than memory.
class postgres_stream final : public change_reader, private change_position {
 public:
  postgres_stream(std::unique_ptr<postgres_session> control, const capture_setup& setup, std::string_view database)
      : setup_(setup),
        control_(std::move(control)),
        catalog_(*control_, setup),
        source_(setup, database),
        labels_(*control_),
        chunks_(*control_, setup, database, at_.committed) {}

  result<void> open(const sql::access& to, const value& offset, record_writer& writer) {
    const settings& with = setup_.options.all;
    MOLDAU_TRY_ASSIGN(postgres_offset from, postgres_offset::from(offset));
    MOLDAU_TRY_ASSIGN(replication_, postgres_session::open(to, true, setup_));
    MOLDAU_TRY_ASSIGN(bool is_same_log, check_log_identity(*replication_, setup_, from));
    MOLDAU_TRY_ASSIGN(const auto slot, check_slot(*control_, setup_, &from));
    if (is_same_log) {
      MOLDAU_TRY_ASSIGN(is_same_log, check_skipped_commits(*replication_, setup_, slot.value().confirmed, from));
    }
    access_ = to;
    if (is_same_log) attachments_ = offset[attachments_key].text();
    migrations_.shapes = catalog_shapes::from(from.table_shapes.text());
    MOLDAU_TRY(find_new_tables(false, writer));
    MOLDAU_TRY(chunks_.open());
    MOLDAU_TRY_ASSIGN(prefixes_.included, pattern_list::compile(with.text("message.prefix.include.list")));
    MOLDAU_TRY_ASSIGN(prefixes_.excluded, pattern_list::compile(with.text("message.prefix.exclude.list")));
    confirms_ = with.flag("flush.lsn.source") && !is_set_to(with, "lsn.flush.mode", "manual");
    confirmed_ = slot.value().confirmed;
    end_at_open_ = slot.value().server_end;
    at_.committed = received_ = std::max(from.committed, confirmed_);
    at_.time_us = from.time_us;
    at_.newest_time_us = from.newest_time_us;
    at_.last_commit = from.last_commit;
    at_.log_identity = from.log_identity;
    at_.table_shapes = from.table_shapes;
    source_.last_commit = from.committed;
    if (from.xid) resumed_ = from;
    is_catching_up_ = from.xid.has_value();
    MOLDAU_TRY(replication_->query("START_REPLICATION SLOT " + postgres_name(slot_name(setup_)) + " LOGICAL " +
                                   lsn_text(at_.committed) + " (proto_version '1', publication_names " +
                                   postgres_literal(postgres_name(publication_name(setup_))) +
                                   (replication_->major_version() >= 14 ? ", messages 'true')" : ")")));
    // The server would end a stream that is silent during a slow chunk. The next read reports an error of this.
    control_->while_waiting([this] { static_cast<void>(send_status()); });
    return {};
  }

  result<void> read(record_writer& to) override {
    using copy_state = postgres_session::copy_state;
    if (steady_now() - status_at_ >= status_interval) MOLDAU_TRY(send_status());
    is_server_waiting_ = false;
    bool has_news = false;
    for (int waits = 0; !to.is_full();) {
      if (!at_.xid && !is_catching_up_) {
        if (!has_new_check_ && steady_now() >= next_table_check_) MOLDAU_TRY(find_new_tables(true, to));
        if (std::exchange(has_new_check_, false)) store_table_check(to);
        if (!new_tables_.empty()) return hand_over_to_snapshot(to);
        if (to.observer().is_due()) break;
      }
      std::span<char> data;
      const result<copy_state> received = replication_->next_copy_data(data);
      if (!received) return explain_decoding_error(received.error(), setup_);
      const copy_state state = *received;
      if (state == copy_state::ended) return fail(sql::connection_lost, "PostgreSQL has ended the replication stream");
      if (state == copy_state::data) {
        to.count_input(data.size());
        MOLDAU_TRY(parse_replication_message({data.data(), data.size()}, message_));
        MOLDAU_TRY(handle(to));
        has_news = true;
      } else if (has_news && ++waits <= lingers_max) {
        has_news = false;
        static_cast<void>(setup_.context.wait_ms(linger_ms));
      } else if (waits++ == 0) {
        replication_->wait_for_data(idle_wait_ms);
      } else {
        break;
      }
    }
    return {};
  }

  [[nodiscard]] bool is_finished() const override { return is_finished_; }
  [[nodiscard]] value resume_offset() const override { return at_.xid || is_catching_up_ ? value() : at_.to_value(); }
  [[nodiscard]] bool wants_checkpoint() const override { return is_server_waiting_; }

  [[nodiscard]] chunk_source* chunks() override { return &chunks_; }

  void confirm(const value& offset) override {
    const auto stored = postgres_offset::from(offset);
    if (!confirms_ || !stored || stored->committed <= confirmed_ || stored->committed > at_.committed) return;
    // Until this reader's first offset is stored, the stored one may point into another server's log.
    if (!stored->log_identity.is_null() && stored->log_identity != at_.log_identity) return;
    if (!unconfirmed_.empty() && stored->committed <= unconfirmed_.back().second) return;
    // Only a newly stored offset moves the slot, so the slot stands still while the Kafka cluster is down.
    const steady_time now = steady_now();
    unconfirmed_.emplace_back(now, stored->committed);
    const std::chrono::milliseconds delay(setup_.options.all.integer("lsn.flush.delay.ms"));
    for (; !unconfirmed_.empty() && now - unconfirmed_.front().first >= delay; unconfirmed_.pop_front())
      confirmed_ = unconfirmed_.front().second;
    status_at_ = {};
  }

  result<void> execute(const std::string& statement) override {
    // On a connection of its own, because the statement may fail inside a transaction or change settings.
    std::unique_ptr<postgres_session> session = std::move(heartbeat_session_);
    if (!session) {
      MOLDAU_TRY_ASSIGN(session, postgres_session::open(access_, false, setup_));
      MOLDAU_TRY(session->query("SET lock_timeout = " +
                                std::to_string(setup_.options.all.integer("snapshot.lock.timeout.ms"))));
    }
    MOLDAU_TRY(session->query(statement));
    heartbeat_session_ = std::move(session);
    return {};
  }

 private:
  using kind = replication_message::kind;

  [[nodiscard]] change_step already_sent() const override {
    return resumed_ && resumed_->xid == at_.xid ? resumed_->sent_of(at_.change, at_.count) : change_step::none;
  }

  [[nodiscard]] value offset_after(change_step step) const override {
    if (step == change_step::complete) return at_.to_value();
    postgres_offset partial = at_;
    --partial.count;
    partial.step = step;
    return partial.to_value();
  }

  [[nodiscard]] std::string transaction_id() const override {
    return std::to_string(source_.xid.integer()) + ":" + std::to_string(at_.xid ? at_.change : at_.committed);
  }
  [[nodiscard]] std::int64_t commit_time_ms() const override { return at_.time_us / 1000; }

  result<void> send_status() {
    status_at_ = steady_now();
    // Without a confirmed position the server keeps its own, and doesn't wait for ours when it shuts down.
    return replication_->send_copy_data(status_update(received_, confirms_ ? confirmed_ : 0, wall_time_ns() / 1000));
  }

  /// Finds captured tables that the publication lacks. The stream will never have their rows so far, so a snapshot
  /// must read them, unless they are old tables that the settings exempt from snapshots.
  result<void> find_new_tables(bool is_running, record_writer& to) {
    next_table_check_ =
        steady_now() + std::chrono::milliseconds(setup_.options.all.integer("status.update.interval.ms"));
    MOLDAU_TRY_ASSIGN(std::string fingerprint, tables_fingerprint(*control_, setup_));
    MOLDAU_TRY_ASSIGN(const attachment_check check, check_attachments(*control_, setup_, attachments_));
    if (!is_running || fingerprint != fingerprint_ || !check.attached.empty()) {
      fingerprint_ = std::move(fingerprint);
      MOLDAU_TRY_ASSIGN(const auto captured, prepare_publication(*control_, setup_, true));
      MOLDAU_TRY_ASSIGN(attached_rows attached, find_attached_rows(*control_, setup_, check.attached, captured));
      new_tables_ = std::move(attached.tables);
      parts_to_read_ = std::move(attached.parts);
      MOLDAU_TRY(add_unpublished_tables(captured, is_running));
    }
    MOLDAU_TRY_ASSIGN(migrations_, check_migrations(*control_, setup_.options, migrations_.shapes));
    labels_.clear();
    MOLDAU_TRY_ASSIGN(const auto migrated, handle_migrations(*control_, setup_, migrations_));
    // The offset may have a snapshot that an earlier reader has requested for a migration.
    const bool may_resume_snapshot =
        !is_running && is_set_to(setup_.options.all, "migration.handling.mode", "snapshot");
    if (may_resume_snapshot || !migrations_.found.empty()) MOLDAU_TRY(chunks_.await_stream());
    parts_to_read_.insert(parts_to_read_.end(), migrated.begin(), migrated.end());
    if (!is_running && migrations_.stored_shapes().is_null()) {
      setup_.warn("There are too many captured tables to notice a migration while the connector is stopped");
    }
    // Until the new state is in the offsets together with the tables to read, a restart must find them again.
    to.set_offset_entry(attachments_key, attachments_.empty() ? value() : value(attachments_));
    attachments_ = check.state;
    stores_attachments_ = check.has_hierarchy;
    has_new_check_ = true;
    return {};
  }

  /// Call it between transactions, and before `hand_over_to_snapshot`.
  void store_table_check(record_writer& to) {
    for (snapshot_request& one : std::exchange(parts_to_read_, {})) to.observer().request_snapshot(std::move(one));
    to.set_offset_entry(attachments_key, stores_attachments_ ? value(attachments_) : value());
    at_.table_shapes = migrations_.stored_shapes();
  }

  result<void> add_unpublished_tables(const std::vector<published_table>& captured, bool is_running) {
    for (const published_table& one : captured) {
      if (!one.awaits_publication) continue;
      if (setup_.options.is_signal_table(one.id)) {
        setup_.warn("Signals that are in " + one.id.text() + " before it is added to the publication aren't executed");
      }
      std::vector<table_id> names = one.captured_through;
      names.push_back(one.id);
      MOLDAU_TRY_ASSIGN(const auto wanted, setup_.options.snapshot_order(names));
      if (is_running || one.is_newer_than_slot || !wanted.empty()) {
        setup_.context.log(severity::info, "Adding " + one.id.text() + " to the publication, and reading its rows");
        new_tables_.push_back(one.oid);
      } else {
        // An incremental snapshot may follow, and must see each change that the stream lacks.
        const bool has_signals = !setup_.options.signal_table.empty() || !setup_.options.signal_path.empty();
        MOLDAU_TRY(publish_table(*control_, setup_, one, has_signals));
      }
    }
    return {};
  }

  /// The offset is stored before the tables are published, so a crash can't leave them published and unread.
  result<void> hand_over_to_snapshot(record_writer& to) {
    MOLDAU_CONNECTOR_ASSERT(!at_.xid);
    postgres_offset offset = at_;
    offset.new_tables = new_tables_;
    to.add_checkpoint(offset.to_snapshot_value(false));
    is_finished_ = true;
    return {};
  }

  /// The stream has a commit before queries see it, for as long as the commit waits for a synchronous standby.
  result<void> await_visibility() {
    if (!at_.xid || visible_xid_ == at_.xid) return {};
    const steady_time started = steady_now();
    std::chrono::seconds report_after(10);
    for (std::int64_t pause_ms = 1;; pause_ms = values::backoff_ms(pause_ms, 1, idle_wait_ms)) {
      MOLDAU_TRY_ASSIGN(const text_rows rows,
                        control_->query("SELECT txid_current_snapshot(), strpos(names, '*') > 0 OR strpos(names, "
                                        "lower(current_setting('application_name'))) > 0 FROM "
                                        "lower(current_setting('synchronous_standby_names')) names"));
      const auto waited = steady_now() - started;
      if (is_visible_in(rows.at(0).at(0).value_or(""), *at_.xid)) break;
      if (rows[0].at(1) == "t" && waited > own_confirmation_timeout) break;
      if (waited >= report_after) {
        setup_.warn("Still waiting for the commit of transaction " + std::to_string(*at_.xid) +
                    " to become visible. It probably waits for a synchronous standby");
        report_after *= 2;
      }
      if (steady_now() - status_at_ >= status_interval) MOLDAU_TRY(send_status());
      if (!setup_.context.wait_ms(pause_ms)) return fail(sql::connection_lost, "The task is stopping");
    }
    visible_xid_ = at_.xid;
    return {};
  }

  result<void> handle(record_writer& to) {
    switch (message_.what) {
      case kind::keepalive:
        return handle_keepalive();
      case kind::begin:
        if (at_.xid) return fatal("PostgreSQL has begun a transaction inside another one");
        at_ = {.committed = at_.committed,
               .xid = message_.xid,
               .time_us = message_.time_us,
               .newest_time_us = std::max(at_.newest_time_us, at_.time_us),
               .last_commit = message_.position,
               .log_identity = at_.log_identity,
               .table_shapes = at_.table_shapes};
        source_.xid = std::int64_t{message_.xid};
        source_.time_us = message_.time_us;
        shared_keys_.begin_transaction();
        to.begin_transaction();
        return {};
      case kind::commit:
        if (resumed_ && resumed_->xid == at_.xid) resumed_.reset();
        pass_commit(message_.position);
        to.end_transaction(*this);
        source_.origin = source_.origin_position = {};
        return chunks_.note_commit(static_cast<std::uint32_t>(source_.xid.integer()));
      case kind::origin:
        source_.origin = message_.name;
        source_.origin_position = static_cast<std::int64_t>(message_.position);
        return {};
      case kind::relation:
        return handle_relation();
      case kind::type:
        return {};
      case kind::message:
        return handle_message(to);
      default:
        if (!at_.xid) return fatal("PostgreSQL has sent a change outside a transaction");
        return message_.what == kind::truncate ? handle_truncate(to) : handle_row(to);
    }
  }

  void pass_commit(lsn end) {
    at_ = {.committed = std::max(at_.committed, end),
           .time_us = at_.time_us,
           .newest_time_us = at_.newest_time_us,
           .last_commit = at_.last_commit,
           .log_identity = at_.log_identity,
           .table_shapes = at_.table_shapes};
    source_.last_commit = end;
    received_ = std::max(received_, end);
    is_catching_up_ = is_catching_up_ && resumed_ && end < end_at_open_;
  }

  /// Between transactions, a keepalive says that there is no change up to its position. That advances the slot while
  /// the captured tables are quiet.
  result<void> handle_keepalive() {
    received_ = std::max(received_, message_.position);
    if (!at_.xid) {
      at_.committed = std::max(at_.committed, message_.position);
      is_catching_up_ = is_catching_up_ && message_.position < end_at_open_;
    }
    if (!message_.flag) return {};
    is_server_waiting_ = true;
    // A server that shuts down waits until everything is confirmed.
    if (!unconfirmed_.empty()) confirmed_ = std::exchange(unconfirmed_, {}).back().second;
    return send_status();
  }

  void begin_change(const value& type) {
    at_.count = message_.position > at_.change ? 1 : at_.count + 1;
    at_.change = std::max(at_.change, message_.position);
    at_.message_type = type;
  }

  /// A table that is renamed for a while, as some migrations do, keeps its topic.
  result<void> restore_captured_name(relation& described) {
    const std::string name = migrations_.captured_name(described, at_.last_commit);
    if (name.empty()) return {};
    MOLDAU_TRY(await_visibility());
    MOLDAU_TRY_ASSIGN(const text_rows rows,
                      control_->query("SELECT nspname, relname FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace "
                                      "n ON n.oid = relnamespace WHERE c.oid = " +
                                      std::to_string(described.oid)));
    if (rows.empty()) return {};
    const table_id current{rows[0].at(0).value_or(""), rows[0].at(1).value_or("")};
    if (shape_name(current) == name) described.id = current;
    return {};
  }

  void note_relation(const captured_table* captured) {
    if (!migrations_.note_relation(message_.described, captured, at_.last_commit) || has_new_check_) return;
    at_.table_shapes = migrations_.stored_shapes();
  }

  result<void> note_labels(const postgres_table& table) {
    if (!labels_.collect_labels(table, message_.new_row, at_.last_commit, migrations_.shapes)) return {};
    MOLDAU_TRY(await_visibility());
    MOLDAU_TRY_ASSIGN(const bool has_noted, labels_.note_labels(table, *at_.xid, migrations_.shapes));
    if (has_noted && !has_new_check_) at_.table_shapes = migrations_.stored_shapes();
    return {};
  }

  result<void> handle_relation() {
    labels_.forget_table(message_.described.oid);
    MOLDAU_TRY(restore_captured_name(message_.described));
    const relation& described = message_.described;
    MOLDAU_TRY_ASSIGN(const bool is_listed, setup_.options.captures(described.id));
    MOLDAU_TRY_ASSIGN(const bool may_inherit, may_inherit_capture(setup_.options, described.id));
    if (is_listed || may_inherit) MOLDAU_TRY(await_visibility());
    std::vector<table_id> captured_through;
    if (!is_listed && may_inherit) {
      MOLDAU_TRY_ASSIGN(captured_through, listed_ancestors(*control_, setup_.options, described.oid));
    }
    if (!is_listed && captured_through.empty()) {
      tables_[described.oid] = {};
      note_relation(nullptr);
      return {};
    }
    MOLDAU_TRY_ASSIGN(postgres_table table, catalog_.describe(described, std::move(captured_through)));
    note_relation(table.captured.get());
    const bool is_new = tables_[described.oid].captured == nullptr;
    if (const auto column = key_column_outside_identity(table);
        column && is_new && described.identity != 'n' &&
        std::ranges::any_of(described.columns, &relation_column::is_identity)) {
      setup_.warn("The key column " + *column + " isn't in the replica identity of " + described.id.text() +
                  ", so an update of it sends no delete for the old key, and a delete fails the task. Set REPLICA "
                  "IDENTITY FULL");
    }
    tables_[described.oid] = std::move(table);
    return {};
  }

  /// PostgreSQL doesn't describe a table again after `ALTER TYPE ... ADD VALUE`. SQL ranks an enum by the labels in the
  /// record's schema, so the schema must have the row's label.
  result<void> refresh_labels(const postgres_table& table) {
    const auto& columns = table.captured->columns();
    for (std::size_t i = 0; i < std::min(columns.size(), message_.new_row.size()); ++i) {
      const field_type& type = columns[i].converter.type();
      const tuple_cell& cell = message_.new_row[i];
      if (type.labels.empty() || cell.held != tuple_cell::state::text) continue;
      const auto is_new = [&](std::string_view label) {
        // The catalog lacks a label that has been renamed since, so each is sought once.
        return !std::ranges::contains(type.labels, label) &&
               sought_labels_.emplace(table.described.oid, i, label).second;
      };
      if (type.is_array) {
        const value list = from_postgres_text(cell.text, columns[i].converter, table.forms[i]).value_or(value());
        if (std::ranges::none_of(list.items(),
                                 [&](const value& item) { return !item.is_null() && is_new(item.text()); }))
          continue;
      } else if (!is_new(cell.text)) {
        continue;
      }
      message_.described = table.described;
      return handle_relation();
    }
    return {};
  }

  static std::optional<std::string> key_column_outside_identity(const postgres_table& table) {
    for (const std::size_t column : table.captured->key_columns()) {
      if (!table.described.columns[column].is_identity) return table.described.columns[column].name;
    }
    return std::nullopt;
  }

  result<postgres_table*> find_table(std::uint32_t oid) {
    const auto found = tables_.find(oid);
    if (found == tables_.end()) return fatal("PostgreSQL has sent a change of a table that it hasn't described");
    return &found->second;
  }

  [[nodiscard]] value source_of(const captured_table& table) const {
    return source_.make(table.space_value(), table.name_value(), not_in_snapshot_, message_.position);
  }

  result<void> handle_truncate(record_writer& to) {
    static const value type = "TRUNCATE";
    for (const std::uint32_t oid : message_.truncated) {
      begin_change(type);
      MOLDAU_TRY_ASSIGN(postgres_table* const table, find_table(oid));
      if (!table->captured) continue;
      to.write({*table->captured, 't', {}, {}, source_of(*table->captured)}, *this);
      if (setup_.options.skips('t') && !table->captured->is_signal_table())
        setup_.report_skipped_truncation(table->captured->id());
    }
    return {};
  }

  result<void> handle_row(record_writer& to) {
    static const value types[] = {"INSERT", "UPDATE", "DELETE"};
    const auto index = static_cast<std::size_t>(message_.what) - static_cast<std::size_t>(kind::insert);
    const char operation = "cud"[index];
    begin_change(types[index]);
    MOLDAU_TRY_ASSIGN(postgres_table* const table, find_table(message_.relation_oid));
    if (table->captured && operation != 'd') MOLDAU_TRY(refresh_labels(*table));
    if (!table->captured) return {};
    const bool may_share_key = table->has_deferrable_key && shared_keys_.note_change(*table, message_);
    if (operation != 'u' && setup_.options.skips(operation) && !table->captured->is_signal_table()) return {};
    if (already_sent() == change_step::complete && !setup_.options.has_transaction_metadata) return {};
    const std::size_t width = table->described.columns.size();
    if ((operation != 'd' && message_.new_row.size() != width) ||
        (message_.has_old_row && message_.old_row.size() != width)) {
      return fatal("PostgreSQL has sent a row of " + table->described.id.text() + " with the wrong number of columns");
    }
    if (operation == 'd') {
      if (const auto column = key_column_outside_identity(*table)) {
        return setup_.unprocessable("A delete from " + table->described.id.text() + " doesn't have the key column " +
                                    *column + ", which isn't in the table's replica identity");
      }
    }
    after_.resize(operation == 'd' ? 0 : width);
    before_.resize(message_.has_old_row ? width : 0);
    current_.clear();
    survivor_.clear();
    has_placeholder_ = false;
    if (!after_.empty()) MOLDAU_TRY(convert_new_row(*table));
    if (!after_.empty()) MOLDAU_TRY(note_labels(*table));
    if (!before_.empty()) MOLDAU_TRY(convert_old_row(*table));
    if (may_share_key && !setup_.options.skips('d')) MOLDAU_TRY(read_survivor(*table));
    to.write({*table->captured, operation, before_, after_, source_of(*table->captured), current_, has_placeholder_,
              survivor_},
             *this);
    return {};
  }

  /// The server leaves out a large value that an update hasn't changed, unless the old row has it.
  result<void> convert_new_row(const postgres_table& table) {
    for (std::size_t i = 0; i < after_.size(); ++i) {
      tuple_cell& cell = message_.new_row[i];
      if (cell.held == tuple_cell::state::unchanged && message_.has_old_row &&
          message_.old_row[i].held == tuple_cell::state::text) {
        cell = message_.old_row[i];
      }
      if (!table.captured->needs(i)) continue;
      has_placeholder_ = has_placeholder_ || cell.held == tuple_cell::state::unchanged;
      MOLDAU_TRY(table.store(after_, i, cell));
    }
    return has_placeholder_ ? fill_large_values(table) : result<void>();
  }

  [[nodiscard]] bool has_new_identity(const postgres_table& table) const {
    for (std::size_t i = 0; message_.has_old_row && i < table.described.columns.size(); ++i) {
      if (table.described.columns[i].is_identity && message_.old_row[i].text != message_.new_row[i].text) return true;
    }
    return false;
  }

  /// Large values become the placeholder. Where that serves a consumer badly, they are taken from the table, but only
  /// from the row version that this transaction committed: any other version may hold a later value.
  result<void> fill_large_values(const postgres_table& table) {
    const captured_table& captured = *table.captured;
    const bool is_moved = has_new_identity(table);
    std::vector<std::size_t> wanted;
    for (std::size_t i = 0; i < after_.size(); ++i) {
      if (message_.new_row[i].held != tuple_cell::state::unchanged || !captured.needs(i)) continue;
      const field_converter& converter = captured.columns()[i].converter;
      after_[i] = captured.is_key(i) ? value() : placeholder_for(converter, setup_.options.placeholder);
      if (is_moved || after_[i].is_null() || !has_plain_placeholder(converter.type())) wanted.push_back(i);
    }
    if (wanted.empty()) return {};
    MOLDAU_TRY(await_visibility());
    const auto read = read_stored_row(*control_, table.described, message_.new_row, wanted);
    if (!read && read.error().retriable()) return std::unexpected(read.error());
    const stored_row* const stored = read && *read ? &**read : nullptr;
    bool is_complete = true;
    for (const std::size_t i : wanted) {
      if (stored != nullptr && stored->xmin == at_.xid && stored->cells[i]) {
        MOLDAU_TRY(table.store(after_, i, stored->cell(i)));
        continue;
      }
      is_complete = false;
      const std::string why = "An update doesn't have the large value of " + captured.id().text() + "." +
                              captured.columns()[i].name + ", and " +
                              (read ? "its row has changed since" : "it can't be read: " + read.error().message) +
                              ". REPLICA IDENTITY FULL avoids that for later updates";
      if (after_[i].is_null()) {
        MOLDAU_TRY(setup_.unprocessable(why));
      } else if (reported_placeholders_.emplace(table.described.oid, i).second) {
        setup_.warn(why + ". Sending the placeholder");
      }
    }
    return is_moved && !is_complete ? read_moved_row(table) : result<void>();
  }

  /// A consumer has no value under a new key for the placeholder to stand for. It gets the row's current state first,
  /// as a snapshot's record. If the row is gone, a later change deletes or moves it.
  result<void> read_moved_row(const postgres_table& table) {
    std::vector<std::size_t> needed;
    for (std::size_t i = 0; i < after_.size(); ++i) {
      if (table.captured->needs(i)) needed.push_back(i);
    }
    const auto read = read_stored_row(*control_, table.described, message_.new_row, needed);
    if (!read && read.error().retriable()) return std::unexpected(read.error());
    if (!read) {
      return setup_.unprocessable("A row of " + table.described.id.text() +
                                  " has got a new key, and its large values can't be read: " + read.error().message);
    }
    if (!*read) return {};
    current_.resize(after_.size());
    for (const std::size_t i : needed) MOLDAU_TRY(table.store(current_, i, (*read)->cell(i)));
    return {};
  }

  /// Reads the row that has the old key of the current change, if there is one.
  result<void> read_survivor(const postgres_table& table) {
    MOLDAU_TRY(await_visibility());
    const auto read = read_row_with_key(*control_, table, message_.old_row);
    if (!read && read.error().retriable()) return std::unexpected(read.error());
    if (!read) {
      return setup_.unprocessable(
          "Two rows of " + table.described.id.text() +
          " may have shared a deferrable key, and the remaining one can't be read: " + read.error().message);
    }
    if (!*read) return {};
    survivor_.resize(before_.size());
    for (std::size_t i = 0; i < survivor_.size(); ++i) {
      if (table.captured->needs(i)) MOLDAU_TRY(table.store(survivor_, i, (*read)->cell(i)));
    }
    return {};
  }

  /// Columns outside the replica identity get the values that Debezium makes up.
  result<void> convert_old_row(const postgres_table& table) {
    for (std::size_t i = 0; i < before_.size(); ++i) {
      const table_column& column = table.captured->columns()[i];
      if (!table.captured->needs(i)) continue;
      if (table.described.columns[i].is_identity) {
        MOLDAU_TRY(table.store(before_, i, message_.old_row[i]));
      } else if (!after_.empty() && table.captured->is_key(i)) {
        before_[i] = after_[i];
      } else if (column.is_nullable || !column.default_value.is_null()) {
        before_[i] = column.default_value;
      } else {
        before_[i] = column.converter.zero();
      }
    }
    return {};
  }

  /// A message of pg_logical_emit_message.
  result<void> handle_message(record_writer& to) {
    static const value type = "MESSAGE";
    if (message_.flag != at_.xid.has_value())
      return fatal("PostgreSQL has sent a message on the wrong side of a commit");
    if (message_.flag) {
      begin_change(type);
    } else {
      source_.xid = {};
      source_.time_us = wall_time_ns() / 1000;
    }
    const value source = source_.make("", "", not_in_snapshot_, message_.position);
    if (!message_.flag) pass_commit(message_.position);
    MOLDAU_TRY_ASSIGN(const bool is_wanted, prefixes_.admits(message_.name));
    if (!is_wanted) return {};
    const value transaction = to.join_transaction("message", *this);
    if (message_.flag && already_sent() == change_step::complete) return {};
    const field_converter content({.kind = field_kind::bytes}, setup_.options.modes);
    if (!message_schema_) {
      const auto named = [](const std::string& name) {
        return debezium_schema(schema_type::structure, "connector.postgresql." + name);
      };
      message_key_schema_ = named("MessageKey").field("prefix", schema::string().optional());
      message_schema_ = named("MessageValue")
                            .field("op", schema::string())
                            .field("ts_ms", schema::int64().optional())
                            .field("source", setup_.source_schema)
                            .field("transaction", transaction_block_schema())
                            .field("message", named("Message")
                                                  .field("prefix", schema::string().optional())
                                                  .field("content", content.column_schema().optional()));
    }
    const value body =
        value::structure(message_schema_.field_type(4), {message_.name, content.from_bytes(message_.content)});
    to.add({.topic = setup_.options.prefix + ".message",
            .key_schema = message_key_schema_,
            .key = value::structure(message_key_schema_, {message_.name}),
            .value_schema = message_schema_,
            .value = value::structure(message_schema_, {"m", wall_time_ns() / 1'000'000, source, transaction, body})},
           at_.to_value(), false);
    return {};
  }

  capture_setup setup_;
  /// For queries, which the replication connection can't run while it streams.
  std::unique_ptr<postgres_session> control_;
  std::unique_ptr<postgres_session> replication_;
  std::unique_ptr<postgres_session> heartbeat_session_;
  sql::access access_;
  postgres_catalog catalog_;
  postgres_source_info source_;
  name_filter prefixes_;
  value not_in_snapshot_ = "false";
  schema message_key_schema_;
  schema message_schema_;
  std::unordered_map<std::uint32_t, postgres_table> tables_;

  /// The current change, or the last commit.
  postgres_offset at_;
  /// The transaction of which a part was sent before this reader was opened, until it has been read again.
  std::optional<postgres_offset> resumed_;
  /// That transaction may still come, so no offset may be stored that doesn't mention it.
  bool is_catching_up_ = false;
  lsn end_at_open_ = 0;
  lsn received_ = 0;
  lsn confirmed_ = 0;
  /// The stored offsets that `lsn.flush.delay.ms` holds back, with their times.
  std::deque<std::pair<steady_time, lsn>> unconfirmed_;
  bool confirms_ = true;
  bool is_server_waiting_ = false;
  steady_time status_at_;
  std::optional<std::uint32_t> visible_xid_;
  /// By table and column.
  std::set<std::pair<std::uint32_t, std::size_t>> reported_placeholders_;
  std::set<std::tuple<std::uint32_t, std::size_t, std::string>> sought_labels_;

  steady_time next_table_check_;
  std::string fingerprint_;
  /// A snapshot of these tables takes over at the next end of a transaction.
  std::vector<std::uint32_t> new_tables_;
  std::vector<snapshot_request> parts_to_read_;
  /// `attachment_check::state`.
  std::string attachments_;
  bool stores_attachments_ = false;
  migration_check migrations_;
  label_watch labels_;
  /// The result of `find_new_tables` waits for the end of a transaction.
  bool has_new_check_ = false;
  bool is_finished_ = false;
  postgres_chunks chunks_;

  replication_message message_;
  std::vector<value> before_;
  std::vector<value> after_;
  std::vector<value> current_;
  std::vector<value> survivor_;
  shared_keys shared_keys_;
  bool has_placeholder_ = false;
};

}  // namespace

result<std::unique_ptr<change_reader>> open_postgres_stream(const sql::access& to, const capture_setup& setup,
                                                            const value& offset, record_writer& writer) {
  MOLDAU_TRY_ASSIGN(auto control, postgres_session::open(to, false, setup));
  auto out = std::make_unique<postgres_stream>(std::move(control), setup, to.url.database);
  MOLDAU_TRY(out->open(to, offset, writer));
  return out;
}

}  // namespace moldau::connectors::cdc
