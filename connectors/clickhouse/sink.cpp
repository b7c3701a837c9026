#include "sink.hpp"

#include <algorithm>
#include <random>
#include <utility>

#include "common/deferred_put.hpp"
#include "common/sink_inspection.hpp"
#include "common/task_note.hpp"
#include "common/topic_lookup.hpp"
#include "core/values/backoff.hpp"
#include "core/values/common_settings.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::record;
using connect::severity;
using connect::topic_offset;

/// Random, so that a reset, a re-created topic or another connector never produces a token that the table has seen.
std::string random_token(std::random_device& random) {
  std::string out = "moldau";
  for (int i = 0; i < 4; ++i) out += "-" + std::to_string(random());
  return out;
}

/// A token ends with "@" and the id of its batch's topic, if that is known.
std::string_view topic_id_in(std::string_view token) {
  const std::size_t at = token.find('@');
  return at == std::string_view::npos ? "" : token.substr(at + 1);
}

std::size_t count_before(const std::vector<queued_record>& queue, std::int64_t offset) {
  const auto offset_of = [](const queued_record& one) { return one->original_offset; };
  return static_cast<std::size_t>(std::ranges::lower_bound(queue, offset, {}, offset_of) - queue.begin());
}

std::string stream_text(const stream_id& id) {
  return id.topic + "-" + std::to_string(id.partition) + " into " + id.table.sql();
}

result<void> report_positions(const sink_options& options, const sink_inspection& to) {
  if (!options.is_exactly_once) return {};
  server database(options.server);
  MOLDAU_TRY_ASSIGN(const auto positions, state_table(database, options).load_positions());
  for (const topic_offset& one : positions) to.add_position(one.topic, one.partition, one.offset);
  return {};
}

}  // namespace

connect::sink_declaration clickhouse_sink::declare(const connect::settings& given) {
  const bool marks_deletions = values::common::is_on(given, values::common::typed_values);
  return {.rows = connect::row_need::preferred,
          .text = connect::raw_values::parsed,
          .bytes = connect::raw_values::refused,
          .deletions = marks_deletions ? connect::deletion_form::marked_row : connect::deletion_form::skipped,
          .table = connect::table_origin::created_by_user,
          .allows_preview = true};
}

result<void> clickhouse_sink::start(const connect::settings& with, connect::connector_context& context) {
  if (context.is_preview()) return report_positions(sink_options::from(with), sink_inspection(context));
  for (const std::string& line : ignored_sink_keys(with)) context.log(severity::warning, line);
  return connector::start(with, context);
}

result<bool> clickhouse_sink::alter_offsets(const connect::settings& with, std::span<const topic_offset> offsets) {
  const sink_options options = sink_options::from(with);
  if (!options.is_exactly_once) return true;
  server database(options.server);
  state_table states(database, options);
  for (const topic_offset& one : offsets) MOLDAU_TRY(states.reset(one.topic, one.partition));
  return true;
}

result<void> clickhouse_sink_task::start(const connect::settings& with, connect::sink_context& context) {
  context_ = &context;
  options_ = sink_options::from(with);
  // A stored configuration may not have been validated by this version.
  if (!options_.unsupported_settings.empty()) {
    return connect::fatal("clickhouseSettings: " + options_.unsupported_settings.front());
  }
  options_.server.http.is_cancelled = [this] {
    return stop_grace_.is_over(context_->is_stopping(), std::chrono::steady_clock::now());
  };
  server_.emplace(options_.server);
  background_.emplace(options_.server);
  if (options_.is_exactly_once) states_.emplace(*server_, options_);
  return {};
}

void clickhouse_sink_task::enqueue(std::span<const record> records) {
  const record* previous = nullptr;
  std::vector<queued_record>* queue = nullptr;
  for (const record& one : records) {
    if (one.value.is_null()) {
      if (options_.rows.keeps_types && !one.key.is_null() && !std::exchange(has_warned_of_tombstones_, true)) {
        task_note(*context_).warn("tombstones", "The sink skips tombstones such as " + position_text(one) +
                                                    ", so the table keeps their rows. A deletion needs a key with "
                                                    "named fields, which the transform HoistField$Key can make");
      }
      continue;
    }
    if (previous == nullptr || one.original_partition != previous->original_partition || one.topic != previous->topic ||
        one.original_topic != previous->original_topic) {
      queue = &streams_[{one.original_topic, one.original_partition, options_.table_for(one.topic)}].queue;
    }
    previous = &one;
    // After a retriable error the worker hands over the same records again.
    while (!queue->empty() && queue->back()->original_offset >= one.original_offset) queue->pop_back();
    queue->emplace_back(one);
  }
}

