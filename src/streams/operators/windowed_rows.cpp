#include "streams/operators/windowed_rows.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "base/assert.hpp"
#include "streams/operators/cogroup_nodes.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/saturated.hpp"

namespace moldau::streams {
namespace {

/// Reads the rows of a windowed table for other nodes. Their keys are bytes as in a topic, so that the types don't
/// matter: the record's key, then the window's times.
class window_reader final : public row_reader {
 public:
  window_reader(state_store& in, serde_ptr key)
      : windows_(dynamic_cast<window_store*>(&in)),
        sessions_(dynamic_cast<session_store*>(&in)),
        key_(std::move(key)) {}

  bool get(const void* key, any_value& into, std::int64_t& timestamp_ms) override {
    if (!find(*key_.write(key))) {
      into.assign(nullptr);
      return false;
    }
    read_stored(into, stored_.bytes);
    timestamp_ms = stored_.timestamp_ms;
    return true;
  }

 private:
  bool find(bytes_view key) {
    constexpr std::size_t time = sizeof(std::int64_t);
    const auto last = number_at<std::int64_t>(key, key.size() - time);
    if (windows_ != nullptr) return windows_->get(key.first(key.size() - time), last, stored_);
    const bytes_view inner = key.first(key.size() - 2 * time);
    return sessions_->get(inner, last, number_at<std::int64_t>(key, inner.size()), stored_);
  }

  window_store* windows_;
  session_store* sessions_;
  value_writer key_;
  stored_value stored_;
};

class windowed_table final : public table_rows {
 public:
  windowed_table(std::shared_ptr<windowed_state> state, serde_ptr key, serde_ptr value)
      : state_(std::move(state)), key_(std::move(key)), value_(std::move(value)) {}

  bool send_old_values(bool) override { return state_->sends_old_values = true; }
  std::vector<std::string> stores() override { return {state_->store}; }
  [[nodiscard]] std::unique_ptr<row_reader> read_from(context& node) const override {
    return std::make_unique<window_reader>(node.find_store(state_->store), key_);
  }
  [[nodiscard]] std::unique_ptr<any_value> make_value() const override { return value_->make_value(); }

