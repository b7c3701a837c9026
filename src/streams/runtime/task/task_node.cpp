#include "streams/runtime/task/task_node.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/base/topic_name.hpp"
#include "streams/operators/producer_jitter.hpp"
#include "streams/runtime/task/change_format.hpp"
#include "streams/runtime/task/failures.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/read_only_store.hpp"
#include "streams/state/saturated.hpp"
#include "streams/topology/former_layout.hpp"
#include "streams/topology/id_prefix_serde.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {
namespace {

/// Serdes may return an error or throw.
result<void> read_guarded(any_value& into, std::optional<bytes_view> from) {
  try {
    return into.read(from);
  } catch (...) {
    return fail(errc::malformed, current_exception_text());
  }
}

/// Whether a record that is older than its key's row may leave this node with an outdated value.
bool reports_older_records(const topology_parts& parts, const node_spec& node, bool is_linear) {
  if (!node.table_topic.empty()) return true;
  // With several inputs, `to_table` reports every record that is out of order.
  if (node.depends_on_order) return node.order.reports_disorder && is_linear;
  if (!node.order.reports_disorder) return false;
  // Only the intermediate results of a built-in aggregate depend on order.
  return parts.contents.at(node.stores.front()).aggregate == built_in_aggregate::unknown;
}

}  // namespace

operator_time& task_node::time_of_operator(std::string_view store) {
  return task_.time_named(stored_name_of(task_.parts_, store));
}

std::int64_t& task_node::time_seen_by(std::string_view store) {
  const std::string stored = stored_name_of(task_.parts_, store);
  std::int64_t& committed_ms = task_.time_named(stored).seen_ms;
  return task_.parts_.watermark_idle_ms ? committed_ms
                                        : task_.seen_times_ms_.try_emplace(stored, committed_ms).first->second;
}

result_burst& task_node::burst_of(std::string_view store) {
  result_burst& burst = task_.bursts_.of(store);
  watermark_.hold_followers(burst.held_from_ms());
  return burst;
}

void task_node::hold_records(std::optional<std::int64_t> earliest_ms) {
  const bool has_held = std::exchange(held_from_ms_, earliest_ms).has_value();
  if (has_held) --task_.holding_nodes_;
  if (!earliest_ms) {
    task_.has_released_records_ |= has_held;
    return;
  }
  ++task_.holding_nodes_;
  if (!std::exchange(watermark_.is_batch, true)) watermark_.delay.emplace();
  watermark_.own_hold = &held_from_ms_;
  // Without watermarks, only the records of another path can move a node's time past the held ones.
  watermark_.hold_followers(held_from_ms_, task_.parts_.watermark_idle_ms.has_value());
  task_.watermarks_.update_stores();
}

std::optional<std::int64_t>* task_node::hold_for_results(std::string_view store) {
  if (!task_.parts_.watermark_idle_ms) return nullptr;
  std::optional<std::int64_t>& hold = task_.result_holds_[std::string(store)];
  watermark_.hold_followers(hold);
  if (spec_.has_join_buffer) watermark_.buffered_from_ms = &hold;
  watermark_.own_hold = &hold;
  if (spec_.has_join_buffer || store == spec_.order.waiting_store) watermark_.delay.emplace();
  return &hold;
}

std::int64_t task_node::timestamp_for_wall_clock(std::int64_t now_ms) {
  if (!feeds_event_time_windows_) feeds_event_time_windows_ = feeds_event_time_windows(task_.parts_, spec_.name);
  return *feeds_event_time_windows_ ? std::max<std::int64_t>(stream_time_ms(), 0) : now_ms;
}

void task_node::start_once() {
  if (std::exchange(has_started_, true)) return;
  try {
    start();
  } catch (...) {
    fail({errc::invalid_argument, fmt::format("{} didn't start: {}", spec_.name, current_exception_text())});
  }
}

