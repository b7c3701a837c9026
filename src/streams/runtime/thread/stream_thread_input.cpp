#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "streams/runtime/task/failures.hpp"
#include "streams/runtime/thread/stream_thread.hpp"
#include "streams/runtime/thread/table_loader.hpp"

/// From the consumer to the tasks' queues.
namespace moldau::streams {
namespace {

/// A partition isn't fetched while it has this much buffered, which is enough to go on with until the next response...
constexpr std::size_t queue_bytes_max = 4 * 1024 * 1024;
/// ...or its share of this.
constexpr std::size_t all_queues_bytes_max = 32 * 1024 * 1024;
constexpr std::chrono::seconds poll_warning_interval{10};
constexpr std::chrono::seconds marker_check_interval{1};

}  // namespace

rt::task<void> stream_thread::pause_full_queues() {
  const std::vector<task_slot*> slots = tasks_.all();
  std::size_t partitions = 1;
  for (const task_slot* slot : slots) partitions += slot->partitions.size();
  const std::size_t bytes_max = std::min(queue_bytes_max, all_queues_bytes_max / partitions);
  const std::optional<std::size_t> records_max = with_.options.buffered_records_max;
  std::vector<topic_partition> to_pause;
  std::vector<topic_partition> to_resume;
  for (task_slot* slot : slots) {
    for (auto& [partition, is_paused] : slot->partitions) {
      bool is_full = true;
      if (slot->state() == task_state::running) {
        const task_queue& queue = slot->task().queues().at(partition);
        is_full = records_max ? queue.buffered() > *records_max : queue.buffered_bytes() > bytes_max;
      }
      if (is_full != is_paused) (is_full ? to_pause : to_resume).push_back(partition);
    }
  }
  // These fail if one partition has just been revoked or lost. The next round tries again.
  if (!to_pause.empty() && (co_await consumer_->pause(to_pause)).has_value()) {
    for (const topic_partition& each : to_pause) tasks_.find(each)->partitions[each] = true;
  }
  if (!to_resume.empty() && (co_await consumer_->resume(to_resume)).has_value()) {
    for (const topic_partition& each : to_resume) tasks_.find(each)->partitions[each] = false;
  }
}

result<void> stream_thread::check_poll_interval() {
  const auto gap = std::chrono::duration_cast<std::chrono::milliseconds>(with_.home.now() - last_poll_);
  const std::int64_t allowed_ms = with_.clients.main_consumer.max_poll_interval_ms;
  if (gap.count() <= allowed_ms) return {};
  const error why{errc::timed_out,
                  fmt::format("the thread didn't poll for {} ms, and max.poll.interval.ms is {}: a function took that "
                              "long for one record, or the process stood still",
                              gap.count(), allowed_ms)};
  with_.warn("{}", why.message);
  for (const task_slot* slot : tasks_.all()) MOLDAU_TRY(tasks_.note_stall(slot->id(), stalled_step::commit, why));
  return {};
}

rt::task<result<void>> stream_thread::read(bool is_busy) {
  MOLDAU_CO_TRY(check_poll_interval());
  co_await pause_full_queues();
  // While tasks are restored, the restorer does the waiting.
  const bool may_wait =
      !is_busy && std::ranges::all_of(tasks_.in_state(task_state::restoring),
                                      [](const task_slot* slot) { return slot->task().is_restored(); });
  auto polled = co_await consumer_->poll(may_wait ? idle_wait() : std::chrono::milliseconds(0));
  last_poll_ = with_.home.now();
  MOLDAU_CO_TRY(co_await apply_events());
  if (!polled) {
    if (!is_transient_read_error(polled.error())) co_return std::unexpected(std::move(polled).error());
    if (last_poll_ >= next_poll_warning_) {
      next_poll_warning_ = last_poll_ + poll_warning_interval;
      with_.warn("the input can't be read at the moment: {}", polled.error().message);
    }
    co_return result<void>();
  }
  for (client::record_batch& batch : polled->batches) MOLDAU_CO_TRY(enqueue(std::move(batch)));
  for (const topic_partition& partition : polled->ends) {
    const task_slot* slot = tasks_.find(partition);
    if (slot != nullptr && slot->state() == task_state::running) slot->task().queues().at(partition).reach_end();
  }
  co_return result<void>();
}

result<void> stream_thread::enqueue(client::record_batch batch) {
  const topic_partition partition{batch.topic(), batch.partition()};
  task_slot* const slot = tasks_.find(partition);
  // A task seeks to its committed offsets when it starts to run.
  if (slot == nullptr || slot->state() != task_state::running) return {};
  task_queue& queue = slot->task().queues().at(partition);
  const offset expected = queue.next_fetched();
  const bool is_trimmed = batch.log_start_offset() > expected;
  if (is_trimmed || (batch.size() > 0 && batch.records().front().offset < expected)) {
    const std::string what =
        is_trimmed ? fmt::format("{}-{} begins at offset {}, so the records from offset {} on were deleted unread",
                                 partition.topic, partition.partition.value(), batch.log_start_offset().value(),
                                 expected.value())
                   : fmt::format("{}-{} no longer reaches offset {}, and is read again from offset {}", partition.topic,
                                 partition.partition.value(), expected.value(), batch.records().front().offset.value());
    const client::offset_reset reset = opener_->reset_of(partition);
    if (reset == client::offset_reset::none) {
      return fail(errc::offset_out_of_range, what + ", and auto.offset.reset is none");
    }
    // A log that was truncated goes on where it differs, as in any consumer.
    const bool starts_over = !is_trimmed && batch.records().front().offset <= batch.log_start_offset();
    if ((is_trimmed || starts_over) && reset != client::offset_reset::earliest) {
      // The opener applies the policy.
      if (starts_over) opener_->note_went_back(partition);
      tasks_.restart(*slot);
      return {};
    }
    with_.warn("{}", what);
    if (!is_trimmed && queue.order != nullptr) queue.order->forget_loads();
  }
  if (batch.size() > 0 && queue.progress != nullptr && queue.progress->writers.empty()) with_.hurry();
  queue.add(std::move(batch));
  return {};
}

rt::task<void> stream_thread::find_ends() {
  for (const task_slot* slot : tasks_.in_state(task_state::running)) {
    for (auto& entry : slot->task().queues()) {
      task_queue& queue = entry.second;
      if (queue.buffered() > 0 || queue.is_at_end()) continue;
      const auto lag = co_await consumer_->current_lag(entry.first);
      if (lag && *lag == 0) queue.reach_end();
    }
  }
}

bool stream_thread::is_end_check_due() {
  const rt::time_point now = with_.home.now();
  if (now >= next_end_check_) return true;
  if (!traffic_ || now >= with_.hurried_until || now < next_hurried_end_check_) return false;
  return std::ranges::any_of(tasks_.in_state(task_state::running), [](const task_slot* slot) {
    return std::ranges::any_of(slot->task().queues(), [](const auto& each) {
      return each.second.buffered() == 0 && each.second.progress->writers.empty();
    });
  });
}

rt::task<void> stream_thread::confirm_ends() {
  constexpr std::chrono::seconds interval{1};
  constexpr std::chrono::milliseconds hurried_interval{50};
  if (!with_.plan.parts().watermark_idle_ms) co_return;
  if (traffic_) traffic_->check();
  if (!is_end_check_due()) co_return;
  const rt::time_point start = with_.home.now();
  const std::int64_t wall_ms = with_.home.wall_ms();
  std::map<topic_partition, client::offset_spec> asked;
  std::map<topic_partition, std::optional<partition_end>> answers;
  for (const task_slot* slot : tasks_.in_state(task_state::running)) {
    for (const auto& [partition, queue] : slot->task().queues()) {
      if (!slot->task().needs_end(queue)) continue;
      asked[partition] = client::offset_spec::latest();
      answers[partition] = std::nullopt;
    }
  }
  if (asked.empty()) co_return;
  // The consumer's own end lies before the first open transaction.
  const auto ends =
      co_await admin_->list_offsets(std::move(asked), client::isolation::read_uncommitted).within(interval);
  const rt::time_point deadline = with_.home.now() + interval;
  if (ends) {
    for (const auto& each : *ends) {
      if (!each.second || with_.home.now() >= deadline) continue;
      const auto position = co_await consumer_->position(each.first).within(interval);
      if (!position) continue;
      const offset end = each.second->offset;
      answers[each.first] = {.end = end, .lag = std::max<std::int64_t>(end.value() - position->value(), 0)};
    }
  }
  // Neither a broker that doesn't answer nor a distant one may take much of the thread's time.
  const rt::time_point now = with_.home.now();
  next_end_check_ = now + (ends ? interval : 5 * interval);
  next_hurried_end_check_ = now + std::max<rt::duration>(hurried_interval, 10 * (now - start));
  for (const task_slot* slot : tasks_.in_state(task_state::running)) slot->task().note_ends(answers, wall_ms);
}

rt::task<void> stream_thread::skip_markers() {
  // `table_loader` waits until the commits have passed the markers too.
  const bool is_needed = with_.is_exactly_once() || has_table_stages(with_.plan);
  if (!is_needed || with_.home.now() < next_marker_check_) co_return;
  // A busy partition gets past its markers with its next record.
  const auto is_idle = [](const task_queue& queue) { return queue.buffered() == 0 && queue.is_at_end(); };
  const std::chrono::milliseconds timeout(
      std::min<std::int64_t>(500, with_.clients.producer.transaction_timeout_ms / 8));
  std::map<topic_partition, offset> positions;
  std::vector<topic_partition> partitions;
  const rt::time_point end = with_.home.now() + timeout;
  for (const task_slot* slot : tasks_.in_state(task_state::running)) {
    for (const auto& entry : slot->task().queues()) {
      if (!is_idle(entry.second) || with_.home.now() >= end) continue;
      const auto position = co_await consumer_->position(entry.first).within(timeout);
      if (!position || *position <= entry.second.next_fetched()) continue;
      positions[entry.first] = *position;
      partitions.push_back(entry.first);
    }
  }
  if (!partitions.empty()) {
    // The position also jumps when unread records are deleted, and `enqueue` has to see that gap.
    const auto begins = co_await consumer_->beginning_offsets(std::move(partitions)).within(timeout);
    for (const auto& [partition, position] : positions) {
      task_queue& queue = tasks_.find(partition)->task().queues().at(partition);
      if (begins && begins->at(partition) <= queue.next_fetched()) queue.skip_to(position);
    }
  }
  next_marker_check_ = with_.home.now() + marker_check_interval;
}

}  // namespace moldau::streams
