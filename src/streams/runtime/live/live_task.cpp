#include "streams/runtime/live/live_task.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/base/assert.hpp"
#include "streams/runtime/checks/abandoned_topics.hpp"
#include "streams/runtime/checks/processor_keys.hpp"
#include "streams/runtime/commit/store_formats.hpp"
#include "streams/runtime/task/failures.hpp"
#include "streams/runtime/task/written_time.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/saturated.hpp"
#include "streams/state/timed_store.hpp"
#include "streams/topology/text_key_serde.hpp"

namespace moldau::streams {
namespace {

/// In a backlog, the watermarks move this often, so that the stores can expire their rows.
constexpr std::uint64_t records_per_watermark = 4'096;

/// A backlog could fill the stores beyond the limit of `warn_of_shared_processor_keys` before the first interval ends.
constexpr std::uint64_t first_checked_records = 256;
constexpr std::chrono::seconds processor_key_check_interval{5};

/// The brokers' default of `message.timestamp.after.max.ms`, so they take the results of every accepted record.
constexpr std::int64_t future_time_max_ms = 3'600'000;

/// Retention would delete the change of an open window with an old event time at once. So its record gets the wall
/// clock's time, and this header has the row's (int64).
constexpr std::string_view row_time_header = "moldau.time";

std::int64_t row_time_of(const record_view& change) {
  if (change.headers.size() != 1 || change.headers.front().key != row_time_header) return change.timestamp_ms;
  const bytes_view bytes = change.headers.front().value.value_or(bytes_view());
  return bytes.size() == sizeof(std::int64_t) ? number_at<std::int64_t>(bytes, 0) : change.timestamp_ms;
}

bool has_stores_on_disk(const thread_services& with, task_id task) {
  return std::ranges::any_of(with.plan.stores_of(task), [](const store_spec* store) { return !store->in_memory; });
}

/// Null unless the keys may be integers.
const text_key_serde* find_text_keys(const topology_parts& parts, const task::input& from) {
  const source_spec& source = task::source_of(from).source;
  return source.topics.empty() ? nullptr : find_text_keys(parts, source.topics.front(), source.key);
}

}  // namespace

result<std::unique_ptr<live_task>> live_task::open(task_id id, thread_services& with, sender& output,
                                                   std::int64_t committed_time_ms) {
  std::unique_ptr<live_task> out(new live_task(with, output, committed_time_ms));
  out->facts_ = facts_of(with.plan.parts(), with.plan.stores_of(id));
  add_store_placements(with, id, out->facts_);
  out->facts_.written_topics = find_written_topics(with.plan, id);
  if (has_stores_on_disk(with, id)) {
    MOLDAU_TRY_ASSIGN(out->storage_, with.storage.open(id, with.caches, [self = out.get()](const error& why) {
      self->fail_storage(why);
    }));
  } else {
    out->storage_ = make_memory_storage();
  }
  try {
    out->core_.emplace(id, with.plan.parts(), with.plan.groups[static_cast<std::size_t>(id.subtopology)],
                       static_cast<task_surroundings&>(*out));
  } catch (...) {
    return fail(errc::invalid_argument,
                fmt::format("the processors of task {} can't be made: {}", to_string(id), current_exception_text()));
  }
  if (with.plan.parts().watermark_idle_ms) out->watermarks_.emplace(with, *out->core_);
  if (out->watermarks_ || !with.plan.table_loads.empty()) {
    out->order_.emplace(with, *out->core_, out->watermarks_ ? &*out->watermarks_ : nullptr);
  }
  if (out->storage_failure_) out->core_->fail(*out->storage_failure_);
  return out;
}

void live_task::fail_storage(const error& why) {
  if (!storage_failure_) storage_failure_ = why;
  if (core_) core_->fail(why);
}

void live_task::check_storage(const result<void>& outcome) {
  if (!outcome) fail_storage(outcome.error());
}

store_parts live_task::parts_of(task_id task, const store_spec& store) {
  row_map& rows = store.in_memory ? in_memory_[store.name] : storage_->rows_of(store);
  rows_[store.name] = &rows;
  std::string topic = with_.plan.changelog_of(store);
  if (topic.empty()) {
    if (!store.in_memory) defers_saving_ = false;
    return {.rows = rows, .log = no_log_};
  }
  logged_store& log = logs_[store.name];
  log.changelog = {std::move(topic), partition_id(task.partition)};
  log.is_input = !store.source_topic.empty();
  log.is_in_memory = store.in_memory;
  log.expires = store.topic_settings.contains("retention.ms");
  if (!store.in_memory) log.checkpoint = storage_->checkpoint_of(store.name).value_or(store_checkpoint());
  log.saved_position = log.checkpoint.position;
  log.restore_time_max_ms = committed_time_ms_;
  if (log.is_input) return {rows, no_log_};
  log.changes = rows.changes();
  const bool logs_from_rows = log.changes != nullptr;
  if (!logs_from_rows) log.changes = &log.buffer;
  return {.rows = rows,
          .log = logs_from_rows ? static_cast<change_log&>(no_log_) : log.buffer,
          .position = log.checkpoint.position,
          .committed_time_ms = committed_time_ms_,
          .logs_from_rows = logs_from_rows,
          .latest_committed_time_ms = &log.restore_time_max_ms};
}

void live_task::add_input(const topic_partition& partition, const client::committed_offset& start, offset end) {
  const std::string topic = with_.plan.input_of(partition.topic).value().topic;
  const topology_parts& parts = with_.plan.parts();
  task::input& from = *core_->find_input(topic);
  task_queue& queue = queues_.try_emplace(partition, from, partition, start, end).first->second;
  if (!with_.is_exactly_once()) from.replay_end = end;
  if (watermarks_) queue.progress = &watermarks_->add_input(topic);
  const task_commit commit = read_commit(parts, partition.topic, start.metadata);
  if (order_) order_->add_input(queue, commit.input.taken);
  queue.placement.emplace(with_, *core_, from, key_placement{commit.input.key_placement});
  queue.keys.emplace(parts, *core_, from, has_sibling_tasks(), with_.held->keys(), with_.plan.application_id);
  if (const auto split = queue.keys->find_refusal(commit.input)) core_->fail({errc::invalid_record, split->message});
  core_->set_partition_time(topic, std::max(commit.input.time_ms, commit.restore_time_ms));
  // The end of a wait must count as a change.
  if (commit.program.batch_steps) facts_.batch_steps = commit.program.batch_steps;
  for (const auto& [id, store] : commit.program.stores) {
    if (store.has_sorted_records) facts_.stores[id].has_sorted_records = true;
  }
  core_->add_committed_times(commit.times);
  follow_commit(partition.topic, commit);
}

void live_task::note_reset(bool is_rewound) {
  was_reset_ = true;
  if (!is_rewound || !watermarks_) return;
  for (const auto& [partition, queue] : queues_) queue.progress->valid_from = queue.initial_end();
}

void live_task::follow_commit(std::string_view topic, const task_commit& committed) {
  if (committed.input.has_integer_keys) {
    const task::input& from = *core_->find_input(with_.plan.input_of(topic).value().topic);
    if (const text_key_serde* keys = find_text_keys(with_.plan.parts(), from)) keys->set_integers(true);
  }
  committed_time_ms_ = std::max(committed_time_ms_, committed.restore_time_ms);
  core_->release_joined_windows(committed.times);
  for (auto& [name, log] : logs_) {
    log.open_from_ms = std::max(log.open_from_ms, committed.times.of(name).open_from_ms);
    log.restore_time_max_ms = committed_time_ms_;
    const auto* const windows = dynamic_cast<const timed_store*>(core_->find_store(name));
    if (windows == nullptr || log.open_from_ms == operator_time::none_ms) continue;
    // A shorter grace period shortens the retention too. That must not expire the windows that were open at the commit.
    const std::int64_t retention_ms = windows->timed_contents().retention_ms;
    log.restore_time_max_ms = std::min(committed_time_ms_, add_saturated(log.open_from_ms, retention_ms - 1));
  }
}

bool live_task::is_replaying() const {
  return has_earlier_run_ &&
         !std::ranges::all_of(queues_, [](const auto& each) { return each.second.has_passed_initial_end(); });
}

bool live_task::is_restored() const {
  return std::ranges::all_of(logs_, [](const auto& each) { return each.second.is_restored(); });
}

void live_task::restore(const std::string& store, const client::record_batch& batch) {
  if (is_bulk_restore_) storage_->set_restoring(true);
  logged_store& log = logs_.at(store);
  state_store& into = *core_->find_store(store);
  const task::input* source =
      log.is_input ? core_->find_input(with_.plan.inputs.at(log.changelog.topic).topic) : nullptr;
  try {
    for (const record_view& record : batch) {
      if (record.offset.value() >= log.restore_end) break;
      if (!record.key || record.offset.value() < log.checkpoint.position) continue;
      std::int64_t timestamp_ms = log.expires ? row_time_of(record) : record.timestamp_ms;
      bytes_view key = *record.key;
      if (source != nullptr) {
        // The table never held the records that its source left out.
        timestamp_ms = core_->time_if_readable(*source, record);
        if (timestamp_ms < 0) continue;
        key = task::rewrite_key(*source, key);
      }
      into.restore({.key = key, .value = record.value, .timestamp_ms = timestamp_ms, .headers = record.headers});
      ++with_.counts.records.restored;
    }
  } catch (...) {
    return core_->fail(
        {errc::invalid_record, fmt::format("store {} can't be restored: {}", store, current_exception_text())});
  }
  log.checkpoint.position = std::clamp(batch.next_offset().value(), log.checkpoint.position, log.restore_end);
}

std::map<std::string, store_checkpoint> live_task::checkpoints_on_disk() const {
  std::map<std::string, store_checkpoint> checkpoints;
  for (const auto& [name, log] : logs_) {
    if (!log.is_in_memory) checkpoints[name] = log.checkpoint;
  }
  return checkpoints;
}

void live_task::save_stores() {
  if (failure()) return;
  const std::map<std::string, store_checkpoint> checkpoints = checkpoints_on_disk();
  check_storage(storage_->commit(checkpoints));
  has_unsaved_commits_ = false;
  if (failure()) return;
  for (const auto& [name, checkpoint] : checkpoints) logs_.at(name).saved_position = checkpoint.position;
}

void live_task::end_bulk_restore() {
  if (std::exchange(is_bulk_restore_, false)) storage_->set_restoring(false);
}

void live_task::start() {
  MOLDAU_ASSERT(is_restored());
  checkpoint();
  storage_->set_restoring(false);
  if (order_ && !failure()) order_->start();
  const auto has_committed = [](const auto& each) { return !each.second.start().metadata.empty(); };
  if (watermarks_) watermarks_->start(std::ranges::any_of(queues_, has_committed));
  if (!failure()) core_->start();
  // A reset must take effect only once.
  if (was_reset_) commit_all_partitions();
}

bool live_task::has_records() const {
  return std::ranges::any_of(queues_, [](const auto& each) { return each.second.buffered() > 0; });
}

bool live_task::is_caught_up() const {
  return !has_records() && std::ranges::all_of(queues_, [](const auto& each) { return each.second.is_at_end(); });
}

/// The queue whose head is the oldest, once every queue has one or has had its chance.
task_queue* live_task::choose_queue() {
  task_queue* oldest = nullptr;
  std::int64_t oldest_ms = 0;
  // Most tasks read one topic.
  if (queues_.size() == 1) return queues_.begin()->second.buffered() > 0 ? &queues_.begin()->second : nullptr;
  if (!has_records()) return nullptr;
  const rt::duration idle_max = std::chrono::milliseconds(with_.options.task_idle_max_ms);
  for (auto& [partition, queue] : queues_) {
    const record_view* head = queue.head();
    if (head != nullptr) {
      queue.empty_since.reset();
      if (order_ && order_->must_wait(queue)) continue;
      const std::int64_t time = queue.head_time_ms(*core_);
      const bool is_written_first = oldest != nullptr && time == oldest_ms && watermarks_ &&
                                    written_order_of(*head, partition.partition).time_ms <
                                        written_order_of(*oldest->head(), partition.partition).time_ms;
      if (oldest == nullptr || time < oldest_ms || is_written_first) {
        oldest = &queue;
        oldest_ms = time;
      }
    } else if (with_.options.task_idle_max_ms >= 0) {
      if (!queue.is_at_end()) return nullptr;
      if (idle_max > rt::duration::zero()) {
        const rt::time_point now = with_.home.now();
        if (!queue.empty_since) queue.empty_since = now;
        if (now - *queue.empty_since < idle_max) return nullptr;
      }
    }
  }
  return oldest;
}

void live_task::process(task_queue& from, const record_view& record) {
  constexpr std::size_t key_bytes_max = 60;
  // Smaller steps explain no late record, and a busy input takes them all the time.
  constexpr std::int64_t step_min_ms = 100;
  const std::int64_t before_ms = core_->stream_time_ms();
  core_->process(from.from(), from.partition().partition, record);
  if (core_->stream_time_ms() == before_ms || core_->stream_time_ms() - step_min_ms < newest_.time_ms) return;
  newest_.topic = from.partition().topic;
  newest_.partition = from.partition().partition.value();
  newest_.offset = record.offset.value();
  newest_.key = as_text(record.key.value_or(bytes_view())).substr(0, key_bytes_max);
  newest_.time_ms = core_->stream_time_ms();
  newest_.ahead_ms = newest_.time_ms - wall_clock_ms();
  if (newest_.is_from_future() && from.progress != nullptr && from.progress->writers.empty())
    with_.future_record = newest_;
}

bool live_task::process_sorted_record() {
  task_queue* const queue = order_->find_due();
  if (queue == nullptr) return false;
  const stored_record stored{.store = task::source_of(queue->from()).order.waiting_store,
                             .bytes = order_->take_due(*queue).record};
  output_.set_stored_record(&stored);
  process(*queue, stored.bytes);
  output_.set_stored_record(nullptr);
  finish_record();
  return true;
}

void live_task::finish_record() {
  ++with_.counts.records.processed;
  late_node_ = {};
  core_->punctuate(/*has_timer_clocks=*/false);
  if (watermarks_ && ++processed_ % records_per_watermark == 0) watermarks_->update();
  if (processed_ == first_checked_records) check_processor_keys();
}

void live_task::check_processor_keys() {
  const bool has_news = std::exchange(checked_records_, processed_) != processed_;
  if (has_news && has_sibling_tasks() && !failure()) warn_of_shared_processor_keys(with_, id(), rows_);
}

bool live_task::process_next() {
  if (has_due_results() && !failure()) [[unlikely]] {
    close_next_windows();
    return true;
  }
  if (failure() || refusal_) return false;
  if (watermarks_ && process_sorted_record()) return true;
  task_queue* queue = choose_queue();
  if (queue == nullptr) return false;
  // Also without `watermarks_`, since an earlier version of the program may have sent them.
  if (is_watermark(*queue->head()) && with_.plan.parts().is_internal(with_.plan.input_of(queue->from().topic)->topic)) {
    take_watermark(*queue);
    return true;
  }
  if (!check_key(*queue)) return false;
  // `timestamp_of` may be slow, so it runs only once for the records of a task's only input.
  const bool is_time_known = queues_.size() > 1 || !task::source_of(queue->from()).source.timestamp_of;
  if (watermarks_)
    watermarks_->note_record(*queue->progress,
                             is_time_known ? queue->time_of_traffic_ms(queue->head_time_ms(*core_)) : INT64_MAX);
  const bool waits = watermarks_ && order_->set_aside(*queue);
  if (!waits) {
    output_.set_source(&queue->head_batch(), queue->head());
    process(*queue, *queue->head());
    output_.set_source(nullptr, nullptr);
  }
  if (watermarks_ && !is_time_known)
    watermarks_->note_record(*queue->progress, queue->time_of_traffic_ms(queue->from().time_ms));
  queue->placement->add(*queue->head());
  queue->pop();
  if (!waits) finish_record();
  return true;
}

bool live_task::check_key(task_queue& of) {
  const std::optional<split_key> split = of.keys->find_split(*of.head());
  if (!split) return true;
  if (!split->is_refused) {
    if (with_.held->placements().is_new_warning(split->message)) with_.warn("{}", split->message);
    return true;
  }
  refusal_ = error{errc::invalid_record, split->message};
  of.refusal = split;
  commit_all_partitions();
  core_->request_commit();
  return false;
}

void live_task::take_watermark(task_queue& from) {
  if (watermarks_) {
    const result<std::int64_t> gap_ms =
        watermarks_->receive(with_.plan.inputs.at(from.partition().topic).topic, *from.head());
    if (!gap_ms) return core_->fail(gap_ms.error());
    if (*gap_ms >= 0) order_->note_gap(from, *gap_ms);
  }
  from.pop();
  if (watermarks_) follow_watermarks();
}

void live_task::follow_watermarks() {
  if (watermarks_) {
    watermarks_->update();
  } else {
    core_->update_watermarks();
  }
  if (core_->has_new_watermarks()) close_next_windows();
}

void live_task::close_next_windows() {
  const task_times before = core_->times();
  const bool was_paused = core_->has_due_results();
  core_->announce_watermark();
  // The closed windows must be committed with their results.
  if (was_paused || core_->times() != before) commit_all_partitions();
}

void live_task::commit_all_partitions() {
  for (auto& [partition, queue] : queues_) queue.touch();
}

bool live_task::has_no_due_record() const {
  return std::ranges::all_of(queues_, [](const auto& each) {
    const task_queue& queue = each.second;
    return queue.progress->waiting_since_ms || (queue.buffered() == 0 && queue.is_at_end());
  });
}

void live_task::tick(rt::time_point now) {
  const bool is_due = watermarks_ && watermarks_->is_due(now);
  const bool has_timer_clocks = watermarks_ && watermarks_->has_timer_clocks();
  if (has_timer_clocks) order_->update_timer_clocks(/*is_sample=*/false);
  core_->punctuate();
  if (core_->has_released_records() && !failure()) follow_watermarks();
  if (!watermarks_ || failure()) return;
  order_->note_ended_snapshots();
  if (has_no_due_record()) watermarks_->note_caught_up();
  if (!is_due) return;
  if (now >= next_key_check_) {
    next_key_check_ = now + processor_key_check_interval;
    check_processor_keys();
  }
  follow_watermarks();
  if (has_timer_clocks) order_->update_timer_clocks(/*is_sample=*/true);
  send_watermarks();
}

void live_task::send_watermarks() {
  if (failure()) return;
  if (result<void> sent = watermarks_->send_marks(output_); !sent) {
    core_->fail(std::move(sent).error());
  }
}

void live_task::note_ends(const std::map<topic_partition, std::optional<partition_end>>& ends, std::int64_t wall_ms) {
  for (const auto& [partition, queue] : queues_) {
    const auto found = ends.find(partition);
    if (found == ends.end()) continue;
    std::optional<watermark_valve::partition_end> answer;
    if (const std::optional<partition_end>& told = found->second) {
      // Without a lag, only the markers of transactions lie behind the fetched records.
      answer = {.end = told->lag == 0 ? queue.next_fetched() : told->end,
                .is_drained = told->lag == 0 && queue.buffered() == 0,
                .has_lag = told->lag > 0};
    }
    watermarks_->note_end(*queue.progress, answer, wall_ms);
  }
  watermarks_->update();
}

void live_task::release_held_records() {
  const interpreter_batch batch(with_.plan.parts().interpreter.get());
  core_->release_held_records();
}

bool live_task::has_news() const {
  const auto has_changes = [](const auto& each) {
    return each.second.changes != nullptr && each.second.changes->has_changes();
  };
  return (defers_saving_ ? std::ranges::any_of(logs_, has_changes) : uncommitted_bytes() > 0) ||
         std::ranges::any_of(queues_, [](const auto& each) { return each.second.position().has_value(); });
}

std::size_t live_task::uncommitted_bytes() const {
  std::size_t sum = storage_->uncommitted_bytes();
  for (const auto& [name, log] : logs_) sum += log.buffer.size_bytes();
  return sum;
}

std::int64_t live_task::offset_sum() const {
  std::int64_t sum = 0;
  for (const auto& [name, log] : logs_) sum += log.checkpoint.position;
  return sum;
}

std::int64_t live_task::saved_offset_sum() const {
  std::int64_t sum = 0;
  for (const auto& [name, log] : logs_) sum += log.saved_position;
  return sum;
}

task_metrics live_task::metrics() {
  task_metrics out{.uncommitted_bytes = uncommitted_bytes()};
  for (const auto& [partition, queue] : queues_) out.inputs.push_back({partition, queue.lag()});
  for (const auto& [name, log] : logs_) {
    const auto* const waiting = dynamic_cast<const waiting_records*>(core_->find_store(name));
    if (waiting == nullptr || queues_.empty()) continue;
    // A step's own store has records of any input, and counts for the first.
    const auto own = std::ranges::find(queues_, waiting, [](const auto& each) { return each.second.order->sorted; });
    out.inputs.at(own == queues_.end() ? 0 : static_cast<std::size_t>(std::distance(queues_.begin(), own))).lag +=
        waiting->size();
  }
  for (const auto& [name, rows] : rows_) {
    const row_totals totals = rows->totals();
    out.stores.push_back({.name = name, .rows = totals.rows, .size_bytes = totals.bytes});
    if (const auto log = logs_.find(name); log != logs_.end() && !log->second.is_restored()) {
      out.stores.back().restore_remaining = log->second.restore_end - log->second.checkpoint.position;
    }
  }
  return out;
}

void live_task::warn_of_expired_windows(const std::string& store, std::int64_t from_ms) {
  const auto* const windows = dynamic_cast<const timed_store*>(core_->find_store(store));
  if (windows == nullptr || std::max<std::int64_t>(from_ms, 0) >= windows->timed_contents().oldest_ms) return;
  const std::int64_t retention_ms = windows->timed_contents().retention_ms;
  const auto has_default_retention = [&](const auto& each) {
    const std::optional<window_origin>& origin = each.second.windows;
    // Sliding windows are kept for twice their size.
    return origin && origin->store == store &&
           (retention_ms - 1) / 2 <= add_saturated(origin->size_ms, origin->wait_ms);
  };
  if (std::ranges::none_of(with_.plan.parts().nodes, has_default_retention)) return;
  if (!with_.held->placements().is_new_warning("expired windows of " + store)) return;
  with_.warn(
      "a query asks for windows that store {} no longer has, because it keeps them for only {} ms: give the store a "
      "longer retention",
      store, retention_ms);
}

bool live_task::send_changes() {
  const std::int64_t now_ms = with_.home.wall_ms();
  const std::int64_t old_ms = now_ms - (with_.options.changelog_extra_retention_ms / 2);
  std::vector<std::byte> row_time;
  header_view header{.key = row_time_header};
  for (auto& entry : logs_) {
    logged_store& log = entry.second;
    if (log.changes == nullptr) continue;
    const bool is_done = log.changes->take([&](const changelog_record& change) {
      client::outgoing_record out{.topic = log.changelog.topic,
                                  .partition = log.changelog.partition,
                                  .key = change.key,
                                  .value = change.value,
                                  .headers = change.headers};
      if (change.timestamp_ms >= 0) out.timestamp_ms = change.timestamp_ms;
      if (log.expires && change.timestamp_ms >= 0 && change.timestamp_ms < old_ms && change.headers.empty()) {
        row_time.clear();
        append_number(row_time, change.timestamp_ms);
        header.value = bytes_view(row_time);
        out.headers = {&header, 1};
        out.timestamp_ms = now_ms;
      }
      output_.send_change(out, log.checkpoint.position);
      log.has_sent = true;
      return !output_.is_blocked();
    });
    if (!is_done) return false;
  }
  return true;
}

void live_task::before_commit() {
  const interpreter_batch batch(with_.plan.parts().interpreter.get());
  const bool had_cached_results = watermarks_ && core_->has_cached_results();
  core_->before_commit();
  if (core_->has_due_results()) commit_all_partitions();
  // The caches may not be empty again before the next commit.
  if (had_cached_results || (watermarks_ && watermarks_->has_unsent_gap())) send_watermarks();
  note_waiting_records();
  const auto& times = core_->times().operators;
  // These always fit.
  constexpr std::size_t few_operators = 20;
  if (times.size() <= few_operators) return;
  for (const auto& [partition, queue] : queues_) {
    const std::size_t omitted = encode_commit(queue).omitted_operators;
    if (omitted == 0) continue;
    return core_->fail(
        {errc::invalid_argument,
         fmt::format("it has {} windows, joins, suppressions and versioned tables, and the times of {} don't fit in "
                     "the {} bytes of a commit, so a restart would reopen closed windows: split the sub-topology with "
                     "repartition()",
                     times.size(), omitted, commit_max_bytes)});
  }
}

void live_task::note_waiting_records() {
  std::optional<name_id> batch_steps;
  if (core_->holds_records() && !with_.plan.parts().batch_stores.empty())
    batch_steps = id_of_batch_steps(with_.plan.parts());
  bool has_changed = std::exchange(facts_.batch_steps, batch_steps) != batch_steps;
  for (const auto& [name, log] : logs_) {
    const auto* const sorted = dynamic_cast<const waiting_records*>(core_->find_store(name));
    if (sorted == nullptr) continue;
    has_changed |= std::exchange(facts_.add(name).has_sorted_records, !sorted->is_empty()) == sorted->is_empty();
  }
  if (has_changed) commit_all_partitions();
}

encoded_commit live_task::encode_commit(const task_queue& queue) const {
  const std::int64_t time_ms = queue.from().time_ms;
  const text_key_serde* const keys = find_text_keys(with_.plan.parts(), queue.from());
  task_commit out{.restore_time_ms = std::min(time_ms, core_->store_limit_ms()),
                  .input = {.key_placement = queue.placement->placement().bits,
                            .has_integer_keys = keys != nullptr && keys->has_integers()},
                  .times = core_->times(),
                  .program = facts_};
  if (out.restore_time_ms < time_ms) out.input.time_ms = time_ms;
  if (order_) out.input.taken = order_->last_taken(queue);
  if (queue.refusal) {
    out.input.split_store = id_of(queue.refusal->store);
    out.input.is_split_misplaced = queue.refusal->is_misplaced;
  }
  for (const auto& [name, log] : logs_) {
    // Between two writes of transactions, the position lies behind a marker, which a copy of the topic may lack.
    const std::int64_t markers = with_.is_exactly_once() && !log.has_sent ? 1 : 0;
    if (!log.is_input)
      out.program.add(name).changelog_end = std::max<std::int64_t>(log.checkpoint.position - markers, 0);
  }
  return write_commit(out);
}

void live_task::add_positions(std::map<topic_partition, client::committed_offset>& to, bool even_unchanged) const {
  // A topic that is read by pattern may be deleted with its offsets, so the others must carry the operators' times too.
  if (!with_.plan.patterns.empty() && core_->times() != task_times()) {
    even_unchanged |= std::ranges::any_of(queues_, [&](const auto& each) {
      return each.second.position().has_value() && !with_.plan.inputs.contains(each.first.topic);
    });
  }
  for (const auto& [partition, queue] : queues_) {
    if (!queue.position() && !even_unchanged) continue;
    client::committed_offset& position = to[partition] = queue.position().value_or(queue.committed());
    encoded_commit encoded = encode_commit(queue);
    MOLDAU_ASSERT(encoded.omitted_operators == 0);
    position.metadata = std::move(encoded.text);
  }
}

void live_task::mark_committed() {
  const std::int64_t now_ms = with_.home.wall_ms();
  for (auto& [name, log] : logs_) {
    MOLDAU_ASSERT(log.buffer.size_bytes() == 0);
    log.checkpoint.in_sync_ms = now_ms;
    // The next offset holds this transaction's marker, or an aborted record of a former owner. Without this step, a
    // complete store would count as behind its changelog.
    if (std::exchange(log.has_sent, false) && with_.is_exactly_once()) ++log.checkpoint.position;
    if (!log.is_input) continue;
    if (const auto& position = queues_.at(log.changelog).position()) log.checkpoint.position = position->offset.value();
  }
  for (auto& [partition, queue] : queues_) queue.mark_committed();
  if (order_) order_->mark_committed();
  has_unsaved_commits_ = true;
  if (!defers_saving_) save_stores();
  if (refusal_) core_->fail(*refusal_);
}

void live_task::checkpoint() {
  mark_committed();
  if (has_unsaved_commits_) save_stores();
}

bool live_task::save_committed() {
  if (!has_unsaved_commits_) return true;
  MOLDAU_ASSERT(!has_news());
  // The group's offsets may be set back, and then an input topic wouldn't lead to rows that are ahead of a checkpoint.
  if (std::ranges::any_of(logs_, [](const auto& each) { return each.second.is_input; })) {
    save_stores();
    return true;
  }
  const std::map<std::string, store_checkpoint> checkpoints = checkpoints_on_disk();
  const result<bool> is_done = storage_->commit_in_steps(checkpoints);
  if (!is_done) fail_storage(is_done.error());
  if (!is_done || !*is_done) return !is_done.has_value();
  has_unsaved_commits_ = false;
  for (const auto& [name, checkpoint] : checkpoints) {
    logs_.at(name).saved_position = storage_->checkpoint_of(name).value_or(checkpoint).position;
    has_unsaved_commits_ |= logs_.at(name).saved_position != checkpoint.position;
  }
  return true;
}

void live_task::abort_transaction() {
  if (output_.holds_regrouped()) {
    output_.abort({errc::rebalance_in_progress, fmt::format("task {} has ended before its commit", to_string(id()))});
  }
  if (!output_.is_in_transaction()) return;
  output_.abort({errc::transaction_abortable, fmt::format("task {} has left the transaction", to_string(id()))});
}

on_error live_task::decide(const failed_record& record) {
  const on_error decided = ask_handler(with_.options, record, with_.counts.records);
  if (decided != on_error::fail) return decided;
  const auto queue = queues_.find({std::string(record.topic), record.partition});
  if (queue != queues_.end() && queue->second.committed().offset < record.offset) {
    with_.warn(
        "{}-{} is committed up to offset {}, so moving the group past the failed record at offset {} would skip "
        "the records in between too. To leave out only failed records, set on_bad_record",
        record.topic, record.partition.value(), queue->second.committed().offset.value(), record.offset.value());
  }
  return decided;
}

std::string live_task::advise_on_failed_record() const {
  const application_options& options = with_.options;
  const bool is_python = with_.plan.parts().interpreter != nullptr;
  return fmt::format("\nTo go on, give the application {}, which keeps such records in topic {}. {} drops them",
                     is_python ? "on_bad_record=ms.OnError.DEAD_LETTER" : ".on_bad_record = ms::on_error::dead_letter",
                     options.dead_letter_topic.empty() ? default_dead_letter_topic(options) : options.dead_letter_topic,
                     is_python ? "ms.OnError.SKIP" : "ms::on_error::skip");
}

std::int64_t live_task::time_max_ms() const {
  return with_.plan.parts().refuses_future_times ? wall_clock_ms() + future_time_max_ms : plausible_time_max_ms;
}

bool live_task::may_skip(failed_step at) const {
  return policy_of(with_.options, at).fixed() != on_error::fail;
}

std::optional<partition_id> live_task::kept_partition(std::string_view topic, bytes_view key) const {
  const application_plan& plan = with_.plan;
  const auto input = plan.kept_partitioners.empty() ? plan.inputs.end() : plan.inputs.find(topic);
  if (input == plan.inputs.end() || !plan.parts().is_internal(input->second.topic)) return std::nullopt;
  const auto kept = plan.kept_partitioners.find(input->second.subtopology);
  if (kept == plan.kept_partitioners.end()) return std::nullopt;
  return client::partition_of_key(kept->second, key, input->second.partitions);
}

void live_task::count_dropped(std::string_view node, std::string_view why) {
  ++with_.counts.records.dropped;
  if (node == late_node_ || dropping_nodes_.contains(node)) return;
  dropping_nodes_.emplace(node);
  with_.warn("{} dropped a record: {}; further ones of task {} are only counted",
             name_in_reports(with_.plan.parts(), node), why, to_string(id()));
}

void live_task::count_late(std::string_view node, late_kind kind, std::int64_t lateness_ms) {
  with_.late.count(name_in_reports(with_.plan.parts(), node), kind, lateness_ms);
}

void live_task::count_dropped_late(std::string_view node, std::string_view /*why*/) {
  ++with_.counts.records.dropped;
  // Behind a repartition topic, the time may have come with a watermark, from a record of another task.
  const bool has_writers = watermarks_ && std::ranges::any_of(queues_, [](const auto& each) {
                             return !each.second.progress->writers.empty();
                           });
  const bool is_moved_by_writer =
      has_writers && with_.future_record.time_ms >= std::max(newest_.time_ms, wall_clock_ms());
  with_.late.count_dropped(name_in_reports(with_.plan.parts(), node),
                           is_moved_by_writer ? with_.future_record : newest_);
  late_node_ = node;
}

}  // namespace moldau::streams
