#include "streams/runtime/task/task.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/base/assert.hpp"
#include "streams/runtime/task/failures.hpp"
#include "streams/runtime/task/ordered_node.hpp"
#include "streams/runtime/task/task_node.hpp"
#include "streams/state/deletion_times.hpp"
#include "streams/state/replaced_rows.hpp"
#include "streams/state/saturated.hpp"
#include "streams/state/timed_store.hpp"
#include "streams/topology/id_prefix_serde.hpp"
#include "streams/topology/step_names.hpp"
#include "streams/topology/table_loads.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {
namespace {

constexpr const char* inherited_record_advice =
    "\nThis record has already passed the steps before its internal topic. If an earlier version of the program wrote "
    "it, let the failing step accept the old form too, or run that version until its input has been idle for a "
    "minute";

/// Whether joins report the later rows of this store, which has no earlier ones.
bool is_joined_without_versions(const topology_parts& parts, const store_spec& store) {
  if (store.kind != store_kind::key_value || store.history_ms || parts.stores.contains(replaced_rows_name(store.name)))
    return false;
  return std::ranges::count(parts.globals, store.name, &global_store_spec::store) > 0 ||
         std::ranges::any_of(parts.nodes, [&](const auto& each) {
           return each.second.order.reports_later_rows && std::ranges::count(each.second.stores, store.name) > 0;
         });
}

std::unique_ptr<state_store> make_store(const topology_parts& parts, const store_spec& what, const store_parts& from) {
  std::unique_ptr<state_store> store = what.make(from);
  const bool is_plain =
      dynamic_cast<key_value_store*>(store.get()) != nullptr && what.format == make_key_value_store(what.name).format;
  if (!is_plain || !is_joined_without_versions(parts, what)) return store;
  return std::make_unique<table_with_deletions>(
      std::move(store), std::ranges::count(parts.globals, what.name, &global_store_spec::store) > 0);
}

}  // namespace

task::task(task_id id, const topology_parts& parts, const subtopology& nodes, task_surroundings& around)
    : id_(id),
      parts_(parts),
      around_(around),
      interpreter_(parts.interpreter.get()),
      burst_timer_(around.bursts()),
      bursts_([this] { return burst_timer_ != nullptr && burst_timer_->must_pause(!deferred_.empty()); }),
      watermarks_(parts, nodes),
      late_topic_(parts.late_topic) {
  std::map<std::string_view, task_node*> by_name;
  for (const std::string& name : nodes.nodes) {
    const node_spec& spec = parts.at(name);
    for (const std::string& store : spec.stores) {
      if (stores_.contains(store) || around_.global_store(store) != nullptr) continue;
      const store_spec& what = parts.stores.find(store)->second;
      store_parts storage = around_.parts_of(id_, what);
      storage.watermark_ms = watermarks_.limit_of_store(store);
      storage.due_from_ms = &bursts_.due_from_ms();
      stores_.emplace(store, make_store(parts, what, storage));
    }
    std::unique_ptr<task_node> made;
    if (spec.kind == node_kind::source) {
      auto source = std::make_unique<source_node>(*this, spec);
      for (const std::string& topic : spec.source.topics)
        inputs_.emplace(topic, input{source.get(), around.topic_in_cluster(topic)});
      if (spec.pattern) pattern_sources_.push_back(source.get());
      made = std::move(source);
    } else if (spec.depends_on_order && parts.watermark_idle_ms) {
      made = std::make_unique<ordered_node>(*this, spec);
    } else if (spec.kind == node_kind::processor) {
      made = std::make_unique<processor_node>(*this, spec);
      record_cache_budget* const budget = around_.record_caches();
      if (budget != nullptr && can_cache_results(parts, spec)) made->cache_results(*budget);
    } else {
      made = std::make_unique<sink_node>(*this, spec);
    }
    by_name.emplace(name, made.get());
    nodes_.push_back(std::move(made));
  }
  for (const auto& node : nodes_) {
    for (const std::string& child : node->spec().children) node->add_child(*by_name.at(child));
  }
  release_joined_windows({});
}

