#include "streams/runtime/live/input_order.hpp"

#include <algorithm>
#include <set>
#include <tuple>

#include "streams/runtime/task/written_time.hpp"
#include "streams/state/replaced_rows.hpp"
#include "streams/topology/table_loads.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {
namespace {

/// The watermark of a table that is loading.
constexpr std::int64_t minus_infinity_ms = INT64_MIN;

/// Of an internal topic: its writers will send no earlier record.
std::int64_t writers_limit_ms(const task_queue& queue) {
  const watermark& mark = queue.from().mark;
  return mark.is_idle && queue.buffered() == 0 ? watermark::unlimited_ms : mark.effective_limit_ms();
}

/// Whether a writer may still send a record that has the time of the input's first one, and was written before it. A
/// writer sends its own records in order, so the first one goes at once if only one writer can have that time.
bool awaits_equal_times(const ordered_input& input) {
  const std::int64_t time_ms = input.sorted->first_ms();
  bool may_get_more = false;
  int writers_with_time = 0;
  const auto add = [&](const ordered_input& each) {
    const bool is_at_time = writers_limit_ms(*each.queue) <= time_ms;
    for (const auto& [id, writer] : each.queue->progress->writers) {
      may_get_more |= is_at_time && !writer.last.is_idle;
      if (!writer.last.is_idle || writer.last.reached_ms >= time_ms) ++writers_with_time;
    }
  };
  const auto is_past = [&](const input_wait& wait) {
    return !wait.shares_equal_times || writers_limit_ms(*wait.awaited->queue) > time_ms;
  };
  if (writers_limit_ms(*input.queue) > time_ms && std::ranges::all_of(input.waits, is_past)) return false;
  add(input);
  for (const input_wait& wait : input.waits) {
    if (wait.shares_equal_times) add(*wait.awaited);
  }
  return may_get_more && writers_with_time > 1;
}

/// Whether the input waits until the other has been loaded. Among loaded topics, one must not hold back its own stages,
/// and one whose records are looked up in a table should wait for that table.
bool waits_for_load(const application_plan& plan, const task_queue& input, const task_queue& other) {
  const auto place_of = [&](const task_queue& queue) {
    const std::string& topic = queue.partition().topic;
    return std::tuple(plan.table_loads.at(topic).size(),
                      is_joined(plan.parts(), &task::source_of(queue.from()), nullptr), topic);
  };
  return plan.table_loads.contains(other.partition().topic) &&
         (!plan.table_loads.contains(input.partition().topic) || place_of(other) < place_of(input));
}

/// Whether the stream joins a table of the other source that gives rows within `new_row_tolerance_ms`.
bool joins_new_rows(const topology_parts& parts, const node_spec& stream, const node_spec& table) {
  return std::ranges::any_of(parts.nodes, [&](const auto& each) {
    const node_spec& join = each.second;
    return !join.joined_table.empty() &&
           std::ranges::any_of(join.stores, [&](const auto& store) { return limits_later_rows(parts, store); }) &&
           ancestors_of(parts, join).contains(&stream) &&
           ancestors_of(parts, parts.at(join.joined_table)).contains(&table);
  });
}

bool follows_time_of(const ordered_input& input, const ordered_input& other, std::set<const ordered_input*>& seen) {
  return seen.insert(&input).second && std::ranges::any_of(input.waits, [&](const input_wait& each) {
           return each.follows_time && (each.awaited == &other || follows_time_of(*each.awaited, other, seen));
         });
}

/// Whether records were removed between `expected` and the queue's head. Transactions leave small gaps too, for their
/// markers. Their topics end with a marker, and never begin with one.
bool has_lost_records(const task_queue& queue, offset expected) {
  constexpr std::int64_t markers_max = 16;
  const offset found = queue.head()->offset;
  if (found <= expected || found >= queue.initial_end()) return false;
  const client::record_batch& batch = *queue.head_batch();
  const bool ends_with_record = batch.records().back().offset.value() + 1 == batch.next_offset().value();
  return expected.value() == 0 || ends_with_record || found.value() - expected.value() > markers_max;
}

void find_fed_tables(const topology_parts& parts, ordered_input& input) {
  const node_spec* const source = &task::source_of(input.queue->from());
  for (const auto& [name, join] : parts.nodes) {
    if (join.joined_table.empty()) continue;
    const node_spec& table = parts.at(join.joined_table);
    input.feeds_table |= upstream_of(parts, table).contains(source);
    if (ancestors_of(parts, table).contains(source))
      input.table_stores.insert(input.table_stores.end(), join.stores.begin(), join.stores.end());
  }
}

}  // namespace

