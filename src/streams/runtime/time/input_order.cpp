#include "streams/runtime/time/input_order.hpp"

#include <algorithm>

#include "streams/runtime/topics/offset_metadata.hpp"
#include "streams/topology/table_loads.hpp"

namespace moldau::streams {
namespace {

/// Of the operator times that hold the two parts of `waiting_records::last_taken`.
std::uint32_t taken_time_key() {
  return operator_key(" taken time");
}

std::uint32_t taken_offset_key() {
  return operator_key(" taken offset");
}

/// Of an internal topic: its writers will send no earlier record.
std::int64_t writers_limit_ms(const task_queue& queue) {
  const watermark& mark = queue.from().mark;
  return mark.is_idle && queue.buffered() == 0 ? watermark::unlimited_ms : mark.limit_ms;
}

}  // namespace

void input_order::add_input(task_queue& queue, operator_times& committed) {
  ordered_input& added = inputs_.emplace_back(ordered_input{.queue = &queue});
  queue.order = &added;
  queue.progress->initial_end = queue.initial_end();
  added.holds_joins_during_snapshot = reads_snapshot_of_stream(with_.plan.parts(), task::source_of(queue.from()));
  const auto time = committed.extract(taken_time_key());
  const auto number = committed.extract(taken_offset_key());
  if (time && number) added.committed_place = {.time_ms = time.mapped().time_ms, .number = number.mapped().time_ms};
  const node_order& plan = task::source_of(queue.from()).order;
  if (!plan.waiting_store.empty())
    added.sorted = &dynamic_cast<waiting_records&>(*task_.find_store(plan.waiting_store));

  const auto add_wait = [](ordered_input& input, const ordered_input& other) {
    const auto& awaited = task::source_of(input.queue->from()).order.awaited_sources;
    const auto found = awaited.find(task::source_of(other.queue->from()).name);
    if (found != awaited.end()) input.awaited.emplace_back(&other, found->second);
  };
  for (ordered_input& other : inputs_) {
    if (&other == &added) continue;
    add_wait(added, other);
    add_wait(other, added);
  }
}

void input_order::start() {
  for (const ordered_input& input : inputs_) {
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
}

std::int64_t input_order::next_time_ms(const ordered_input& input) const {
  const task_queue& queue = *input.queue;
  const input_progress& progress = *queue.progress;
  if (!progress.writers.empty()) return std::min(writers_limit_ms(queue), queue.from().waiting_from_ms);
  if (queue.buffered() > 0) return queue.head_time_ms(task_);
  // Unlike a window, a record doesn't wait for an idle partition after a pause: that would delay each rare record.
  if (progress.is_idle && queue.is_at_end()) return watermark::unlimited_ms;
  return std::max(queue.from().time_ms, progress.wall_clock_ms);
}

bool input_order::have_others_reached(const ordered_input& input, std::int64_t time_ms) const {
  return std::ranges::all_of(input.awaited, [&](const auto& each) {
    const auto& [other, is_table] = each;
    if (is_table && other->holds_joins_during_snapshot && !other->queue->progress->has_snapshot_ended) return false;
    return is_table ? next_time_ms(*other) > time_ms : next_time_ms(*other) >= time_ms;
  });
}

bool input_order::must_wait(task_queue& queue) {
  const ordered_input& input = *queue.order;
  if (input.awaited.empty() || queue.head_time_ms(task_) < 0) return false;
  input_progress& progress = *queue.progress;
  watermarks_.note_record(progress);
  // If the store's first record waits only for other inputs, more records would just fill the store.
  if (input.sorted != nullptr) return !input.sorted->is_empty() && input.sorted->first_ms() <= writers_limit_ms(queue);
  // A busy input would never reach a timestamp from the future.
  const std::int64_t time_ms = std::min(queue.head_time_ms(task_), progress.waiting_since_ms.value_or(INT64_MAX));
  if (have_others_reached(input, time_ms)) return false;
  if (!progress.waiting_since_ms) progress.waiting_since_ms = with_.home.wall_ms();
  return true;
}

bool input_order::set_aside(task_queue& queue) {
  waiting_records* const sorted = queue.order->sorted;
  if (sorted == nullptr) {
    queue.progress->waiting_since_ms.reset();
    return false;
  }
  const record_view& record = *queue.head();
  const waiting_records::place at{.time_ms = record.timestamp_ms, .number = record.offset.value()};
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
    if (time_ms <= writers_limit_ms(*input.queue) && have_others_reached(input, time_ms)) {
      if (earliest == nullptr || time_ms < earliest->sorted->first_ms()) earliest = &input;
    } else if (std::optional<std::int64_t>& since_ms = input.queue->progress->waiting_since_ms; !since_ms) {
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

void input_order::add_times(const task_queue& queue, operator_times& to_commit) const {
  const ordered_input& input = *queue.order;
  if (input.sorted == nullptr || with_.is_exactly_once()) return;
  const waiting_records::place taken = std::max(input.sorted->last_taken(), input.committed_place);
  to_commit[taken_time_key()].time_ms = taken.time_ms;
  to_commit[taken_offset_key()].time_ms = taken.number;
}

void input_order::mark_committed() {
  for (ordered_input& input : inputs_) {
    input.erasable.insert(input.erasable.end(), input.processed.begin(), input.processed.end());
    input.processed.clear();
  }
}

}  // namespace moldau::streams