void task_node::put_in_cache(const untyped_record& out) {
  try {
    cache_->put(out, origin());
  } catch (...) {
    // Without the cache, this update wouldn't have needed these serdes here. It must not overtake its key's earlier
    // one.
    flush_cache();
    for (task_node* child : children_) hand_over(*child, out);
  }
  while (cache_->is_over_budget() && !cache_->is_empty()) forward_oldest_cached();
  // One more than came in, so that the cache shrinks without holding this record up for long.
  for (int i = 0; i < 2 && cache_->is_slow_to_flush() && !cache_->is_empty(); ++i) forward_oldest_cached();
}

void task_node::flush_cache() {
  while (cache_ && !cache_->is_empty()) forward_oldest_cached();
}

void task_node::forward_oldest_cached() {
  flush_timer& timer = cache_->timer();
  const flush_timer::duration start = timer.now();
  const record_cache::entry held = cache_->take_oldest();
  std::vector<header_view> headers;
  for (const record_cache::header& each : held.headers) {
    headers.push_back({each.key, each.value ? std::optional(as_bytes(*each.value)) : std::nullopt});
  }
  const stored_record stored{.store = spec_.results->store,
                             .bytes = {.offset = held.origin.offset,
                                       .timestamp_ms = held.timestamp_ms,
                                       .key = as_bytes(held.key_bytes),
                                       .value = held.value ? std::optional(as_bytes(*held.value)) : std::nullopt,
                                       .headers = headers}};
  // Later steps and the error handler see the origin of the result's last update.
  const std::string_view topic = std::exchange(task_.topic_, held.origin.topic);
  const partition_id partition = std::exchange(task_.partition_, held.origin.partition);
  const record_view* const record = std::exchange(task_.record_, &stored.bytes);
  process_stored(*this, stored, [&] {
    const untyped_record out{.key = held.key->get(),
                             .value = cache_->read_value(held),
                             .old_value = held.old_value ? held.old_value->get() : nullptr,
                             .timestamp_ms = held.timestamp_ms,
                             .headers = headers};
    for (task_node* child : children_) hand_over(*child, out);
  });
  task_.topic_ = topic;
  task_.partition_ = partition;
  task_.record_ = record;
  timer.add_sample(timer.now() - start);
}

void task_node::report_exception() {
  try {
    throw;
  } catch (const value_is_null& thrown) {
    drop(thrown.what());
  } catch (...) {
    refuse_exception(failed_step::process);
  }
}

void task_node::note_late(late_kind kind, std::int64_t lateness_ms) {
  if (task_.parts_.watermark_idle_ms) task_.around_.count_late(spec_.name, kind, lateness_ms);
}

void task_node::note_later_row(std::int64_t lead_ms) {
  const bool is_global = spec_.joined_table.empty();
  if (is_global || spec_.order.reports_later_rows) task_.around_.count_late(spec_.name, late_kind::later_row, lead_ms);
}

bool task_node::reports_later_aggregates() const {
  return task_.parts_.watermark_idle_ms && reports_older_records(task_.parts_, spec_, watermark_.is_linear);
}

void task_node::note_later_aggregate(std::int64_t lead_ms) {
  if (lead_ms <= producer_jitter_ms || !reports_later_aggregates()) return;
  task_.around_.count_late(spec_.name, late_kind::later_aggregate, lead_ms);
}

void task_node::drop_late(std::string_view why) {
  task_.around_.count_dropped_late(spec_.name, why);
  const record_view* const late = task_.stored_ != nullptr ? &task_.stored_->bytes : task_.record_;
  if (task_.late_topic_.empty() || late == nullptr) return;
  // One input record may be late at several nodes, or as several results of a flat map.
  if (task_.stored_ == nullptr && std::exchange(task_.has_sent_late_, true)) return;
  client::outgoing_record out{
      .topic = task_.late_topic_, .key = late->key, .value = late->value, .headers = late->headers};
  if (late->timestamp_ms >= 0) out.timestamp_ms = late->timestamp_ms;
  const result<void> sent = task_.around_.output().send_result(out, spec_.name);
  if (!sent) refuse(failed_step::write, "no late record: " + sent.error().message, sent.error().code);
}