task::~task() {
  // A processor's destructor may still use its context.
  fail({errc::closed, "the task is closed"});
  for (std::unique_ptr<task_node>& node : nodes_) node.reset();
}

state_store* task::find_store(std::string_view name) {
  const auto found = stores_.find(name);
  return found == stores_.end() ? nullptr : found->second.get();
}

void task::start() {
  for (auto& [name, store] : stores_) {
    auto* const versioned = dynamic_cast<versioned_store*>(store.get());
    if (versioned != nullptr) versioned->use_clock(time_named(name).time_ms);
    keep_replaced_rows(name, store);
  }
  watch_joined_tables();
  for (const auto& node : nodes_) {
    if (!parts_.watermark_idle_ms || !node->spec().is_user_processor) continue;
    watermarks_.of(node->spec().name).forwarded_ms = time_named(node->spec().name).forwarded_ms;
  }
  release_joined_windows(committed_times_);
  bursts_.hold(committed_times_.due_from_ms.value_or(INT64_MAX));
  for (const auto& node : nodes_) node->start_once();
  watermarks_.update_stores();
  end_step();
}

std::function<void(std::int64_t)> task::reporter_of(const std::string& store, late_kind kind) {
  return [this, store, kind](std::int64_t by_ms) { around_.count_late(store, kind, by_ms); };
}

void task::watch_joined_tables() {
  first_start_ms_ = around_.wall_clock_ms();
  if (!parts_.watermark_idle_ms) return;
  if (!parts_.globals.empty()) {
    if (committed_times_.first_start_ms >= 0) first_start_ms_ = committed_times_.first_start_ms;
    times_.first_start_ms = first_start_ms_;
  }
  for (const global_store_spec& global : parts_.globals) {
    // Only the task that fills a global table has its store.
    auto* const table = dynamic_cast<table_with_deletions*>(find_store(global.store));
    if (table == nullptr) continue;
    table->watch_lookups(reporter_of(global.store, late_kind::late_global_row),
                         reporter_of(global.store, late_kind::later_row));
    table->watch_overtaken_rows();
    if (global.has_inner_join) table->watch_misses();
  }
  for (const auto& node : nodes_) {
    for (const std::string& name : node->spec().stores) {
      auto* const table = dynamic_cast<row_lookups*>(find_store(name));
      if (table == nullptr || node->spec().joined_table.empty()) continue;
      table->watch_lookups(reporter_of(name, late_kind::late_row), reporter_of(name, late_kind::later_row));
      if (!node->spec().wants_null_keys) table->watch_misses();
    }
  }
}

void task::keep_replaced_rows(const std::string& name, std::unique_ptr<state_store>& store) {
  const std::string replaced = replaced_rows_name(name);
  auto* const windows = dynamic_cast<window_store*>(find_store(replaced));
  if (windows == nullptr || !holds_replaced_rows(parts_.stores.at(replaced))) return;
  operator_time& committed = time_named(replaced);
  const bool has_all_versions = parts_.stores_with_all_versions.contains(name);
  // An earlier version of the program may have replaced rows without keeping them.
  if (has_all_versions && committed.complete_from_ms < 0)
    committed.complete_from_ms = std::max<std::int64_t>(stream_time_ms_, 0);
  auto table = std::make_unique<leading_table>(
      std::move(store), *windows,
      leading_table::times{.last_replaced_ms = committed.time_ms,
                           .complete_from_ms = has_all_versions ? committed.complete_from_ms : INT64_MAX,
                           .watermark_ms = watermarks_.limit_of_store(name),
                           .wall_clock_ms = [this] { return around_.wall_clock_ms(); }});
  if (limits_later_rows(parts_, name)) {
    leading_table::history history{.snapshot_until_ms = committed.snapshot_until_ms,
                                   .gap_until_ms = committed.gap_until_ms,
                                   .gap_seen_ms = committed.gap_seen_ms,
                                   .highest_ms = stream_time_ms_,
                                   .report = reporter_of(name, late_kind::later_row)};
    if (is_joined_by_written_time(parts_, name))
      history.written_ms = [this] { return record_ != nullptr ? written_order_of(*record_, partition_).time_ms : -1; };
    table->limit_later_rows(std::move(history));
  }
  store = std::move(table);
}

