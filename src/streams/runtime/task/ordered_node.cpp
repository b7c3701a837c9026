#include "streams/runtime/task/ordered_node.hpp"

#include <algorithm>
#include <functional>
#include <string_view>
#include <utility>

#include "streams/state/saturated.hpp"

namespace moldau::streams {
namespace {

/// After so many calls without a record, missed calls become one. A wrong timestamp may be years ahead.
constexpr std::int64_t timer_firings_max = 1'000;

constexpr std::size_t checked_key_times = 4'096;

std::int64_t next_multiple_ms(std::int64_t time_ms, std::int64_t interval_ms) {
  return time_ms < 0 ? INT64_MAX : add_saturated(time_ms - (time_ms % interval_ms), interval_ms);
}

}  // namespace

void task::ordered_node::start() {
  if (const std::string& name = spec_.order.waiting_store; !name.empty()) {
    auto& records = store<waiting_records>(name);
    records.start({});
    waiting_.emplace(own_store{.records = records,
                               .next_number = records.find_unused_number(),
                               .burst = burst_of(name),
                               .hold = *hold_for_results(name),
                               .key_bytes = value_writer(spec_.input_key),
                               .value_bytes = value_writer(spec_.input_value),
                               .key = spec_.input_key->make_value(),
                               .value = spec_.input_value->make_value()});
    if (!records.is_empty()) waiting_->hold = records.first_ms();
  }
  const auto keeps_rows = [&](const std::string& store) { return !task_.parts_.batch_stores.contains(store); };
  if (spec_.is_user_processor && watermark_.is_linear && std::ranges::any_of(spec_.stores, keeps_rows))
    key_times_.resize(checked_key_times);
  on_watermark([this](std::int64_t seen_ms) {
    if (waiting_ && !release_due_records()) return true;
    return advance_time(std::min(seen_ms, watermark_ms()));
  });
  processor_node::start();
}

void task::ordered_node::receive(const untyped_record& in) {
  if (!waiting_ || !set_aside(in)) return process_in_order(in);
  release_due_records();
}

void task::ordered_node::process_in_order(const untyped_record& in) {
  const std::int64_t lateness_ms = std::max(*time_ms_, highest_record_ms_) - in.timestamp_ms;
  // One partition's records have the same order in every run.
  if (lateness_ms > 0 && spec_.order.reports_disorder && !watermark_.is_linear) {
    task_.around_.count_late(spec_.name, late_kind::out_of_order, lateness_ms);
  }
  if (!key_times_.empty()) check_order_of_key(in.timestamp_ms);
  while (advance_time(spec_.order.is_in_order ? in.timestamp_ms : std::min(in.timestamp_ms, watermark_ms()))) {
  }
  highest_record_ms_ = std::max(highest_record_ms_, in.timestamp_ms);
  firings_since_record_ = 0;
  record_ms_ = in.timestamp_ms;
  if (!task_.failure_) processor_node::receive(in);
}

void task::ordered_node::check_order_of_key(std::int64_t time_ms) {
  if (task_.record_ == nullptr || !task_.record_->key) return;
  const std::size_t hash = std::hash<std::string_view>()(as_text(*task_.record_->key));
  key_time& known = key_times_[hash % key_times_.size()];
  if (known.hash == hash && known.time_ms > time_ms) return note_later_aggregate(known.time_ms - time_ms);
  known = {.hash = hash, .time_ms = time_ms};
}

bool task::ordered_node::set_aside(const untyped_record& in) {
  waiting_records& records = waiting_->records;
  const waiting_records::place at{.time_ms = in.timestamp_ms, .number = waiting_->next_number++};
  if (at.time_ms < 0 || at <= records.last_taken()) return false;
  const record_origin from = origin();
  record_view bytes{.offset = from.offset, .timestamp_ms = in.timestamp_ms, .headers = in.headers};
  try {
    bytes.key = waiting_->key_bytes.write(in.key);
    bytes.value = waiting_->value_bytes.write(in.value);
  } catch (...) {
    // The step needs no serde, so it can still take the record.
    return false;
  }
  records.add(at, from.topic, bytes);
  return true;
}

bool task::ordered_node::release_due_records() {
  const waiting_records& records = waiting_->records;
  const auto is_due = [&] { return !records.is_empty() && records.first_ms() <= watermark_ms() && !task_.failure_; };
  while (is_due() && waiting_->burst.may_send(records.first_ms())) {
    waiting_->hold = records.first_ms();
    release_first_record();
  }
  waiting_->hold = records.is_empty() ? std::nullopt : std::optional(records.first_ms());
  if (is_due()) return false;
  waiting_->burst.finish();
  return true;
}

void task::ordered_node::release_first_record() {
  const waiting_records::taken_record taken = waiting_->records.take_first();
  waiting_->records.erase(taken.at);
  // The step and the error handler see the record's own origin.
  const std::string_view topic = std::exchange(task_.topic_, taken.topic);
  const partition_id partition = std::exchange(task_.partition_, partition_id(task_.id_.partition));
  const record_view* const record = std::exchange(task_.record_, &taken.record);
  process_stored(*this, {.store = spec_.order.waiting_store, .bytes = taken.record}, [&] {
    const auto read = [](any_value& into, std::optional<bytes_view> from) -> const void* {
      if (!from) return nullptr;
      read_stored(into, from);
      return into.get();
    };
    process_in_order({.key = read(*waiting_->key, taken.record.key),
                      .value = read(*waiting_->value, taken.record.value),
                      .timestamp_ms = taken.at.time_ms,
                      .headers = taken.record.headers});
  });
  task_.topic_ = topic;
  task_.partition_ = partition;
  task_.record_ = record;
}

bool task::ordered_node::advance_time(std::int64_t target_ms) {
  if (target_ms <= *time_ms_ || task_.failure_) return false;
  if (target_ms < watermark_.next_timer_ms || watermark_.next_timer_ms == INT64_MAX) {
    if (std::exchange(*time_ms_, target_ms) >= 0) return false;
    for (const auto& each : timers_) each->next_ms = next_multiple_ms(target_ms, each->every_ms);
    note_next_timer();
    return false;
  }
  if (++firings_since_record_ > timer_firings_max) {
    for (const auto& each : timers_) each->next_ms = std::max(each->next_ms, target_ms - (target_ms % each->every_ms));
    note_next_timer();
  }
  *time_ms_ = std::min(watermark_.next_timer_ms, target_ms);
  fire_timers();
  return true;
}

void task::ordered_node::fire_timers() {
  // A timer's failure isn't that of the record which has made it due.
  const record_view* const record = std::exchange(task_.record_, nullptr);
  const stored_record* const stored = set_stored_record(nullptr);
  // A timer may schedule others.
  for (std::size_t i = 0; i < timers_.size() && !task_.failure_; ++i) {
    const std::shared_ptr<timer> each = timers_[i];
    if (each->is_cancelled || each->next_ms > *time_ms_) continue;
    each->next_ms = next_multiple_ms(*time_ms_, each->every_ms);
    try {
      each->what(*time_ms_);
    } catch (...) {
      refuse_exception(failed_step::process);
    }
  }
  set_stored_record(stored);
  task_.record_ = record;
  note_next_timer();
}

void task::ordered_node::note_next_timer() {
  std::erase_if(timers_, [](const auto& each) { return each->is_cancelled; });
  watermark_.next_timer_ms = INT64_MAX;
  for (const auto& each : timers_) watermark_.next_timer_ms = std::min(watermark_.next_timer_ms, each->next_ms);
}

std::shared_ptr<punctuation> task::ordered_node::schedule(std::chrono::milliseconds every, time_kind clock,
                                                          std::function<void(std::int64_t now_ms)> what) {
  watermark_.keeps_times = false;
  if (clock != time_kind::stream) return processor_node::schedule(every, clock, std::move(what));
  time_ms_ = &task_.time_named(spec_.name).timers_ms;
  *time_ms_ = std::max(*time_ms_, uncommitted_time_ms_);
  auto added = std::make_shared<timer>();
  added->every_ms = std::max<std::int64_t>(every.count(), 1);
  added->next_ms = next_multiple_ms(*time_ms_, added->every_ms);
  added->what = std::move(what);
  watermark_.next_timer_ms = std::min(watermark_.next_timer_ms, added->next_ms);
  return timers_.emplace_back(std::move(added));
}

std::int64_t task::ordered_node::stream_time_ms() const {
  const std::int64_t own_ms = std::max(*time_ms_, highest_record_ms_);
  return own_ms >= 0 ? own_ms : processor_node::stream_time_ms();
}

void task::ordered_node::forward(const untyped_record& out) {
  note_forwarded(out.timestamp_ms);
  processor_node::forward(out);
}

void task::ordered_node::forward_to(std::size_t child, const untyped_record& out) {
  note_forwarded(out.timestamp_ms);
  processor_node::forward_to(child, out);
}

void task::ordered_node::note_forwarded(std::int64_t time_ms) {
  // A punctuation's records keep the processor active only if they move the time.
  watermark_.has_forwarded |= task_.record_ != nullptr || task_.stored_ != nullptr || time_ms > watermark_.forwarded_ms;
  watermark_.forwarded_ms = std::max(watermark_.forwarded_ms, time_ms);
  watermark_.keeps_times &= time_ms == record_ms_;
}

}  // namespace moldau::streams