state_store& task_node::find_store(std::string_view name) {
  const auto& stored_names = task_.parts_.stored_names;
  if (const auto stored = stored_names.find(name); stored != stored_names.end()) name = stored->second;
  const bool is_connected = std::ranges::find(spec_.stores, name) != spec_.stores.end();
  state_store* found = task_.around_.global_store(name);
  // The node that fills a global store has it in its own task.
  auto* const global = dynamic_cast<key_value_store*>(found);
  if (global != nullptr && task_.find_store(name) == nullptr) {
    std::unique_ptr<state_store>& view = task_.global_views_[std::string(name)];
    if (!view) view = std::make_unique<read_only_store>(*global, std::string(name));
    return *view;
  }
  if (found == nullptr && is_connected) found = task_.find_store(name);
  // The supplier's code is wrong: nothing could go on without the store.
  if (found == nullptr)
    throw record_refused(fmt::format("{} isn't connected with a store called {}", spec_.name, name));
  return *found;
}

record_origin task_node::origin() const {
  if (task_.record_ == nullptr) return {};
  return {.topic = task_.topic_, .partition = task_.partition_, .offset = task_.record_->offset};
}

std::shared_ptr<punctuation> task_node::schedule(std::chrono::milliseconds every, time_kind clock,
                                                 std::function<void(std::int64_t now_ms)> what) {
  auto timer = std::make_shared<task::timer>();
  timer->node = spec_.name;
  timer->clock = clock;
  timer->every_ms = std::max<std::int64_t>(every.count(), 1);
  timer->next_ms = clock == time_kind::stream ? 0 : add_saturated(wall_clock_ms(), timer->every_ms);
  timer->what = std::move(what);
  timer->waits_for_input = spec_.is_user_processor && task_.parts_.watermark_idle_ms.has_value();
  timer->has_partition = !spec_.suppression_store.empty();
  task_.timers_.push_back(timer);
  return timer;
}

task::source_node::source_node(task& of, const node_spec& spec)
    : task_node(of, spec), key_(spec.source.key->make_value()), value_(spec.source.value->make_value()) {
  if (spec.source.form == value_form::change) old_value_ = spec.source.value->make_value();
}

bool task::source_node::read(any_value& into, std::optional<bytes_view> from, const char* what) {
  const auto done = read_guarded(into, from);
  if (!done)
    refuse(failed_step::read, fmt::format("the {} can't be read: {}", what, done.error().message), done.error().code);
  return done.has_value();
}

bool task::source_node::is_readable(const record_view& record) {
  auto done = context_reader_ ? context_reader_->read(spec_.source.topics.front(), record, *key_, *value_)
                              : read_guarded(*key_, record.key);
  if (done && !context_reader_) done = read_guarded(*value_, record.value);
  // The table may well have held this record, so the restore must not go on without it.
  if (!done && done.error().code == errc::network_exception) task_.fail(done.error());
  return done.has_value();
}

bytes_view task::source_node::rewrite_key(bytes_view key) {
  rewritten_key_.clear();
  result<void> done = read_guarded(*key_, key);
  if (done && key_->get() == nullptr) return key;
  try {
    if (done) done = spec_.source.key->write(key_->get(), rewritten_key_);
  } catch (...) {
    return key;
  }
  // The serde's form of the key is unknown then, and a row under another key would be lost.
  if (!done && done.error().code == errc::network_exception) task_.fail(done.error());
  return done ? bytes_view(rewritten_key_) : key;
}

/// As in `skipped_rows.hpp`, a row that can't be read counts as absent.
bool task::source_node::read_rows(bytes_view from) {
  const auto change = read_change(from);
  if (!change) {
    refuse(failed_step::read, change.error().message);
    return false;
  }
  const bool has_read_new = read(*value_, change->value, "value");
  if (!has_read_new) value_->assign(nullptr);
  const result<void> old = read_guarded(*old_value_, change->old_value);
  if (!old && !task_.may_skip(failed_step::read, old.error().code)) {
    refuse(failed_step::read, "the old value can't be read: " + old.error().message, old.error().code);
    return false;
  }
  if (!old) old_value_->assign(nullptr);
  return (has_read_new && old) || value_->get() != nullptr || old_value_->get() != nullptr;
}