void task::end_step() {
  run_deferred();
  if (burst_timer_ != nullptr) burst_timer_->end_step();
}

void task::run_deferred() {
  while (!deferred_.empty() && !failure_) deferred_.extract(deferred_.begin()).mapped()();
}

operator_time& task::time_named(std::string_view name) {
  return times_.operators.try_emplace(id_of(name), committed_times_.of(name)).first->second;
}

void task::release_joined_windows(const task_times& committed) {
  for (const auto& [name, holders] : parts_.window_holders) {
    auto* const store = dynamic_cast<timed_store*>(find_store(name));
    if (store == nullptr || holders.empty()) continue;
    std::int64_t awaited_ms = committed.due_from_ms.value_or(INT64_MAX);
    for (const window_holder& holder : holders) {
      const operator_time time = committed.of(holder.clock);
      awaited_ms =
          std::min(awaited_ms, holder.lag_ms ? add_saturated(time.time_ms, -*holder.lag_ms) : time.open_from_ms);
    }
    store->keep_from(awaited_ms);
  }
}

task::input* task::find_input(std::string_view topic) {
  if (const auto found = inputs_.find(topic); found != inputs_.end()) return &found->second;
  for (source_node* source : pattern_sources_) {
    if (!source->spec().pattern->matches(topic)) continue;
    return &inputs_.emplace(topic, input{source, std::string(topic)}).first->second;
  }
  return nullptr;
}