void ordered_input::forget_loads() {
  for (input_wait& wait : waits) {
    if (!wait.loaded_until || wait.loading_until == offset(INT64_MAX)) continue;
    wait.loading_until = offset(0);
    wait.loaded_until = std::min(*wait.loaded_until, wait.loading_until);
  }
}

void input_order::add_input(task_queue& queue, waiting_records::place taken) {
  ordered_input& added = inputs_.emplace_back(ordered_input{.queue = &queue, .committed_place = taken});
  queue.order = &added;
  if (watermarks_ != nullptr) queue.progress->initial_end = queue.initial_end();
  added.holds_joins_during_snapshot =
      watermarks_ != nullptr && reads_snapshot_of_stream(with_.plan.parts(), task::source_of(queue.from()));
  if (watermarks_ != nullptr) find_fed_tables(with_.plan.parts(), added);
  if (added.feeds_table && queue.progress->writers.empty()) added.next_offset = queue.start().offset;
  const node_order& plan = task::source_of(queue.from()).order;
  if (!plan.waiting_store.empty())
    added.sorted = &dynamic_cast<waiting_records&>(*task_.find_store(plan.waiting_store));
  added.keeps_written_order = plan.keeps_written_order;
  added.sorts_by_writer_time = plan.sorts_by_writer_time;

  for (ordered_input& other : inputs_) {
    if (&other == &added) continue;
    add_wait(added, other);
    add_wait(other, added);
  }
}

void input_order::add_wait(ordered_input& input, ordered_input& other) const {
  const node_spec& source = task::source_of(input.queue->from());
  const node_spec& other_source = task::source_of(other.queue->from());
  const auto planned = source.order.awaited_sources.find(other_source.name);
  const bool follows_time = planned != source.order.awaited_sources.end();
  const bool is_loaded = waits_for_load(with_.plan, *input.queue, *other.queue);
  if (!follows_time && !is_loaded) return;
  input_wait& wait = input.waits.emplace_back(input_wait{
      .from = &input, .awaited = &other, .follows_time = follows_time, .is_table = follows_time && planned->second});
  if (!is_loaded) return;
  wait.loaded_until = no_offset;
  // Only a stream that joins the table needs it to be loaded again for later records.
  const bool is_stream = is_joined(with_.plan.parts(), &source, &other_source);
  wait.loading_until = is_stream ? input.queue->initial_end() : offset(INT64_MAX);
  other.load_waits.push_back(&wait);
  other.load = {.stages = with_.plan.table_loads.at(other.queue->partition().topic)};
}

void input_order::start() {
  for (ordered_input& input : inputs_) {
    for (input_wait& wait : input.waits) {
      const auto is_own_table = [&](const input_wait& back) { return back.awaited == &input && back.is_table; };
      wait.shares_equal_times = wait.follows_time && !wait.is_table && input.keeps_written_order &&
                                wait.awaited->keeps_written_order &&
                                std::ranges::none_of(wait.awaited->waits, is_own_table);
      // A table that waits for the stream can't get ahead of it.
      std::set<const ordered_input*> seen;
      wait.looks_ahead = wait.is_table && !follows_time_of(*wait.awaited, input, seen) &&
                         joins_new_rows(with_.plan.parts(), task::source_of(input.queue->from()),
                                        task::source_of(wait.awaited->queue->from()));
    }
    if (input.sorted == nullptr) continue;
    input.sorted->start(input.committed_place);
    input.queue->from().waiting_from_ms = input.sorted->first_ms();
  }
}

void input_order::note_ended_snapshots() {
  for (ordered_input& input : inputs_) {
    input_progress& progress = *input.queue->progress;
    if (progress.has_snapshot_ended) continue;
    if (!input.snapshot_end_ms) {
      const auto has_ended = [](const auto& each) { return each.second.has_snapshot_ended; };
      if (!input.queue->has_passed_initial_end() || !std::ranges::all_of(progress.writers, has_ended)) continue;
      // A row from the future must not hold the stream until its time.
      input.snapshot_end_ms = input.sorted == nullptr ? -1 : std::min(input.sorted->highest_ms(), with_.home.wall_ms());
    }
    progress.has_snapshot_ended = *input.snapshot_end_ms < input.queue->from().waiting_from_ms;
  }
  end_table_snapshots();
}

