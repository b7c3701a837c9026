#include "cdc/core/incremental_snapshot.hpp"

#include "common/assert.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/json.hpp"

namespace moldau::connectors::cdc {

namespace {

// Keys of the offset. The first four are Debezium's, whose position is a serialized Java object and can't be used.
constexpr std::string_view requests_key = "incremental_snapshot_collections";
constexpr std::string_view request_table_key = "incremental_snapshot_collections_id";
constexpr std::string_view request_filter_key = "incremental_snapshot_collections_additional_condition";
constexpr std::string_view request_surrogate_key = "incremental_snapshot_collections_surrogate_key";
constexpr std::string_view request_resent_key = "moldau_resent";
constexpr std::string_view request_truncates_key = "moldau_truncates";
constexpr std::string_view chunk_position_key = "moldau_chunk_position";
constexpr std::string_view paused_key = "moldau_snapshot_paused";
constexpr std::string_view signals_key = "moldau_signals";

constexpr std::chrono::milliseconds chunk_retry_interval{100};
constexpr std::chrono::seconds first_wait_report{10};

std::string key_identity(const value& key) {
  return values::to_json(value::array(key.items()));
}

/// Equal for two versions of a table whose records can replace one another.
std::string record_shape(const captured_table& table) {
  std::string out;
  for (std::size_t i = 0; i < table.columns().size(); ++i) {
    const table_column& column = table.columns()[i];
    if (!table.needs(i)) continue;
    out += column.name + ' ' + std::to_string(static_cast<int>(column.converter.type().kind));
    if (column.converter.type().kind == field_kind::decimal) out += '.' + std::to_string(column.converter.type().scale);
  }
  for (const std::size_t column : table.key_columns()) out += ' ' + table.columns()[column].name;
  return out;
}

result<value> stored_list(const value& offset, std::string_view key) {
  if (offset[key].is_null()) return value();
  result<value> out = values::parse_json(offset[key].text());
  if (out && out->kind() == value_kind::array) return out;
  if (key == requests_key && !offset[key].text().starts_with('[')) {
    // Debezium 1 separates the tables' names by commas.
    std::vector<value> tables;
    for (std::string_view rest = offset[key].text(); !rest.empty();) {
      tables.push_back(value::map({{request_table_key, take_until(rest, ',')}}));
    }
    return value::array(tables);
  }
  return fatal("The connector's stored offset has a malformed " + std::string(key));
}

/// The captured tables other than the signal table.
result<std::vector<table_names>> list_table_names(chunk_source& source, const capture_options& options) {
  MOLDAU_TRY_ASSIGN(const std::vector<table_id> captured, source.list_tables());
  std::vector<table_names> out;
  for (const table_id& one : captured) {
    if (options.is_signal_table(one)) continue;
    out.push_back({one.text()});
    for (const table_id& ancestor : source.ancestors_of(one)) out.back().push_back(ancestor.text());
  }
  return out;
}

value stored_json(const std::vector<value>& items) {
  return items.empty() ? value() : value(values::to_json(value::array(items)));
}

}  // namespace

incremental_snapshot::incremental_snapshot(const capture_setup& setup, record_writer& to) : setup_(setup), writer_(to) {
  to.set_observer(this);
  if (!setup.options.signal_path.empty()) file_.emplace(setup.options.signal_path);
}

result<void> incremental_snapshot::restore(const value& offset) {
  source_ = nullptr;
  forget_progress();
  MOLDAU_TRY_ASSIGN(const value signals, stored_list(offset, signals_key));
  signals_.assign(signals.items().begin(), signals.items().end());
  MOLDAU_TRY_ASSIGN(const value requests, stored_list(offset, requests_key));
  requests_.clear();
  for (const value& one : requests.items()) {
    requests_.push_back({.table = std::string(one[request_table_key].text()),
                         .filter = std::string(one[request_filter_key].text()),
                         .surrogate_key = std::string(one[request_surrogate_key].text()),
                         .is_marked_as_resent = one[request_resent_key].boolean(),
                         .truncates = one[request_truncates_key].boolean()});
  }
  position_ = chunk_position::from_json(offset[chunk_position_key].text());
  is_paused_ = offset[paused_key].boolean();
  if (!requests_.empty()) {
    setup_.context.log(severity::info, "The incremental snapshot of " + requests_.front().table +
                                           (is_paused_ ? " is paused" : " continues"));
  }
  store_state();
  needs_checkpoint_ = false;
  return {};
}

void incremental_snapshot::store_state() {
  const auto or_null = [](const std::string& text) { return text.empty() ? value() : value(text); };
  std::vector<value> requests;
  for (const snapshot_request& one : requests_) {
    std::vector<value::entry> entries = {{request_table_key, one.table},
                                         {request_filter_key, or_null(one.filter)},
                                         {request_surrogate_key, or_null(one.surrogate_key)}};
    if (one.is_marked_as_resent) entries.emplace_back(request_resent_key, true);
    if (one.truncates) entries.emplace_back(request_truncates_key, true);
    requests.push_back(value::map(entries));
  }
  is_paused_ = is_paused_ && !requests_.empty();
  writer_.set_offset_entry(requests_key, stored_json(requests));
  writer_.set_offset_entry(signals_key, stored_json({signals_.begin(), signals_.end()}));
  writer_.set_offset_entry(paused_key, is_paused_ ? value(true) : value());
  writer_.set_offset_entry(chunk_position_key, position_.after.empty() ? value() : value(position_.to_json()));
  needs_checkpoint_ = true;
}

std::vector<value> incremental_snapshot::list_unfinished_topics() const {
  std::vector<value> out;
  for (const snapshot_request& one : requests_) {
    const std::string table = without_quotes(one.table);
    std::string_view name = table;
    const std::string space(take_until(name, '.'));
    out.emplace_back(topic_name(join({setup_.options.prefix, space, std::string(name)}, setup_.options.delimiter)));
  }
  return out;
}

bool incremental_snapshot::is_due() const {
  if (source_ == nullptr) return false;
  if (file_ && steady_now() >= file_check_at_) return true;
  if (signals_.empty() && (!is_reading() || (chunk_ && !source_->has_passed_watermark()))) return false;
  return steady_now() >= retry_at_;
}

result<void> incremental_snapshot::advance(const value& stream_offset) {
  MOLDAU_CONNECTOR_ASSERT(source_ != nullptr && !stream_offset.is_null());
  if (file_) read_signal_file();
  result<void> done;
  if (steady_now() >= retry_at_) {
    done = execute_signals();
    if (done && is_reading() && !chunk_) done = read_chunk();
  }
  if (!done && done.error().code == sql::database_busy) {
    retry_at_ = steady_now() + chunk_retry_interval;
    report_wait(done.error().message);
    done = {};
  } else if (done && chunk_ && signals_.empty()) {
    if (source_->has_passed_watermark()) {
      send_chunk(stream_offset);
    } else {
      report_wait("The stream hasn't caught up with the database yet");
    }
  }
  if (std::exchange(needs_checkpoint_, false)) writer_.add_checkpoint(stream_offset);
  return done;
}

void incremental_snapshot::report_wait(const std::string& reason) {
  if (!waiting_since_) {
    waiting_since_ = steady_now();
    report_after_ = first_wait_report;
  }
  if (steady_now() - *waiting_since_ < report_after_) return;
  report_after_ *= 2;
  setup_.warn("The incremental snapshot is waiting. " + reason);
}

void incremental_snapshot::read_signal_file() {
  // The worker has stored the checkpoint of the last poll, which has these signals.
  const result<void> erased = file_->erase_read();
  if (erased && steady_now() < file_check_at_) return;
  file_check_at_ = steady_now() + std::chrono::milliseconds(setup_.options.all.integer("signal.poll.interval.ms"));
  const result<std::vector<value>> found = erased ? file_->read() : std::unexpected(erased.error());
  const std::string why = found ? "" : found.error().message;
  if (why != std::exchange(file_error_, why) && !found) {
    setup_.context.log(severity::error, "No signal of signal.file is executed. " + why);
  }
  if (!found || found->empty()) return;
  signals_.insert(signals_.end(), found->begin(), found->end());
  store_state();
}

void incremental_snapshot::observe_signal(std::span<const value> row) {
  if (row.size() != 3) {
    setup_.context.log(severity::error, "A signal is ignored, because " + setup_.options.signal_table +
                                            " doesn't have exactly the three columns id, type and data");
    return;
  }
  // Debezium's watermarks.
  if (row[1].text().starts_with("snapshot-window-")) return;
  signals_.push_back(value::map({{"id", row[0]}, {"type", row[1]}, {"data", row[2]}}));
  store_state();
}

result<void> incremental_snapshot::execute_signals() {
  while (!signals_.empty()) {
    if (const result<void> done = execute(signals_.front()); !done) {
      if (done.error().retriable()) return done;
      setup_.context.log(severity::error, "The signal " + values::to_json(signals_.front()["id"]) + " is ignored. " +
                                              done.error().message);
    }
    signals_.pop_front();
    store_state();
  }
  return {};
}

result<void> incremental_snapshot::execute(const value& signal) {
  const std::string type(trim(signal["type"].text()));
  MOLDAU_TRY_ASSIGN(const value data, signal_data(signal));
  if (type == "stop-snapshot") return stop(data);
  if (type == "log") {
    setup_.context.log(severity::info, "Signal: " + std::string(data["message"].text()));
  } else if (type == "pause-snapshot" || type == "resume-snapshot") {
    if (requests_.empty()) return fatal("No incremental snapshot is running");
    is_paused_ = type == "pause-snapshot";
    chunk_.reset();
    waiting_since_.reset();
    setup_.context.log(severity::info,
                       is_paused_ ? "The incremental snapshot is paused" : "The incremental snapshot continues");
  } else if (type == "execute-snapshot") {
    // The signal's own transaction may have created the table.
    MOLDAU_TRY(source_->check_visibility());
    MOLDAU_TRY_ASSIGN(const std::vector<table_names> captured, list_table_names(*source_, setup_.options));
    MOLDAU_TRY_ASSIGN(const requested_tables order, parse_execute_signal(data, captured));
    if (!order.unmatched.empty()) {
      setup_.warn("These names in the signal " + values::to_json(signal["id"]) +
                  " match no table that is captured and requested: " + join(order.unmatched));
    }
    requests_.insert(requests_.end(), order.requests.begin(), order.requests.end());
  } else {
    return fatal("Its type " + type + " is unknown");
  }
  return {};
}

result<void> incremental_snapshot::stop(const value& data) {
  MOLDAU_TRY_ASSIGN(const std::vector<table_names> captured, list_table_names(*source_, setup_.options));
  std::deque<snapshot_request> kept;
  std::vector<std::string> stopped;
  for (const snapshot_request& one : requests_) {
    const auto found =
        std::ranges::find_if(captured, [&](const table_names& each) { return each.front() == one.table; });
    MOLDAU_TRY_ASSIGN(const bool is_stopped,
                      stops_table(data, found == captured.end() ? table_names{one.table} : *found));
    if (is_stopped) {
      stopped.push_back(one.table);
    } else {
      kept.push_back(one);
    }
  }
  if (stopped.empty()) return fatal("No incremental snapshot of those tables is running");
  if (stopped.front() == requests_.front().table) forget_progress();
  requests_ = std::move(kept);
  setup_.context.log(severity::info, "The incremental snapshot of " + join(stopped) + " is stopped");
  return {};
}

void incremental_snapshot::request_snapshot(snapshot_request request) {
  // A series of migrations needs only one snapshot, unless that has begun.
  const bool has_begun = chunk_ || !position_.after.empty();
  if (std::find(requests_.begin() + (has_begun && !requests_.empty() ? 1 : 0), requests_.end(), request) !=
      requests_.end())
    return;
  requests_.push_back(std::move(request));
  store_state();
}

result<queried_chunk> incremental_snapshot::query_next_chunk() {
  const snapshot_request& request = requests_.front();
  MOLDAU_TRY(source_->check_visibility());
  if (!table_) {
    MOLDAU_TRY_ASSIGN(const std::vector<table_id> captured, source_->list_tables());
    auto found = std::ranges::find(captured, request.table, &table_id::text);
    if (found == captured.end()) found = std::ranges::find(captured, without_quotes(request.table), &table_id::text);
    if (found == captured.end()) return fatal("It no longer exists or isn't captured");
    table_ = *found;
  }
  return query_chunk(*source_, *table_, request, position_,
                     setup_.options.all.integer("incremental.snapshot.chunk.size"));
}

result<void> incremental_snapshot::read_chunk() {
  result<queried_chunk> read = query_next_chunk();
  if (!read) {
    if (read.error().retriable()) return std::unexpected(read.error());
    // The request is in the offset, so a failed task would fail again at each restart.
    setup_.context.log(severity::error, "The incremental snapshot of " + requests_.front().table +
                                            " has failed and is incomplete. " + read.error().message);
    setup_.report_stale_copies(requests_.front().table, "couldn't be read again. " + read.error().message);
    finish_table();
    return {};
  }
  held_chunk held{.table = read->table, .source = source_->source(), .end = read->end, .is_last = read->is_last};
  // The snapshot reads again whatever the stream has sent of the new table so far.
  if (requests_.front().truncates && position_.after.empty()) writer_.add_truncation(*held.table, held.source);
  for (const text_row& cells : read->rows) {
    held_row& row = held.rows.emplace_back();
    row.values.resize(held.table->columns().size());
    MOLDAU_TRY(source_->convert(cells, row.values));
    held.table->admit(row.values);
    if (read->has_unique_order) row.key = key_texts(cells, held.end.last.size());
    held.by_key[key_identity(held.table->key_of(row.values))].push_back(held.rows.size() - 1);
  }
  chunk_ = std::move(held);
  return {};
}

void incremental_snapshot::observe_change(const captured_table& table, const value& key, bool is_whole) {
  if (!chunk_ || table.id() != chunk_->table->id()) return;
  if (!chunk_->checked_schema.is(table.envelope_schema())) {
    if (record_shape(table) != record_shape(*chunk_->table)) return chunk_.reset();
    chunk_->checked_schema = table.envelope_schema();
  }
  const auto found = chunk_->by_key.extract(key_identity(key));
  if (!found) return;
  for (const std::size_t index : found.mapped()) {
    held_row& row = chunk_->rows[index];
    // The change can't replace the row if it lacks a value or may belong to another row. It follows the row then.
    if (!is_whole || !table.has_unique_record_key()) send_row(row, {});
    row.values.clear();
  }
}

void incremental_snapshot::observe_truncation(const captured_table& table) {
  if (chunk_ && table.id() == chunk_->table->id()) chunk_.reset();
}

void incremental_snapshot::send_row(held_row& row, const value& offset) {
  if (row.values.empty()) return;
  const captured_table& table = *chunk_->table;
  record& sent = writer_.add_read(table, table.key_of(row.values), table.value_of(row.values), chunk_->source, offset);
  if (requests_.front().is_marked_as_resent)
    sent.headers.push_back({std::string(values::resent_header), schema::string(), "true"});
  row.values.clear();
  ++sent_count_;
}

void incremental_snapshot::send_chunk(const value& stream_offset) {
  waiting_since_.reset();
  held_chunk& chunk = *chunk_;
  const auto move_to = [&](const std::vector<std::string>& key) {
    position_ = {.order = chunk.end.order, .after = key, .last = chunk.end.last};
    writer_.set_offset_entry(chunk_position_key, position_.to_json());
  };
  for (; chunk.next < chunk.rows.size(); ++chunk.next) {
    if (writer_.is_full()) return;
    held_row& row = chunk.rows[chunk.next];
    const std::vector<std::string>& key = chunk.next + 1 == chunk.rows.size() ? chunk.end.after : row.key;
    if (!key.empty()) move_to(key);
    send_row(row, stream_offset);
  }
  if (!chunk.is_last) return chunk_.reset();
  setup_.context.log(severity::info, "The incremental snapshot of " + requests_.front().table + " is complete, after " +
                                         std::to_string(sent_count_) + " rows since it began or continued");
  finish_table();
}

void incremental_snapshot::forget_progress() {
  table_.reset();
  position_ = {};
  chunk_.reset();
  sent_count_ = 0;
  waiting_since_.reset();
}

void incremental_snapshot::finish_table() {
  requests_.pop_front();
  forget_progress();
  store_state();
}

}  // namespace moldau::connectors::cdc