 private:
  std::shared_ptr<windowed_state> state_;
  serde_ptr key_;
  serde_ptr value_;
};

window_plan plan_any_windows(topology& in, const any_windows& windows, const store_options& options) {
  return std::visit([&](const auto& each) { return plan_windows(in, each, options); }, windows);
}

void check_retention(topology& in, const std::string& store, const window_plan& plan, const store_options& options) {
  if (options.retention_ms.value_or(plan.retention_ms) >= plan.retention_ms) return;
  in.add_mistake(fmt::format("store {} has a retention of {} ms, but its windows need at least {} ms", store,
                             *options.retention_ms, plan.retention_ms));
}

void add_window_store(topology& in, const std::string& store, const window_plan& plan, std::int64_t retention_ms,
                      const store_options& options) {
  store_spec spec = plan.make_store(store, retention_ms);
  spec.windows = plan.description;
  options.apply_to(spec);
  in.add_store(std::move(spec));
}

table_position windowed_table_at(const std::shared_ptr<topology>& in, const std::string& node,
                                 const windowed_aggregation& what, const window_plan& plan,
                                 const std::shared_ptr<windowed_state>& state) {
  if (const auto added = in->parts().nodes.find(node); added != in->parts().nodes.end()) {
    added->second.window_grace_ms = plan.grace_ms;
    if (!what.emits_on_close) {
      added->second.results = {.store = state->store, .key = what.result_key, .value = what.how.value};
    }
  }
  in->parts().contents[state->store].values = what.how.value;
  return {.at = {.in = in, .node = node, .key = what.result_key, .value = what.how.value},
          .rows = std::make_shared<windowed_table>(state, what.result_key, what.how.value)};
}

}  // namespace

void window_clock::init(context& node, const windowed_state& state, std::int64_t size_ms, std::int64_t wait_ms) {
  operator_context& here = as_operator_context(node);
  node_ = &here;
  own_ = &here.time_of_operator(state.input ? fmt::format("{}/{}", state.store, *state.input) : state.store);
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
  seen_ms_ = std::max(seen_ms_, timestamp_ms);
  const auto move = [now_ms = std::min(seen_ms_, node_->watermark_ms())](operator_time& time, std::int64_t lag_ms) {
    time.time_ms = std::max(time.time_ms, now_ms);
    time.open_from_ms = std::max(time.open_from_ms, add_saturated(time.time_ms, -lag_ms));
  };
  move(*own_, own_lag_ms_);
  if (shared_ != own_) move(*shared_, shared_lag_ms_);
  return open_end_ms();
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
}

void window_aggregator::watch_closing(std::int64_t size_ms, std::int64_t wait_ms) {
  clock_.init(here(), state_, size_ms, wait_ms);
  if (what_.emits_on_close) closer_.emplace(what_, state_.store).load(*rows_, size_ms, clock_.open_end_ms());
  as_operator_context(here()).on_watermark([this](std::int64_t seen_ms) {
    const std::int64_t open_end_ms = clock_.follow_watermark(seen_ms);
    if (closer_) closer_->emit_closed(here(), open_end_ms, {});
  });
}

std::int64_t window_aggregator::advance_time(const untyped_record& in, std::int64_t reach_ms) {
  if (in.timestamp_ms > std::numeric_limits<std::int64_t>::max() - reach_ms) {
    throw record_refused(
        fmt::format("the timestamp {} is too high: its window would end after 2^63 - 1", in.timestamp_ms));
  }
  const std::int64_t open_end_ms = clock_.advance(in.timestamp_ms);
  if (closer_) closer_->emit_closed(here(), open_end_ms, in);
  return open_end_ms;
}

void window_aggregator::update(const untyped_record& in, bytes_view key, std::int64_t start_ms, std::int64_t end_ms,
                               std::int64_t stored_ms, bool is_new_window) {
  untyped_record out = in;
  if (state_.sends_old_values) {
    old_->assign(is_new_window ? nullptr : aggregate_->get());
    out.old_value = old_->get();
  }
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
  const window_plan plan = plan_any_windows(in, windows, options);
  const std::string store = options.name.empty() ? in.next_name(fmt::format("{}-STATE-STORE-", kind)) : options.name;
  const std::string node = name_step(in, fmt::format("{}-", kind), options.step);
  const flow_position gathered = gather_keys(from, store);
  std::int64_t retention_ms = options.retention_ms.value_or(plan.retention_ms);
  if (what.emits_on_close) {
    check_retention(in, store, plan, options);
    retention_ms = std::max(retention_ms, plan.open_retention_ms);
  }
  add_window_store(in, store, plan, retention_ms, options);
  const auto state = std::make_shared<windowed_state>(windowed_state{.store = store});
  in.add_processor(node, [what, state, make = plan.make_processor] { return make(what, *state); }, {gathered.node},
                   {store});
  return windowed_table_at(from.in, node, what, plan, state);
}

table_position cogroup_windows(const std::vector<cogroup_input>& inputs, const windowed_aggregation& what,
                               const any_windows& windows, const store_options& options) {
  const std::shared_ptr<topology>& in = inputs.front().at.in;
  const window_plan plan = plan_any_windows(*in, windows, options);
  const std::string store = name_cogroup_store(*in, options);
  check_retention(*in, store, plan, options);
  const std::int64_t retention_ms = std::max(options.retention_ms.value_or(0), plan.retention_ms);
  add_window_store(*in, store, plan, retention_ms, options);
  const auto state =
      std::make_shared<windowed_state>(windowed_state{.store = store,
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
  return windowed_table_at(in, merge, what, plan, state);
}

}  // namespace moldau::streams
