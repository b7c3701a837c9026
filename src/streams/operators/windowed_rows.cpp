#include "streams/operators/windowed_rows.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/operators/cogroup_nodes.hpp"
#include "streams/operators/windowed_tables.hpp"
#include "streams/state/saturated.hpp"
#include "streams/topology/start_conditions.hpp"
#include "streams/topology/time_flow.hpp"
#include "streams/topology/time_order.hpp"

namespace moldau::streams {
namespace {

window_plan plan_any_windows(topology& in, const std::string& store, const any_windows& windows,
                             const store_options& options) {
  const auto plan = [&](auto each) {
    if constexpr (requires { each.grace_ms; }) each.grace_ms = settle_grace(in.parts(), store, each.grace_ms);
    return plan_windows(in, each, options);
  };
  return std::visit(plan, windows);
}

void check_retention(topology& in, const std::string& store, const window_plan& plan, const store_options& options) {
  if (options.retention_ms.value_or(plan.retention_ms) >= plan.retention_ms) return;
  in.add_mistake(fmt::format("store {} has a retention of {} ms, but its windows need at least {} ms", store,
                             *options.retention_ms, plan.retention_ms));
}

/// The store keeps every window that a record may still need, even if `retention_ms` is shorter. Results of earlier
/// steps may come `input_delay_ms` late.
void add_window_store(topology& in, const std::string& store, const window_plan& plan, std::int64_t retention_ms,
                      std::int64_t input_delay_ms, const store_options& options) {
  if (retention_ms < plan.retention_ms) {
    in.parts().warnings.push_back(
        fmt::format("store {} keeps its windows for {} ms instead of {} ms, because they stay open that long", store,
                    plan.retention_ms, retention_ms));
    retention_ms = plan.retention_ms;
  }
  store_spec spec = plan.make_store(store, retention_ms);
  // The changelog's retention has a day to spare, so its setting stays that of Kafka Streams.
  spec.make =
      plan.make_store(store, std::max(retention_ms,
                                      add_saturated(add_saturated(plan.retention_ms, plan.edge_ms), input_delay_ms)))
          .make;
  spec.windows = plan.description;
  options.apply_to(spec);
  in.add_store(std::move(spec));
}

std::string clock_name(const std::string& store, std::optional<std::size_t> input) {
  return input ? fmt::format("{}/{}", store, *input) : store;
}

table_position windowed_table_at(const std::shared_ptr<topology>& in, const std::string& node,
                                 const windowed_aggregation& what, const window_plan& plan,
                                 const std::shared_ptr<windowed_state>& state, std::vector<std::string> clocks) {
  const window_origin origin{.store = state->store,
                             .clocks = std::move(clocks),
                             .record_key = what.how.key,
                             .result_key = what.result_key,
                             .size_ms = plan.size_ms,
                             .wait_ms = plan.wait_ms,
                             .emits_on_close = what.emits_on_close,
                             .depends_on_records = plan.depends_on_records,
                             .has_final_sessions = {state, &state->has_final_sessions}};
  if (const auto added = in->parts().nodes.find(node); added != in->parts().nodes.end()) {
    added->second.windows = origin;
    added->second.closes_windows = plan.size_ms != unlimited_windows::size_ms;
    if (what.emits_on_close) {
      in->parts().stores_with_held_results.insert(state->store);
      added->second.result_delay_ms = add_saturated(plan.size_ms, plan.wait_ms);
    } else {
      added->second.results = {.store = state->store, .key = what.result_key, .value = what.how.value};
    }
  }
  in->parts().contents[state->store] = {.keys = what.how.key, .values = what.how.value, .is_state = true};
  set_aggregate_order(*in, node, may_depend_on_order(what.how));
  return {.at = {.in = in, .node = node, .key = what.result_key, .value = what.how.value},
          .rows = make_windowed_rows(in->parts(), origin, what.how.value, {state, &state->sends_old_values})};
}

}  // namespace

void window_clock::init(context& node, const windowed_state& state, std::int64_t size_ms, std::int64_t wait_ms) {
  operator_context& here = as_operator_context(node);
  node_ = &here;
  own_ = &here.time_of_operator(clock_name(state.store, state.input));
  seen_ms_ = &here.time_seen_by(clock_name(state.store, state.input));
  shared_ = state.has_time_per_input ? own_ : &here.time_of_operator(state.store);
  size_ms_ = size_ms;
  own_lag_ms_ = add_saturated(size_ms, wait_ms);
  shared_lag_ms_ = add_saturated(own_lag_ms_, state.extra_retention_ms);
  MOLDAU_ASSERT(own_lag_ms_ >= 0 && shared_lag_ms_ >= own_lag_ms_);
  // A commit in the former format has only the time.
  for (const auto& [time, lag_ms] : {std::pair(own_, own_lag_ms_), std::pair(shared_, shared_lag_ms_)}) {
    if (time->open_from_ms == operator_time::none_ms && time->time_ms >= 0) time->open_from_ms = time->time_ms - lag_ms;
  }
}

std::int64_t window_clock::open_end_ms() const {
  return add_saturated(std::max(own_->open_from_ms, shared_->open_from_ms), size_ms_);
}

std::int64_t window_clock::advance(std::int64_t timestamp_ms) {
  *seen_ms_ = std::max(*seen_ms_, timestamp_ms);
  move_to(std::min(*seen_ms_, node_->watermark_ms()));
  return open_end_ms();
}

bool window_clock::follow_watermark(std::int64_t seen_ms, std::optional<std::int64_t> first_end_ms) {
  *seen_ms_ = std::max(*seen_ms_, seen_ms);
  if (*seen_ms_ < 0) return false;
  const std::int64_t target_ms = std::min(*seen_ms_, node_->watermark_ms());
  const std::int64_t due_ms = first_end_ms ? add_saturated(*first_end_ms, own_lag_ms_ - size_ms_) : target_ms;
  const std::int64_t step_ms = due_ms < target_ms ? due_ms + 1 : target_ms;
  move_to(step_ms);
  return step_ms < target_ms;
}

void window_clock::move_to(std::int64_t now_ms) {
  const auto move = [now_ms](operator_time& time, std::int64_t lag_ms) {
    time.time_ms = std::max(time.time_ms, now_ms);
    time.open_from_ms = std::max(time.open_from_ms, add_saturated(time.time_ms, -lag_ms));
  };
  move(*own_, own_lag_ms_);
  if (shared_ != own_) move(*shared_, shared_lag_ms_);
}

void close_at_watermarks(context& node, window_clock& clock, std::optional<window_closer>& closer) {
  if (closer) closer->start(node);
  as_operator_context(node).on_watermark([&clock, &closer](std::int64_t seen_ms) {
    // After a restart, only the time tells how far the paused results go.
    if (closer && closer->is_paused()) seen_ms = std::max(seen_ms, clock.time_ms());
    const bool has_more = clock.follow_watermark(seen_ms, closer ? closer->first_end_ms() : std::nullopt);
    if (closer) closer->resume(clock.open_end_ms());
    return has_more || (closer && closer->is_paused());
  });
}

window_aggregator::window_aggregator(const windowed_aggregation& what, const windowed_state& state)
    : what_(what),
      state_(state),
      key_(what.how.key),
      value_(what.how.value),
      aggregate_(what.how.value->make_value()),
      old_(what.how.value->make_value()),
      result_key_(what.make_key_room()) {}

void window_aggregator::init() {
  rows_ = &here().store<window_store>(state_.store);
  order_.init(here(), what_.how, state_.probed_values);
}

void window_aggregator::process(const untyped_record& in) {
  add_record(in);
  order_.end_record(in);
}

void window_aggregator::watch_closing(std::int64_t size_ms, std::int64_t wait_ms) {
  clock_.init(here(), state_, size_ms, wait_ms);
  if (what_.emits_on_close) closer_.emplace(what_, state_.store).load(*rows_, size_ms, clock_.open_end_ms());
  close_at_watermarks(here(), clock_, closer_);
}

std::int64_t window_aggregator::advance_time(const untyped_record& in, std::int64_t reach_ms) {
  if (in.timestamp_ms > std::numeric_limits<std::int64_t>::max() - reach_ms) {
    throw record_refused(
        fmt::format("the timestamp {} is too high: its window would end after 2^63 - 1", in.timestamp_ms));
  }
  const std::int64_t open_end_ms = clock_.advance(in.timestamp_ms);
  return closer_ ? closer_->emit_closed(open_end_ms, in.headers) : open_end_ms;
}

void window_aggregator::update(const untyped_record& in, bytes_view key, std::int64_t start_ms, std::int64_t end_ms,
                               std::int64_t stored_ms, bool is_new_window) {
  untyped_record out = in;
  if (state_.sends_old_values) {
    old_->assign(is_new_window ? nullptr : aggregate_->get());
    out.old_value = old_->get();
  }
  order_.check(aggregate_->get(), stored_ms, in);
  if (aggregate_->get() != nullptr) {
    out.timestamp_ms = std::max(in.timestamp_ms, stored_ms);
  } else if (what_.how.begin) {
    what_.how.begin(*aggregate_);
  }
  what_.how.add(*aggregate_, in);
  out.value = aggregate_->get();
  rows_->put(key, start_ms, value_.write(out.value), out.value == nullptr ? in.timestamp_ms : out.timestamp_ms);
  forward_window(out, start_ms, end_ms);
}

void window_aggregator::update_stored(const untyped_record& in, bytes_view key, std::int64_t start_ms,
                                      std::int64_t end_ms) {
  const bool found = rows_->get(key, start_ms, stored_);
  if (found) {
    read_stored(*aggregate_, stored_.bytes);
  } else {
    aggregate_->assign(nullptr);
    note_new_window(key, start_ms, end_ms);
  }
  update(in, key, start_ms, end_ms, stored_.timestamp_ms, /*is_new_window=*/!found);
}

void window_aggregator::note_new_window(bytes_view key, std::int64_t start_ms, std::int64_t end_ms) {
  if (closer_) closer_->add(key, start_ms, end_ms);
}

void window_aggregator::forward_window(untyped_record out, std::int64_t start_ms, std::int64_t end_ms) {
  if (closer_) return;
  what_.set_key(*result_key_, out.key, start_ms, end_ms);
  out.key = result_key_->get();
  forward(out);
}

table_position aggregate_windows(const flow_position& from, std::string_view kind, const windowed_aggregation& what,
                                 const any_windows& windows, const store_options& options) {
  topology& in = *from.in;
  const std::string store = options.name.empty() ? in.next_name(fmt::format("{}-STATE-STORE-", kind)) : options.name;
  const window_plan plan = plan_any_windows(in, store, windows, options);
  const std::string node = name_step(in, fmt::format("{}-", kind), options.step);
  const flow_position gathered = gather_keys(from, store);
  std::int64_t retention_ms = options.retention_ms.value_or(plan.retention_ms);
  if (what.emits_on_close) {
    check_retention(in, store, plan, options);
    retention_ms = std::max(retention_ms, plan.open_retention_ms);
  }
  const std::int64_t input_delay_ms = result_delay_before(in.parts(), gathered.node);
  add_window_store(in, store, plan, retention_ms, input_delay_ms, options);
  const auto state =
      std::make_shared<windowed_state>(windowed_state{.store = store, .has_final_sessions = input_delay_ms > 0});
  state->probed_values = gathered.value;
  in.add_processor(node, [what, state, make = plan.make_processor] { return make(what, *state); }, {gathered.node},
                   {store});
  return windowed_table_at(from.in, node, what, plan, state, {store});
}

table_position cogroup_windows(const std::vector<cogroup_input>& inputs, const windowed_aggregation& what,
                               const any_windows& windows, const store_options& options) {
  const std::shared_ptr<topology>& in = inputs.front().at.in;
  const std::string store = name_cogroup_store(*in, options);
  const window_plan plan = plan_any_windows(*in, store, windows, options);
  check_retention(*in, store, plan, options);
  const std::int64_t retention_ms = std::max(options.retention_ms.value_or(0), plan.retention_ms);
  std::int64_t input_delay_ms = 0;
  for (const cogroup_input& input : inputs) {
    if (!input.at.key_changed)
      input_delay_ms = std::max(input_delay_ms, result_delay_before(in->parts(), input.at.node));
  }
  add_window_store(*in, store, plan, retention_ms, input_delay_ms, options);
  const auto state =
      std::make_shared<windowed_state>(windowed_state{.store = store,
                                                      .has_final_sessions = input_delay_ms > 0,
                                                      .extra_retention_ms = retention_ms - plan.retention_ms,
                                                      .has_time_per_input = what.has_time_per_input});
  const std::string merge = add_cogroup_nodes(inputs, store, options, [&](std::size_t input) -> processor_supplier {
    windowed_aggregation own = what;
    own.how.add = inputs[input].add;
    return [own = std::move(own), state, input, make = plan.make_processor] {
      windowed_state of_input = *state;
      of_input.input = input;
      return make(own, of_input);
    };
  });
  std::vector<std::string> clocks;
  for (std::size_t input = 0; input < inputs.size(); ++input) {
    clocks.push_back(what.has_time_per_input ? clock_name(store, input) : store);
  }
  return windowed_table_at(in, merge, what, plan, state, std::move(clocks));
}

}  // namespace moldau::streams