void input_order::update_timer_clocks(bool is_sample) {
  for (ordered_input& input : inputs_) {
    const task_queue& queue = *input.queue;
    const record_view* const head = queue.head();
    std::int64_t& clock_ms = queue.from().timer_clock_ms;
    clock_ms = watermarks_->read_clock_ms(*queue.progress, head == nullptr ? queue.next_fetched() : head->offset,
                                          head == nullptr && queue.is_at_end());
    if (input.sorted == nullptr) continue;
    // A record from the future must not hold the timers until its time.
    const std::int64_t last_ms = std::min(input.sorted->highest_ms(), with_.home.wall_ms());
    clock_ms = input.sorted_clock.follow(clock_ms, queue.from().waiting_from_ms, last_ms, is_sample);
  }
  task_.update_timer_clocks(is_sample);
}

std::vector<leading_table*> input_order::find_tables() const {
  std::vector<leading_table*> out;
  for (const store_spec* store : with_.plan.stores_of(task_.id())) {
    if (auto* const table = dynamic_cast<leading_table*>(task_.find_store(store->name))) out.push_back(table);
  }
  return out;
}

void input_order::end_table_snapshots() {
  const auto is_loading = [](const ordered_input& input) {
    if (input.holds_joins_during_snapshot) return !input.queue->progress->has_snapshot_ended;
    return !input.load_waits.empty() && (input.load || input.queue->buffered() > 0);
  };
  if (has_loaded_tables_ || std::ranges::any_of(inputs_, is_loading)) return;
  has_loaded_tables_ = true;
  for (leading_table* table : find_tables()) {
    if (!table->end_snapshot()) continue;
    // Even a task without records has to remember that it has run.
    for (const ordered_input& input : inputs_) input.queue->touch();
    task_.request_commit();
  }
}

void input_order::check_for_gap(ordered_input& input) {
  const task_queue& queue = *input.queue;
  if (!has_lost_records(queue, std::exchange(*input.next_offset, offset(queue.head()->offset.value() + 1)))) return;
  note_gap(queue, queue.head_time_ms(task_));
}

void input_order::note_gap(const task_queue& queue, std::int64_t time_ms) {
  if (!queue.order->feeds_table) return;
  for (const std::string& store : queue.order->table_stores) {
    auto* const table = dynamic_cast<row_lookups*>(task_.find_store(store));
    if (table != nullptr) table->note_gap(time_ms, with_.home.wall_ms());
  }
  watermarks_->pass_gap(queue.from(), time_ms);
}

std::int64_t input_order::next_time_ms(const ordered_input& input) const {
  const task_queue& queue = *input.queue;
  const input_progress& progress = *queue.progress;
  if (!progress.writers.empty()) return std::min(writers_limit_ms(queue), queue.from().waiting_from_ms);
  if (queue.buffered() > 0) return queue.head_time_ms(task_);
  // Unlike a window, a record doesn't wait for an idle partition after a pause: that would delay each rare record.
  if (progress.is_idle && queue.is_at_end()) return watermark::unlimited_ms;
  return std::max({queue.from().time_ms, progress.wall_clock_ms, progress.mark.live_limit_ms});
}

std::int64_t input_order::watermark_of(const input_wait& wait, offset record) const {
  const ordered_input& other = *wait.awaited;
  // The changes that have been fetched belong to the snapshot too.
  const bool loads_topic = wait.loaded_until && (record >= *wait.loaded_until || other.queue->buffered() > 0);
  const bool loads_stream =
      wait.is_table && other.holds_joins_during_snapshot && !other.queue->progress->has_snapshot_ended;
  if (loads_topic || loads_stream) return minus_infinity_ms;
  if (!wait.follows_time) return watermark::unlimited_ms;
  // A table's change goes before a record with the same time.
  return next_time_ms(other) - (wait.is_table ? 1 : 0) - (wait.looks_ahead ? new_row_tolerance_ms : 0);
}

bool input_order::may_get_new_row(const input_wait& wait, std::int64_t time_ms) const {
  constexpr std::int64_t wait_ms = 2 * new_row_tolerance_ms;
  if (!wait.looks_ahead || next_time_ms(*wait.awaited) != watermark::unlimited_ms) return false;
  const std::int64_t now_ms = with_.home.wall_ms();
  return time_ms > now_ms - wait_ms && time_ms < now_ms + wait_ms;
}

bool input_order::may_go(const ordered_input& input, std::int64_t time_ms, offset record,
                         std::int64_t written_ms) const {
  return std::ranges::all_of(input.waits, [&](const input_wait& each) {
    // A record with `timestamp_of` also gets the rows that were written before it. No load brings those of a stream.
    const bool awaits_written_rows = each.looks_ahead && each.awaited->holds_joins_during_snapshot;
    const std::int64_t awaited_ms = awaits_written_rows ? std::max(time_ms, written_ms) : time_ms;
    return watermark_of(each, record) >= awaited_ms && !may_get_new_row(each, awaited_ms);
  });
}

