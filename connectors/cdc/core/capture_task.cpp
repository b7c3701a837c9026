#include "cdc/core/capture_task.hpp"

#include <bit>

#include "cdc/core/setting_rules.hpp"
#include "core/values/backoff.hpp"

namespace moldau::connectors::cdc {

namespace {

std::unexpected<error> advise_new_snapshot(const error& why) {
  return fatal(
      why.message +
      ". To start over with a new snapshot, reset the connector's offsets or set snapshot.mode=when_needed"
      ". Rows that were deleted meanwhile get no record, so first delete the tables' topics and empty their copies");
}

}  // namespace

void add_setting_mistakes(std::vector<connect::config_mistake>& mistakes, const settings& with,
                          const config_definition& declared, const error* unreadable) {
  mistakes = review_settings(with, declared).refused;
  if (unreadable == nullptr) return;
  mistakes.push_back({unreadable->message.substr(0, unreadable->message.find(':')), unreadable->message});
}

result<void> capture_task::prepare(capture_options options, const config_definition& declared,
                                   connect::source_context& context, std::string_view connector, schema source_schema) {
  options_ = std::move(options);
  context_ = &context;
  note_ = std::make_unique<task_note>(context);
  source_schema_ = std::move(source_schema);
  const setting_review review = review_settings(options_.all, declared);
  if (!review.refused.empty()) return fatal(review.refused.front().message);
  for (const std::string& one : review.warnings) context.log(severity::warning, one);
  writer_.emplace(options_, connector);
  incremental_.emplace(setup(), *writer_);
  stored_offset_ = context.stored_offset(writer_->partition());
  writer_->restore_key_schemas(stored_offset_);
  if (!stored_offset_.is_null() && !context.is_exactly_once()) restarted_ms_ = wall_time_ns() / 1'000'000;
  return {};
}

result<std::vector<record>> capture_task::poll() {
  if (!pending_error_) {
    if (const result<void> done = advance(); done) {
      failures_ = 0;
    } else {
      reader_.reset();
      pending_error_ = done.error();
    }
  }
  if (pending_error_ && writer_->empty()) return classify(*std::exchange(pending_error_, std::nullopt));
  // A column may have been renamed for these records. They stay in the writer until that is known.
  if (const result<void> checked = writer_->empty() ? result<void>() : check_exclusions(); !checked) {
    return classify(checked.error());
  }
  report_whole_records();
  return writer_->take(*context_);
}

/// After a restart, the task repeats changes that the topics have. Until it has passed them, some rows are older than
/// others, so the tables have a state of the database only when the task has nothing left to read.
void capture_task::report_whole_records() {
  if (!writer_->empty() || !reader_) last_record_at_ = steady_now();
  if (writer_->last_commit_ms() > restarted_ms_) restarted_ms_ = 0;
  if (restarted_ms_ != 0 && is_streaming_ && steady_now() - last_record_at_ < std::chrono::seconds(1)) return;
  const std::optional<std::size_t> count = writer_->count_whole_records();
  // The worker takes -1 for the middle of a snapshot, in which one table may still lack the rows that another has.
  const bool is_in_snapshot = !is_streaming_ && (reader_ || pending_error_);
  if ((!count && !is_in_snapshot) || context_->is_preview()) return;
  const std::int64_t report = is_in_snapshot ? -1 : static_cast<std::int64_t>(*count);
  static_cast<void>(context_->stored_offset(
      value::map({{"moldau.whole.records", report},
                  {"moldau.unfinished.topics", value::array(incremental_->list_unfinished_topics())}})));
}

result<void> capture_task::check_exclusions() {
  if (!exclusions_.is_due(options_)) return {};
  MOLDAU_TRY_ASSIGN(const std::vector<listed_column> all, list_columns());
  return exclusions_.run(options_, all, *note_);
}

std::unexpected<error> capture_task::classify(const error& why) {
  if (why.code == position_lost && is_streaming_) {
    if (options_.snapshot != snapshot_mode::when_needed) return advise_new_snapshot(why);
    lost_position_ = why;
    return connect::retriable(why.message);
  }
  // A table may vanish between the listing and the reading.
  if (why.code == position_lost || (!why.retriable() && why.code != sql::table_changed)) return fatal(why.message);
  const std::int64_t retries_max = options_.all.integer("errors.max.retries");
  if (++failures_ > retries_max && retries_max >= 0) {
    return fatal(why.message + "; given up after " + std::to_string(retries_max) + " retries (errors.max.retries)");
  }
  return connect::retriable(why.message);
}

result<void> capture_task::advance() {
  if (!reader_) MOLDAU_TRY(open_reader());
  if (!reader_) return {};
  MOLDAU_TRY(reader_->read(*writer_));
  if (reader_->is_finished()) {
    reader_.reset();
  } else if (is_streaming_) {
    if (const value offset = reader_->resume_offset(); !offset.is_null()) MOLDAU_TRY(incremental_->advance(offset));
    add_progress();
  }
  return {};
}

/// Leaves no reader if there is nothing more to read, or the task is stopping.
result<void> capture_task::open_reader() {
  if (failures_ > 0) {
    const std::int64_t max_ms = options_.all.integer("retriable.restart.connector.wait.ms");
    if (!context_->wait_ms(values::backoff_ms(100, failures_, max_ms))) return {};
  }
  const bool is_first = writer_->last_offset().is_null();
  const value offset = is_first ? stored_offset_ : writer_->last_offset();
  const bool is_passive = context_->is_preview() || options_.snapshot == snapshot_mode::initial_only;
  is_streaming_ =
      !offset.is_null() && !is_inside_snapshot(offset) && !(is_first && options_.snapshot == snapshot_mode::always);
  if (is_streaming_ && is_passive) {
    static_cast<void>(context_->wait_ms(1000));
    return {};
  }
  if (!is_streaming_ && !context_->is_preview() && !std::exchange(has_waited_, true)) {
    if (!context_->wait_ms(options_.all.integer("snapshot.delay.ms"))) return {};
  }
  MOLDAU_TRY(check_exclusions());
  MOLDAU_TRY(incremental_->restore(offset));
  result<reader_pointer> opened = lost_position_  ? std::unexpected(*lost_position_)
                                  : is_streaming_ ? open_stream(offset)
                                                  : open_snapshot(offset, is_passive);
  if (!opened && opened.error().code == position_lost) {
    if (options_.snapshot != snapshot_mode::when_needed) return advise_new_snapshot(opened.error());
    context_->log(severity::warning,
                  opened.error().message + ". Taking a new snapshot. Rows that were deleted meanwhile get no record");
    is_streaming_ = false;
    opened = open_snapshot({}, is_passive);
  } else if (opened && is_inside_snapshot(offset) && (is_first || offset.find(new_tables_key) == nullptr)) {
    context_->log(severity::warning, "The snapshot was interrupted and starts over, so rows may be sent twice");
  }
  MOLDAU_TRY_ASSIGN(reader_, std::move(opened));
  lost_position_.reset();
  incremental_->read_from(reader_->chunks());
  reader_->confirm(stored_offset_);
  return {};
}

/// A failure doesn't stop the capture: the slot would then hold the server's log, which heartbeats are meant to
/// prevent.
void capture_task::run_heartbeat_action() {
  const std::string statement(trim(options_.all.text("heartbeat.action.query")));
  if (statement.empty()) return;
  const result<void> done = reader_->execute(statement);
  if (done) {
    heartbeat_failures_ = 0;
  } else if (!context_->is_stopping() && std::has_single_bit(++heartbeat_failures_)) {
    context_->log(severity::warning, "heartbeat.action.query has failed " + std::to_string(heartbeat_failures_) +
                                         " time(s) in a row: " + done.error().message);
  }
}

void capture_task::add_progress() {
  const steady_time now = steady_now();
  const auto is_due = [&](steady_time last, std::string_view interval_key) {
    const std::int64_t interval_ms = options_.all.integer(interval_key);
    return interval_ms > 0 && now - last >= std::chrono::milliseconds(interval_ms);
  };
  if (is_due(heartbeat_at_, "heartbeat.interval.ms")) {
    heartbeat_at_ = now;
    run_heartbeat_action();
    writer_->add_heartbeat(reader_->resume_offset());
  }
  if (!reader_->wants_checkpoint() && !is_due(checkpoint_at_, "status.update.interval.ms")) return;
  value offset = reader_->resume_offset();
  if (offset.is_null()) return;
  checkpoint_at_ = now;
  if (writer_->with_offset_entries(offset) != stored_offset_) writer_->add_checkpoint(std::move(offset));
}

result<void> capture_task::commit() {
  stored_offset_ = context_->stored_offset(writer_->partition());
  if (reader_) reader_->confirm(stored_offset_);
  return {};
}

}  // namespace moldau::connectors::cdc