bool clickhouse_sink_task::is_flush_due() {
  std::size_t count = 0;
  for (const auto& [id, one] : streams_) count += one.queue.size();
  if (count >= options_.buffer_records || failures_ > 0) return true;
  const auto now = std::chrono::steady_clock::now();
  if (!buffering_since_) buffering_since_ = now;
  return options_.buffer_time_ms > 0 && now - *buffering_since_ >= std::chrono::milliseconds(options_.buffer_time_ms);
}

result<void> clickhouse_sink_task::put(std::span<const record> records) {
  is_in_put_ = true;
  enqueue(records);
  const bool is_deferred =
      !records.empty() && options_.buffer_records == 0 && failures_ == 0 && deferred_put(*context_).request();
  result<void> done = is_flush_due() ? flush_all(is_deferred) : result<void>();
  for (auto& [id, one] : streams_) {
    for (auto at = one.queue.rbegin(); at != one.queue.rend() && at->is_lent(); ++at) at->keep_copy();
  }
  is_in_put_ = false;
  return done;
}

result<void> clickhouse_sink_task::flush_all(bool is_deferred) {
  if (auto done = write_streams(is_deferred); !done) {
    context_->retry_after_ms(values::backoff_ms(100, failures_ - 1, 12'800));
    return done;
  }
  failures_ = 0;
  buffering_since_.reset();
  return {};
}

result<void> clickhouse_sink_task::write_streams(bool is_deferred) {
  bool has_started_insert = false;
  for (auto& [id, one] : streams_) {
    if (one.queue.empty() || (in_flight_ == id && one.queue.back()->original_offset < one.state->end)) continue;
    const std::int64_t complete_until = one.queue.back()->original_offset + 1;
    MOLDAU_TRY_ASSIGN(const bool is_started, is_deferred ? start_insert(id, one) : false);
    if (!is_started) MOLDAU_TRY(flush(id, one, complete_until));
    has_started_insert = has_started_insert || is_started;
  }
  // An insert of the previous `put` must not outlast this one.
  if (!has_started_insert) MOLDAU_TRY(finish_insert());
  for (auto& [id, one] : streams_) {
    if (one.state) MOLDAU_TRY(drop_written(id, one));
  }
  return {};
}

result<bool> clickhouse_sink_task::start_insert(const stream_id& id, stream& from) {
  const auto writer = writers_.find(id.table);
  if (writer == writers_.end() || !from.state) return false;
  const std::size_t sent = count_before(from.queue, from.state->end);
  const auto records = std::span(from.queue).subspan(sent);
  if ((sent > 0 && in_flight_ != id) || records.empty() || records.size() > from.batch_rows) return false;
  std::optional<insert_request> request = writer->second.prepare(records);
  if (!request) return false;
  const std::optional<stream_id> previous = in_flight_;
  // The next state says that all earlier records are written, so it must wait for them too.
  MOLDAU_TRY_ASSIGN(const bool has_succeeded, finish_insert());
  if (!has_succeeded) return false;
  const result<bool> is_ours = begin_batch(id, from, records);
  if (!is_ours) ++failures_;
  if (!is_ours || !*is_ours) return is_ours;
  request->settings.emplace(token_setting, from.state->token);
  background_->start(*std::move(request));
  in_flight_ = id;
  // Only now, so that the server doesn't wait while the records are freed.
  if (previous) MOLDAU_TRY(drop_written(*previous, streams_.at(*previous)));
  return true;
}

result<bool> clickhouse_sink_task::finish_insert() {
  if (!in_flight_) return true;
  const stream_id id = *std::exchange(in_flight_, std::nullopt);
  stream& from = streams_.at(id);
  const result<void> inserted = background_->wait(options_.server.http.is_cancelled);
  if (inserted) {
    from.state->begin = from.state->end;
    from.has_unrecorded_success = true;
    from.batch_rows = std::min(from.batch_rows * 2, batch_rows_max);
  } else {
    MOLDAU_TRY(flush(id, from, 0, inserted.error()));
  }
  deferred_put(*context_).confirm();
  return inserted.has_value();
}

result<std::vector<topic_offset>> clickhouse_sink_task::pre_commit(std::vector<topic_offset> handed_over) {
  if (is_in_put_) return connect::fatal("The task failed while it was taking records");
  for (topic_offset& safe : handed_over) {
    const std::int64_t complete_until = safe.offset;
    for (auto at = streams_.lower_bound({safe.topic, safe.partition, {}});
         at != streams_.end() && at->first.topic == safe.topic && at->first.partition == safe.partition; ++at) {
      auto& [id, one] = *at;
      if (count_before(one.queue, complete_until) > 0 && !context_->is_stopping()) {
        MOLDAU_TRY(flush(id, one, complete_until));
      }
      if (!one.queue.empty()) safe.offset = std::min(safe.offset, one.queue.front()->original_offset);
      if (!states_ || !one.state || !one.has_unrecorded_success || context_->is_stopping()) continue;
      // Keeps a task that comes back late from repeating this batch after the table has forgotten its token.
      batch_state next = *one.state;
      ++next.step;
      if (const auto done = advance(id, one, next); !done) context_->log(severity::warning, done.error().message);
    }
  }
  buffering_since_.reset();
  return handed_over;
}

void clickhouse_sink_task::close(std::span<const topic_offset> partitions) {
  for (const topic_offset& one : partitions) {
    if (in_flight_ && in_flight_->topic == one.topic && in_flight_->partition == one.partition) abandon_insert();
    std::erase_if(streams_, [&](const auto& entry) {
      return entry.first.topic == one.topic && entry.first.partition == one.partition;
    });
  }
}

void clickhouse_sink_task::abandon_insert() {
  if (std::exchange(in_flight_, std::nullopt)) background_->cancel();
}

result<void> clickhouse_sink_task::flush(const stream_id& id, stream& from, std::int64_t complete_until,
                                         std::optional<error> failure) {
  MOLDAU_TRY(finish_insert());
  auto done = write_queue(id, from, complete_until, std::move(failure));
  if (!done && done.error().code == errc::not_found && options_.drops_without_table) {
    context_->log(severity::warning, "Dropped " + std::to_string(from.queue.size()) +
                                         " records (suppressTableExistenceException). " + done.error().message);
    from.queue.clear();
    writers_.erase(id.table);
    return {};
  }
  if (!done) ++failures_;
  return done;
}

result<table_writer*> clickhouse_sink_task::writer_for(const table_name& name) {
  if (const auto found = writers_.find(name); found != writers_.end()) return &found->second;
  MOLDAU_TRY_ASSIGN(table_definition table, read_table(*server_, name));
  if (states_) {
    MOLDAU_TRY(check_deduplication(*server_, table));
    // ClickHouse Cloud, whose engines are called Shared, replicates every table by itself.
    if (const auto ready = states_->prepare(table.engine.starts_with("Replicated")); !ready) {
      return ready.error().retriable() ? std::unexpected(ready.error()) : connect::fatal(ready.error().message);
    }
  }
  return &writers_.try_emplace(name, *server_, options_, *context_, std::move(table)).first->second;
}

result<void> clickhouse_sink_task::write_queue(const stream_id& id, stream& from, std::int64_t complete_until,
                                               std::optional<error> failure) {
  MOLDAU_TRY_ASSIGN(table_writer* const writer, writer_for(id.table));
  if (!from.state) {
    MOLDAU_TRY_ASSIGN(batch_state stored, states_ ? states_->load(id) : batch_state());
    if (count_before(from.queue, stored.begin) > 0) {
      // After a mere crash, the table may be empty because its rows have expired.
      MOLDAU_TRY(states_->forget_if_empty(id, stored, [&] {
        const topic_lookup topics(*context_);
        return topics.is_at_start(id.topic, id.partition, topics.group_offset(id.topic, id.partition).value_or(0));
      }));
      MOLDAU_TRY_ASSIGN(stored, states_->load(id));
    }
    adopt(id, from, std::move(stored));
  }
  batch_state& state = from.state.value();
  while (true) {
    MOLDAU_TRY(drop_written(id, from));
    if (from.queue.empty()) return {};
    const std::size_t count = count_before(from.queue, state.end);
    // Also after a restart behind the stored batch: offsets are only committed past a batch that was written.
    if (count == 0) {
      failure.reset();
      MOLDAU_TRY(begin_batch(id, from, std::span(from.queue).first(std::min(from.queue.size(), from.batch_rows))));
      continue;
    }
    // A part of the batch would use up the token of the whole.
    if (std::max(complete_until, from.queue.back()->original_offset + 1) < state.end) return {};

    const auto inserted =
        writer->insert(std::span(from.queue).first(count), state.token, std::exchange(failure, std::nullopt));
    if (inserted) {
      from.batch_rows = std::min(from.batch_rows * 2, batch_rows_max);
    } else if (inserted.error().code != errc::invalid_record) {
      return inserted;
    } else if (count > 1) {
      // The server has written nothing of this batch, so a shorter one may replace it.
      from.batch_rows = count / 2;
      MOLDAU_TRY(begin_batch(id, from, std::span(from.queue).first(from.batch_rows)));
      continue;
    } else {
      const record& refused = *from.queue.front();
      MOLDAU_TRY(
          context_->report(refused, {errc::invalid_record, position_text(refused) + " can't be written to " +
                                                               id.table.sql() + ": " + inserted.error().message}));
    }
    from.queue.erase(from.queue.begin(), from.queue.begin() + static_cast<std::ptrdiff_t>(count));
    state.begin = state.end;
    from.has_unrecorded_success = true;
  }
}

result<void> clickhouse_sink_task::drop_written(const stream_id& id, stream& from) {
  const batch_state& state = from.state.value();
  if (count_before(from.queue, state.end) > 0 &&
      are_different_topics(topic_id_in(state.token), topic_lookup(*context_).topic_id(id.topic, id.partition))) {
    return connect::fatal("The stored offsets of " + stream_text(id) +
                          " belong to another topic of this name. Stop the connector, reset its offsets and resume it");
  }
  for (const queued_record& one : std::span(from.queue).first(count_before(from.queue, state.end))) {
    if (one->timestamp_ms.value_or(-1) <= state.timestamp_max_ms) continue;
    return connect::fatal(position_text(*one) + " is newer than the record that was written from this offset to " +
                          id.table.sql() +
                          ", so the topic was probably replaced. Stop the connector, reset its offsets and resume it");
  }
  const auto written = static_cast<std::ptrdiff_t>(count_before(from.queue, state.begin));
  from.queue.erase(from.queue.begin(), from.queue.begin() + written);
  return {};
}

result<bool> clickhouse_sink_task::begin_batch(const stream_id& id, stream& from,
                                               std::span<const queued_record> records) {
  batch_state next = from.state.value();
  ++next.step;
  next.begin = records.front()->original_offset;
  next.end = records.back()->original_offset + 1;
  next.token = random_token(random_);
  if (const std::string topic_id = topic_lookup(*context_).topic_id(id.topic, id.partition); !topic_id.empty()) {
    next.token += "@" + topic_id;
  }
  for (const queued_record& one : records)
    next.timestamp_max_ms = std::max(next.timestamp_max_ms, one->timestamp_ms.value_or(-1));
  MOLDAU_TRY(advance(id, from, next));
  return from.state->token == next.token;
}

result<void> clickhouse_sink_task::advance(const stream_id& id, stream& from, const batch_state& next) {
  MOLDAU_TRY_ASSIGN(batch_state latest, states_ ? states_->advance(id, next) : next);
  from.has_unrecorded_success = false;
  if (latest.epoch != next.epoch) {
    return connect::fatal("The offsets of " + stream_text(id) + " were reset while this task was running. Restart it");
  }
  if (latest.token == next.token) {
    from.state = std::move(latest);
  } else {
    adopt(id, from, std::move(latest));
  }
  return {};
}

void clickhouse_sink_task::adopt(const stream_id& id, stream& from, batch_state stored) {
  if (count_before(from.queue, stored.begin) > 0) {
    context_->log(severity::warning, stream_text(id) + ": skipping the records before offset " +
                                         std::to_string(stored.begin) +
                                         ", which were written earlier. To write them again, reset the connector's "
                                         "offsets with 'moldau connect offsets'");
    task_note(*context_).set_skipped(id.topic, id.partition, stored.begin);
  }
  if (stored.has_open_batch() && count_before(from.queue, stored.end) > 0) {
    context_->log(severity::info, stream_text(id) + ": repeating the unconfirmed batch of offsets " +
                                      std::to_string(stored.begin) + " to " + std::to_string(stored.end - 1) +
                                      " with its deduplication token");
  }
  from.state = std::move(stored);
}

}  // namespace moldau::connectors::clickhouse