bool input_order::must_wait(task_queue& queue) {
  const ordered_input& input = *queue.order;
  if (input.waits.empty() || queue.head_time_ms(task_) < 0) return false;
  const offset record = queue.head()->offset;
  if (watermarks_ == nullptr) return !may_go(input, queue.head_time_ms(task_), record);
  input_progress& progress = *queue.progress;
  watermarks_->note_record(progress, queue.time_of_traffic_ms(queue.head_time_ms(task_)));
  if (input.sorted != nullptr) {
    // A late record passes the store by, so no record enters while a watermark is held.
    if (!may_go(input, minus_infinity_ms + 1, record)) return true;
    // If the store's first record waits only for other inputs, more records would just fill the store.
    // But it may wait for the next watermark of its own input.
    const std::int64_t first_ms = input.sorted->first_ms();
    const std::int64_t limit_ms = writers_limit_ms(queue);
    return !input.sorted->is_empty() && (input.keeps_written_order ? first_ms < limit_ms : first_ms <= limit_ms);
  }
  // A busy input would never reach a timestamp from the future.
  const std::int64_t limit_ms = progress.waiting_since_ms.value_or(INT64_MAX);
  const std::int64_t written_ms = written_order_of(*queue.head(), queue.partition().partition).time_ms;
  if (may_go(input, std::min(queue.head_time_ms(task_), limit_ms), record, std::min(written_ms, limit_ms)))
    return false;
  if (!progress.waiting_since_ms) progress.waiting_since_ms = with_.home.wall_ms();
  return true;
}

bool input_order::set_aside(task_queue& queue) {
  waiting_records* const sorted = queue.order->sorted;
  if (sorted == nullptr) {
    if (queue.order->next_offset) check_for_gap(*queue.order);
    queue.progress->waiting_since_ms.reset();
    return false;
  }
  const record_view& record = *queue.head();
  waiting_records::place at{.time_ms = record.timestamp_ms, .number = record.offset.value()};
  if (queue.order->sorts_by_writer_time) at.time_ms = writer_time_ms(record);
  if (queue.order->keeps_written_order) at.written = written_order_of(record, queue.partition().partition);
  // A late record is still processed.
  if (at.time_ms < 0 || at <= sorted->last_taken()) return false;
  sorted->add(at, {}, record);
  queue.from().waiting_from_ms = sorted->first_ms();
  return true;
}

task_queue* input_order::find_due() {
  const ordered_input* earliest = nullptr;
  for (ordered_input& input : inputs_) {
    if (input.sorted == nullptr) continue;
    for (const waiting_records::place& each : input.erasable) input.sorted->erase(each);
    input.erasable.clear();
    if (input.sorted->is_empty()) continue;
    const std::int64_t time_ms = input.sorted->first_ms();
    std::optional<std::int64_t>& since_ms = input.queue->progress->waiting_since_ms;
    const std::int64_t written_ms = std::min(input.sorted->first().written.time_ms, since_ms.value_or(INT64_MAX));
    if (time_ms <= writers_limit_ms(*input.queue) && may_go(input, time_ms, no_offset, written_ms) &&
        !(input.keeps_written_order && awaits_equal_times(input))) {
      const auto order_of = [](const ordered_input& each) {
        return std::pair(each.sorted->first_ms(), each.sorted->first().written);
      };
      if (earliest == nullptr || order_of(input) < order_of(*earliest)) earliest = &input;
    } else if (!since_ms) {
      since_ms = with_.home.wall_ms();
    }
  }
  return earliest == nullptr ? nullptr : earliest->queue;
}

waiting_records::taken_record input_order::take_due(task_queue& queue) {
  ordered_input& input = *queue.order;
  const waiting_records::taken_record taken = input.sorted->take_first();
  // Without a commit, a record whose offset isn't committed is read again.
  if (with_.is_exactly_once() || taken.record.offset >= queue.committed().offset) {
    input.sorted->erase(taken.at);
  } else {
    input.processed.push_back(taken.at);
  }
  queue.from().waiting_from_ms = input.sorted->first_ms();
  queue.progress->waiting_since_ms.reset();
  queue.touch();
  return taken;
}

waiting_records::place input_order::last_taken(const task_queue& queue) const {
  const ordered_input& input = *queue.order;
  if (input.sorted == nullptr || with_.is_exactly_once()) return {};
  return std::max(input.sorted->last_taken(), input.committed_place);
}

void input_order::mark_committed() {
  for (ordered_input& input : inputs_) {
    input.erasable.insert(input.erasable.end(), input.processed.begin(), input.processed.end());
    input.processed.clear();
  }
}

}  // namespace moldau::streams