void task::source_node::take(const record_view& record, std::int64_t timestamp_ms) {
  untyped_record out{.timestamp_ms = timestamp_ms, .headers = record.headers};
  if (is_internal_ && has_written_time(record)) out.headers = record.headers.first(record.headers.size() - 1);
  const bool has_integer_key = is_internal_ && !out.headers.empty() && out.headers.back().key == integer_key_header;
  if (has_integer_key) out.headers = out.headers.first(out.headers.size() - 1);
  if (text_keys_ != nullptr && record.key) text_keys_->follow(*record.key, has_integer_key);
  if (context_reader_) {
    const result<void> done = context_reader_->read(task_.topic_, record, *key_, *value_);
    if (!done) return refuse(failed_step::read, done.error().message, done.error().code);
    out.headers = context_reader_->headers_to_forward(record);
  } else if (!read(*key_, record.key, "key")) {
    return;
  } else if (old_value_ && record.value) {
    if (!read_rows(*record.value)) return;
    out.old_value = old_value_->get();
  } else if (!read(*value_, record.value, "value")) {
    return;
  }
  out.key = key_->get();
  out.value = value_->get();
  forward(out);
}

void task::processor_node::receive(const untyped_record& in) {
  try {
    processor_->process(in);
  } catch (...) {
    report_exception();
  }
}

result<std::optional<bytes_view>> task::sink_node::write(const serde_ptr& with, const void* value,
                                                         std::vector<std::byte>& into) {
  if (value == nullptr) return std::optional<bytes_view>();
  into.clear();
  if (const auto* serde = has_context_ && &with != &spec_.partitioned_by ? as_context_serde(with) : nullptr) {
    const serde_context place{.topic = topic_, .is_key = &with == &spec_.sink.key, .is_internal = is_internal_};
    MOLDAU_TRY(serde->write_to(place, value, into));
  } else {
    MOLDAU_TRY(with->write(value, into));
  }
  return std::optional<bytes_view>(into);
}

result<void> task::sink_node::choose_topic(const untyped_record& in) {
  topic_.clear();
  std::string chosen = topic_of_(in, origin());
  if (std::optional<std::string> mistake = base::topic_name_mistake(chosen)) {
    return moldau::fail(errc::invalid_topic_exception, *std::move(mistake));
  }
  topic_ = std::move(chosen);
  return {};
}

std::string task::sink_node::error_prefix() const {
  return topic_.empty() ? "no topic for the record: " : fmt::format("no record for {}: ", topic_);
}

bool task::sink_node::can_copy_values() const {
  const auto* const prefixed = dynamic_cast<const id_prefix_serde*>(spec_.sink.value.get());
  if (as_context_serde(spec_.sink.value) != nullptr || (prefixed != nullptr && prefixed->reads_id_headers()))
    return false;
  return std::ranges::any_of(task_.parts_.input_copies,
                             [&](const auto& each) { return each.second == spec_.sink.topic; });
}

void task::sink_node::add_header(client::outgoing_record& to, header_view header) {
  if (to.headers.data() != headers_.data() || to.headers.empty()) headers_.assign_range(to.headers);
  headers_.push_back(header);
  to.headers = headers_;
}

void task::sink_node::add_written_time(client::outgoing_record& to) {
  const std::int64_t time_ms = to.timestamp_ms.value_or(0);
  const bool has_origin = task_.record_ != nullptr && task_.record_->offset != no_offset;
  const written_order own = has_origin ? written_order_of(*task_.record_, task_.partition_)
                                       : written_order{.time_ms = std::max<std::int64_t>(time_ms, 0)};
  // Records with one time keep the order of the user's partition, and that of a processor's results. An internal topic
  // mixes the records of several writers, whose headers have their order.
  const bool keeps_own_order = follows_processor_ || !has_origin || !has_written_time(*task_.record_);
  const bool has_same_time = std::exchange(last_time_ms_, time_ms) == time_ms;
  last_written_ = keeps_own_order && has_same_time ? std::max(last_written_, own) : own;
  written_time_.clear();
  append_number(written_time_, last_written_.time_ms);
  append_number(written_time_, last_written_.rank);
  if (spec_.order.sorts_by_writer_time) append_number(written_time_, task_.stream_time_ms());
  add_header(to, {.key = written_time_header, .value = bytes_view(written_time_)});
}