result<std::int64_t> task::extract_time(const input& from, const record_view& record) const {
  const auto& timestamp_of = from.source->spec().source.timestamp_of;
  if (!timestamp_of) {
    if (record.timestamp_ms >= 0) return record.timestamp_ms;
    return moldau::fail(errc::invalid_timestamp, "the record has no timestamp");
  }
  std::int64_t time = -1;
  try {
    time = timestamp_of(record, from.time_ms);
  } catch (const record_refused& thrown) {
    return moldau::fail(thrown.code(), fmt::format("timestamp_of failed: {}", thrown.what()));
  } catch (...) {
    return moldau::fail(errc::invalid_timestamp, "timestamp_of failed: " + current_exception_text());
  }
  if (time <= around_.time_max_ms()) return time;
  // Such a time would be committed as the stream's time, and close every window for good.
  if (time <= plausible_time_max_ms) {
    return moldau::fail(
        errc::invalid_timestamp,
        fmt::format("timestamp_of returned {}, which is {} minutes ahead of this machine's clock, and would close all "
                    "windows until then. If such times are right, give the builder {}",
                    time, (time - around_.wall_clock_ms()) / 60'000, spell_disabled(parts_, "refuse_future_times")));
  }
  return moldau::fail(errc::invalid_timestamp,
                      fmt::format("timestamp_of returned {}, which is after the year 9999: times are in ms", time));
}

std::int64_t task::time_of(const input& from, const record_view& record) const {
  return extract_time(from, record).value_or(-1);
}

std::int64_t task::time_if_readable(const input& from, const record_view& record) const {
  return from.source->is_readable(record) ? time_of(from, record) : -1;
}

bytes_view task::rewrite_key(const input& from, bytes_view key) {
  return from.source->rewrite_key(key);
}

const node_spec& task::source_of(const input& from) {
  return from.source->spec();
}

void task::process(input& from, partition_id partition, const record_view& record) {
  if (holds_records()) [[unlikely]]
    release_overtaken_records(from);
  if (failure_) return;
  topic_ = from.topic;
  partition_ = partition;
  record_ = &record;
  has_sent_late_ = false;
  may_be_replayed_ = record.offset < from.replay_end;
  const result<std::int64_t> time = extract_time(from, record);
  if (!time) {
    refuse(failed_step::read, from.source->spec().name, time.error().message, time.error().code);
  } else if (*time < 0) {
    around_.count_dropped(from.source->spec().name, "its time is below 0");
  } else {
    from.time_ms = std::max(from.time_ms, *time);
    stream_time_ms_ = std::max(stream_time_ms_, *time);
    from.source->take(record, *time);
    end_step();
  }
  record_ = nullptr;
}

void task::punctuate(bool has_timer_clocks) {
  if (timers_.empty()) return;
  for (const time_kind clock : {time_kind::stream, time_kind::wall_clock}) {
    const std::int64_t now_ms = clock == time_kind::stream ? stream_time_ms_ : around_.wall_clock_ms();
    // A punctuation may schedule others.
    for (std::size_t i = 0; i < timers_.size() && !failure_ && !has_due_results(); ++i) {
      const std::shared_ptr<timer> each = timers_[i];
      if (each->is_cancelled || each->clock != clock || now_ms < each->next_ms) continue;
      if (each->waits_for_input && !has_timer_clocks) continue;
      const std::int64_t time_ms =
          each->waits_for_input ? std::min(now_ms, watermarks_.timer_clock_ms(each->node)) : now_ms;
      if (time_ms >= each->next_ms) fire(*each, time_ms);
    }
  }
  std::erase_if(timers_, [](const auto& each) { return each->is_cancelled; });
}

void task::fire(timer& due, std::int64_t now_ms) {
  due.next_ms = add_saturated(now_ms - (now_ms - due.next_ms) % due.every_ms, due.every_ms);
  const record_view none{.offset = no_offset};
  if (due.has_partition) {
    topic_ = {};
    partition_ = partition_id(id_.partition);
    record_ = &none;
    may_be_replayed_ = false;
  }
  try {
    due.what(now_ms);
  } catch (...) {
    refuse_exception(failed_step::process, due.node);
  }
  end_step();
  record_ = nullptr;
}

void task::update_timer_clocks(bool is_sample) {
  for (const auto& [topic, from] : inputs_) watermarks_.of(source_of(from).name).timer_clock_ms = INT64_MAX;
  for (const auto& [topic, from] : inputs_) {
    std::int64_t& source_ms = watermarks_.of(source_of(from).name).timer_clock_ms;
    source_ms = std::min(source_ms, from.timer_clock_ms);
  }
  watermarks_.update_timer_clocks(around_.wall_clock_ms(), is_sample);
}

std::int64_t task::clock_of_waiting_timers_ms() const {
  std::int64_t lowest_ms = INT64_MAX;
  for (const auto& each : timers_) {
    if (each->waits_for_input && each->next_ms <= around_.wall_clock_ms())
      lowest_ms = std::min(lowest_ms, watermarks_.timer_clock_ms(each->node));
  }
  return lowest_ms;
}

void task::update_watermarks(std::int64_t idle_before_ms) {
  if (parts_.watermark_idle_ms) {
    for (const auto& [topic, from] : inputs_) watermarks_.of(source_of(from).name).in = {};
    for (const auto& [topic, from] : inputs_) {
      watermark& source = watermarks_.of(source_of(from).name).in;
      source.add_input(from.mark);
      source.add_input({.reached_ms = from.time_ms});
      source.hold_at(from.waiting_from_ms);
    }
  }
  has_new_watermarks_ |= watermarks_.update(around_.wall_clock_ms(), idle_before_ms);
  has_new_watermarks_ |= std::exchange(has_released_records_, false);
}

bool task::announce_watermark() {
  // A foreign-key join behind final results needs the partition.
  const record_view none{.offset = no_offset};
  topic_ = {};
  partition_ = partition_id(id_.partition);
  record_ = &none;
  may_be_replayed_ = false;
  bool has_more = false;
  // A later node must not move its time past the results that an earlier one has yet to send.
  for (std::size_t i = 0; i < watermark_listeners_.size() && !failure_ && !has_more; ++i) {
    try {
      has_more = watermark_listeners_[i].call(watermark_listeners_[i].node->in.time_ms());
    } catch (...) {
      refuse_exception(failed_step::process, watermark_listeners_[i].node->spec->name);
    }
    run_deferred();
  }
  end_step();
  record_ = nullptr;
  has_new_watermarks_ = !failure_ && (has_more || !bursts_.release());
  if (!has_new_watermarks_) watermarks_.update_stores();
  return has_new_watermarks_;
}

watermark task::watermark_of(const node_spec& node) const {
  const node_watermark& own = watermarks_.of(node.name);
  watermark out = own.in;
  out.hold_at(std::min(own.held_ms(), due_from_ms()));
  return out;
}

const node_spec* task::find_node_behind_idle_results() const {
  for (const auto& node : nodes_) {
    const node_watermark& own = watermarks_.of(node->spec().name);
    const bool has_other_writers = parts_.is_internal(node->spec().sink.topic);
    if (own.in.is_idle && !has_other_writers) continue;
    const auto is_stuck = [](const node_watermark* input) {
      return input->in.is_idle && input->held_ms() != watermark::unlimited_ms;
    };
    if (!is_stuck(&own) && std::ranges::none_of(own.inputs, is_stuck)) continue;
    if (feeds_event_time_windows(parts_, node->spec().name)) return &node->spec();
  }
  return nullptr;
}

const node_spec* task::find_node_with_overdue_results(std::int64_t before_ms) const {
  for (const auto& node : nodes_) {
    const node_watermark& own = watermarks_.of(node->spec().name);
    if (own.own_hold == nullptr || !*own.own_hold || own.is_batch || !own.in.is_idle) continue;
    if (add_saturated(own.in.reached_ms, node->spec().result_delay_ms) < before_ms) return &node->spec();
  }
  return nullptr;
}

const node_spec* task::find_node_with_overdue_timer(std::int64_t before_ms) const {
  for (const auto& node : nodes_) {
    const node_watermark& own = watermarks_.of(node->spec().name);
    if (node->spec().is_user_processor && own.in.is_idle && own.next_timer_ms < before_ms) return &node->spec();
  }
  return nullptr;
}

void task::release_records_of(const stop_listener& listener) {
  if (failure_) return;
  try {
    listener.call();
  } catch (...) {
    refuse_exception(failed_step::process, listener.node->name);
  }
  end_step();
}

void task::release_held_records() {
  for (const stop_listener& each : stop_listeners_) release_records_of(each);
}

/// A table without versions has no time that could be held back, so the order of the records must stay.
void task::release_overtaken_records(const input& from) {
  const auto [overtaken, is_new] = overtaken_nodes_.try_emplace(from.source);
  if (is_new) overtaken->second = nodes_overtaken_by(parts_, source_of(from));
  for (const stop_listener& each : stop_listeners_) {
    if (overtaken->second.contains(each.node)) release_records_of(each);
  }
}

std::map<std::string, std::int64_t> task::take_written_times_ms() {
  std::map<std::string, std::int64_t> out;
  for (auto& [topic, time_ms] : written_times_ms_) out[topic] = std::exchange(time_ms, -1);
  return out;
}

bool task::has_cached_results() const {
  return std::ranges::any_of(nodes_, &task_node::has_cached_results);
}

void task::note_due_results() {
  times_.due_from_ms = has_due_results() ? std::optional(due_from_ms()) : std::nullopt;
  for (const auto& [store, seen_ms] : seen_times_ms_) {
    operator_time& time = time_named(store);
    time.seen_ms = has_due_results() && seen_ms > time.time_ms ? seen_ms : -1;
  }
}

void task::before_commit() {
  for (const auto& node : nodes_) node->flush_cache();
  for (const auto& node : nodes_) {
    if (!parts_.watermark_idle_ms || !node->spec().is_user_processor) continue;
    time_named(node->spec().name).forwarded_ms = watermarks_.of(node->spec().name).forwarded_ms;
  }
  note_due_results();
  release_joined_windows(times_);
  // No join follows a record cache.
  MOLDAU_ASSERT(deferred_.empty() || failure_);
  for (const auto& [name, store] : stores_) {
    try {
      store->before_commit();
    } catch (...) {
      fail(
          {errc::invalid_argument, fmt::format("store {} failed before a commit: {}", name, current_exception_text())});
    }
  }
}

std::int64_t task::partition_time_ms(std::string_view topic) const {
  const auto found = inputs_.find(topic);
  return found == inputs_.end() ? -1 : found->second.time_ms;
}

void task::set_partition_time(std::string_view topic, std::int64_t time_ms) {
  if (input* const of = find_input(topic)) of->time_ms = time_ms;
  stream_time_ms_ = std::max(stream_time_ms_, time_ms);
}

void task::fail(error why) {
  if (failure_) return;
  if (why.code != errc::closed) why.message = explain_step_names(describe_steps(parts_), why.message);
  failure_ = std::move(why);
}

bool task::has_passed_steps(std::string_view topic) const {
  const auto from = std::ranges::find_if(inputs_, [&](const auto& each) { return each.second.topic == topic; });
  return from != inputs_.end() && parts_.is_internal(from->first) &&
         std::ranges::none_of(parts_.input_copies, [&](const auto& each) { return each.second == from->first; });
}

void task::refuse(failed_step at, std::string_view node, std::string_view why, errc code) {
  // After a failed store, say, the record isn't to blame.
  if (failure_) return;
  if (at == failed_step::read && code == holds_no_record) return around_.count_dropped(node, why);
  failed_record record{.at = at,
                       .topic = topic_,
                       .partition = partition_,
                       .node = node,
                       .why = {errc::invalid_record, std::string(why)}};
  if (record_ == nullptr) {
    record.topic = {};
    record.partition = partition_id(-1);
  } else {
    record.offset = record_->offset;
  }
  // A serde that can't reach its schema registry says nothing about the record, so no policy may skip it.
  if (code == errc::network_exception) return fail({code, describe(record)});
  on_error decided = on_error::fail;
  if (interpreter_ != nullptr) interpreter_->set_failed_record(stored_ != nullptr ? &stored_->bytes : record_);
  try {
    decided = around_.decide(record);
  } catch (...) {
    record.why.message += "; the error handler failed too: " + current_exception_text();
  }
  if (interpreter_ != nullptr) interpreter_->set_failed_record(nullptr);
  if (decided == on_error::fail) {
    const bool is_inherited = at != failed_step::write && record_ != nullptr && has_passed_steps(topic_);
    fail({errc::invalid_record,
          describe(record) + (is_inherited ? inherited_record_advice : "") + around_.advise_on_failed_record()});
  } else if (decided == on_error::dead_letter) {
    result<void> sent =
        send_dead_letter(around_.output(), around_.dead_letter_topic(), record,
                         stored_ != nullptr ? &stored_->bytes : record_, stored_ != nullptr ? stored_->store : "");
    if (!sent) fail(std::move(sent).error());
  }
}

bool task::may_skip(failed_step at, errc code) const {
  return !failure_ && code != errc::network_exception && around_.may_skip(at);
}

bool task::may_skip_exception(failed_step at) const {
  if (is_broken_invariant()) return false;
  try {
    throw;
  } catch (const record_refused& thrown) {
    return may_skip(at, thrown.code());
  } catch (...) {
    return may_skip(at, errc::invalid_record);
  }
}

void task::refuse_exception(failed_step at, std::string_view node, std::string_view context) {
  const std::string why = std::string(context) + current_exception_text();
  if (is_broken_invariant()) return fail({errc::unknown_server_error, why});
  try {
    throw;
  } catch (const record_refused& thrown) {
    refuse(at, node, why, thrown.code());
  } catch (...) {
    refuse(at, node, why);
  }
}

}  // namespace moldau::streams