result<void> task::sink_node::send(const untyped_record& in) {
  const sink_spec& spec = spec_.sink;
  if (topic_of_) MOLDAU_TRY(choose_topic(in));
  client::outgoing_record out{.topic = topic_, .headers = in.headers, .timestamp_ms = in.timestamp_ms};
  MOLDAU_TRY_ASSIGN(out.key, write(spec.key, in.key, key_));
  if (copies_values_) {
    out.value = task_.record_->value;
  } else {
    MOLDAU_TRY_ASSIGN(out.value, write(spec.value, in.value, value_));
  }
  if (text_keys_ != nullptr && out.key) {
    const bool is_integer = text_keys_->is_integer(in.key);
    text_keys_->follow(*out.key, is_integer);
    if (is_integer && is_internal_) add_header(out, {.key = integer_key_header});
  }
  if (passes_written_time_) add_written_time(out);
  if (spec.form == value_form::change) {
    change_.clear();
    MOLDAU_TRY_ASSIGN(const std::optional<bytes_view> old_value, write(spec.value, in.old_value, old_value_));
    append_change({.value = out.value, .old_value = old_value}, change_);
    out.value = change_;
  }
  written_ms_ = std::max(written_ms_, in.timestamp_ms);
  if (topic_of_) {
    std::optional<bytes_view> partition_key;
    if (spec.partition_key_of) {
      partition_key_.clear();
      MOLDAU_TRY(spec.partition_key_of(in, partition_key_));
      partition_key = partition_key_;
    }
    return task_.around_.output().send_routed(out, spec_.name, partition_key);
  }
  if (spec_.partitioned_by && out.key) {
    MOLDAU_TRY(write(spec_.partitioned_by, in.key, partition_key_));
    out.partition = task_.around_.kept_partition(topic_, partition_key_);
    if (!out.partition && partition_key_ != key_)
      return task_.around_.output().send_routed(out, spec_.name, partition_key_);
  }
  if (spec.partition_of) {
    MOLDAU_TRY_ASSIGN(const std::int32_t partitions, task_.around_.output().partitions_of(topic_));
    out.partition = spec.partition_of(in, partitions);
    if (out.partition->value() < 0 || out.partition->value() >= partitions) {
      return moldau::fail(errc::invalid_argument, fmt::format("partition_of chose partition {}, and the topic has {}",
                                                              out.partition->value(), partitions));
    }
  }
  if (!out.partition && out.key) out.partition = task_.around_.kept_partition(topic_, *out.key);
  if (spec.form == value_form::change) return task_.around_.output().send_regrouped(out, spec_.name);
  return task_.around_.output().send_result(out, spec_.name);
}

bool task::sink_node::is_unwritable(const void* row) {
  try {
    const auto written = write(spec_.sink.value, row, value_);
    return !written && task_.may_skip(failed_step::write, written.error().code);
  } catch (...) {
    return task_.may_skip_exception(failed_step::write);
  }
}

/// As in `skipped_rows.hpp`, a row that can't be written counts as absent.
bool task::sink_node::send_without_skipped_row(const untyped_record& in) {
  if (spec_.sink.form != value_form::change || !is_unwritable(in.old_value)) return false;
  untyped_record rest = in;
  rest.old_value = nullptr;
  if (rest.value != nullptr) receive(rest);
  return true;
}

void task::sink_node::take_back_old_row(const untyped_record& in) {
  if (spec_.sink.form != value_form::change || in.old_value == nullptr || !is_unwritable(in.value)) return;
  untyped_record rest = in;
  rest.value = nullptr;
  receive(rest);
}

void task::sink_node::receive(const untyped_record& in) {
  try {
    const result<void> sent = send(in);
    if (sent || send_without_skipped_row(in)) return;
    refuse(failed_step::write, error_prefix() + sent.error().message, sent.error().code);
  } catch (...) {
    if (send_without_skipped_row(in)) return;
    refuse_exception(failed_step::write, error_prefix());
  }
  take_back_old_row(in);
}

}  // namespace moldau::streams
