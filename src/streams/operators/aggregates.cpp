#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>

#include "moldau/streams/steps.hpp"
#include "streams/operators/cogroup_nodes.hpp"
#include "streams/operators/empty_groups.hpp"
#include "streams/operators/exceptions.hpp"
#include "streams/operators/order_probe.hpp"
#include "streams/operators/producer_jitter.hpp"
#include "streams/operators/skipped_rows.hpp"
#include "streams/operators/table_state.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

/// KStreamAggregate and KStreamReduce: each record changes its key's aggregate.
class stream_aggregator final : public processor {
 public:
  stream_aggregator(aggregation how, const table_state& state)
      : how_(std::move(how)), state_(state), aggregate_(how_.value->make_value()), old_(how_.value->make_value()) {}

  void init() override {
    rows_ = std::make_unique<typed_rows>(here().store<key_value_store>(state_.store), how_.key, how_.value);
    node_ = &as_operator_context(here());
    if (state_.probed_values && node_->reports_later_aggregates()) probe_.emplace(how_, state_.probed_values);
  }

  void process(const untyped_record& in) override {
    if (in.key == nullptr || in.value == nullptr) return here().drop("its key or value is null");
    untyped_record out = in;
    std::int64_t stored_ms = -1;
    const bool found = rows_->get(in.key, *aggregate_, stored_ms);
    // A new key has no old row: the starting value was never forwarded.
    if (state_.sends_old_values) {
      old_->assign(aggregate_->get());
      out.old_value = old_->get();
    }
    if (found) {
      const std::int64_t lead_ms = stored_ms - in.timestamp_ms;
      if (lead_ms > producer_jitter_ms && (!probe_ || probe_->may_depend_on_order(aggregate_->get(), in)))
        node_->note_later_aggregate(lead_ms);
      out.timestamp_ms = std::max(in.timestamp_ms, stored_ms);
    } else if (how_.begin) {
      how_.begin(*aggregate_);
    }
    if (probe_) probe_->remember(in);
    how_.add(*aggregate_, in);
    out.value = aggregate_->get();
    if (rows_->apply(out, here(), in.timestamp_ms)) forward(out);
  }

 private:
  aggregation how_;
  table_state state_;
  std::unique_ptr<typed_rows> rows_;
  std::unique_ptr<any_value> aggregate_;
  std::unique_ptr<any_value> old_;
  operator_context* node_ = nullptr;
  std::optional<order_probe> probe_;
};

/// If the function of `group_by` fails for one of an update's two rows, the other still counts.
class row_regrouper final : public processor {
 public:
  row_regrouper(std::unique_ptr<processor> select, std::string groups)
      : select_(std::move(select)), groups_(std::move(groups)) {}

  void init() override {
    node_ = &as_operator_context(here());
    if (!groups_.empty()) emptiness_ = &node_->emptiness_of(groups_);
    select_->attach(here());
    select_->init();
  }

  void process(const untyped_record& in) override {
    if (emptiness_ == nullptr) return regroup(in);
    untyped_record present = in;
    if (emptiness_->was_empty) present.old_value = nullptr;
    if (emptiness_->is_empty) present.value = nullptr;
    regroup(present);
  }

 private:
  void regroup(const untyped_record& in) {
    try {
      return select_->process(in);
    } catch (...) {
      if (in.old_value == nullptr || !node_->is_exception_skippable()) throw;
    }
    untyped_record half = in;
    half.old_value = nullptr;
    try {
      select_->process(half);
    } catch (...) {
      node_->report_exception();
    }
    half = in;
    half.value = nullptr;
    try {
      select_->process(half);
    } catch (...) {
      if (!node_->is_exception_skippable()) throw;
    }
  }

  std::unique_ptr<processor> select_;
  std::string groups_;
  const group_emptiness* emptiness_ = nullptr;
  operator_context* node_ = nullptr;
};

/// KTableAggregate and KTableReduce: each update takes the old row back and adds the new one.
class table_aggregator final : public processor {
 public:
  table_aggregator(aggregation how, const table_state& state)
      : how_(std::move(how)), state_(state), aggregate_(how_.value->make_value()), old_(how_.value->make_value()) {}

  void init() override {
    rows_ = std::make_unique<typed_rows>(here().store<key_value_store>(state_.store), how_.key, how_.value);
    if (state_.counts_group_members) sizes_.emplace(here(), state_.store, how_.key);
  }

  void process(const untyped_record& in) override {
    if (in.key == nullptr) throw record_refused("a regrouped row has no key");
    try {
      update(in);
    } catch (...) {
      operator_context& node = as_operator_context(here());
      if (!node.is_exception_skippable()) throw;
      if (in.old_value == nullptr) {
        stop_if_subtractor_accepts(in, node);
        throw;
      }
      untyped_record half = in;
      if (can_subtract(in, node)) {
        // The new row is to blame, or the aggregate that it leads to.
        stop_if_subtractor_accepts(in, node);
        node.report_exception();
        half.value = nullptr;
        if (in.value != nullptr) update(half);
      } else if (was_old_row_skipped(in, node)) {
        half.old_value = nullptr;
        if (in.value != nullptr) process(half);
      } else {
        throw;
      }
    }
  }

 private:
  /// In the catch block of a row that wasn't added. The row's next update takes it back, unless the subtractor refuses
  /// it too.
  void stop_if_subtractor_accepts(const untyped_record& in, operator_context& node) {
    if (in.value == nullptr) return;
    untyped_record next = in;
    next.old_value = std::exchange(next.value, nullptr);
    const void* const accepted = unless_skipped(node, [&] {
      std::int64_t stored_ms = -1;
      if (!rows_->get(in.key, *aggregate_, stored_ms)) {
        aggregate_->assign(how_.begin ? nullptr : in.value);
        if (how_.begin) how_.begin(*aggregate_);
      }
      how_.subtract(*aggregate_, next);
      return in.value;
    });
    if (accepted == nullptr) return;
    node.fail({errc::invalid_record,
               fmt::format("a row can't be added to the aggregate in store {}, and can't be skipped either, because "
                           "the subtractor would take it back later: make both functions refuse the same rows. The "
                           "row failed with: {}",
                           state_.store, current_exception_text())});
  }

  [[nodiscard]] bool can_subtract(const untyped_record& in, const operator_context& node) {
    return unless_skipped(node, [&]() -> const void* {
             std::int64_t stored_ms = -1;
             if (!rows_->get(in.key, *aggregate_, stored_ms)) return nullptr;
             how_.subtract(*aggregate_, in);
             return in.old_value;
           }) != nullptr;
  }

  /// Whether the adder fails for the old row by itself, whatever the aggregate holds.
  [[nodiscard]] bool was_old_row_skipped(const untyped_record& in, const operator_context& node) {
    untyped_record old = in;
    old.value = std::exchange(old.old_value, nullptr);
    return unless_skipped(node, [&] {
             aggregate_->assign(how_.begin ? nullptr : old.value);
             if (how_.begin) how_.begin(*aggregate_);
             how_.add(*aggregate_, old);
             return old.value;
           }) == nullptr;
  }

  void update(const untyped_record& in) {
    untyped_record out = in;
    out.old_value = nullptr;
    std::int64_t stored_ms = -1;
    const bool found = rows_->get(in.key, *aggregate_, stored_ms);
    if (state_.sends_old_values) {
      old_->assign(aggregate_->get());
      out.old_value = old_->get();
    }
    if (in.old_value != nullptr && found) how_.subtract(*aggregate_, in);
    if (in.value != nullptr) {
      if (aggregate_->get() == nullptr && how_.begin) how_.begin(*aggregate_);
      how_.add(*aggregate_, in);
    }
    if (found) out.timestamp_ms = std::max(in.timestamp_ms, stored_ms);
    out.value = aggregate_->get();
    if (!rows_->apply(out, here(), in.timestamp_ms)) return;
    if (sizes_) sizes_->update(in, found ? std::optional(stored_ms) : std::nullopt, out);
    forward(out);
  }

  std::optional<group_sizes> sizes_;
  aggregation how_;
  table_state state_;
  std::unique_ptr<typed_rows> rows_;
  std::unique_ptr<any_value> aggregate_;
  std::unique_ptr<any_value> old_;
};

std::string name_store(topology& in, std::string_view kind, const store_options& options) {
  return options.name.empty() ? in.next_name(fmt::format("{}-STATE-STORE-", kind)) : options.name;
}

table_position aggregated_table(const flow_position& at, const std::shared_ptr<table_state>& state) {
  if (const auto added = at.in->parts().nodes.find(at.node); added != at.in->parts().nodes.end()) {
    added->second.results = {.store = state->store, .key = at.key, .value = at.value};
  }
  at.in->parts().contents[state->store] = {.keys = at.key, .values = at.value, .is_state = true};
  return {.at = at, .rows = std::make_shared<stored_table>(at, state)};
}

/// Adds the aggregating node behind `from`, with its store.
template <typename Aggregator>
table_position add_aggregator(const flow_position& from, const std::string& node, const std::string& store,
                              const aggregation& how, const store_options& options) {
  store_spec spec = make_key_value_store(store);
  options.apply_to(spec);
  from.in->add_store(std::move(spec));
  const auto state = std::make_shared<table_state>(table_state{.store = store});
  state->probed_values = from.value;
  from.in->add_processor(node, [how, state] { return std::make_unique<Aggregator>(how, *state); }, {from.node},
                         {store});
  const auto added = from.in->parts().nodes.find(node);
  if (std::is_same_v<Aggregator, table_aggregator> && added != from.in->parts().nodes.end()) {
    added->second.counts_group_members = {state, &state->counts_group_members};
    plan_time_order(*from.in);
  }
  return aggregated_table({.in = from.in, .node = node, .key = how.key, .value = how.value}, state);
}

}  // namespace

processor_supplier regroup_without_skipped_rows(processor_supplier select, std::string groups) {
  return [select = std::move(select), groups = std::move(groups)] {
    return std::make_unique<row_regrouper>(select(), groups);
  };
}

table_position aggregate_stream(const flow_position& from, std::string_view kind, aggregation how,
                                const store_options& options) {
  const std::string store = name_store(*from.in, kind, options);
  const std::string node = name_step(*from.in, fmt::format("{}-", kind), options.step);
  table_position out = add_aggregator<stream_aggregator>(gather_keys(from, store), node, store, how, options);
  set_aggregate_order(*from.in, node, may_depend_on_order(how));
  return out;
}

table_position cogroup_streams(const std::vector<cogroup_input>& inputs, const aggregation& how,
                               const store_options& options) {
  const std::shared_ptr<topology>& in = inputs.front().at.in;
  const std::string store = name_cogroup_store(*in, options);
  store_spec spec = make_key_value_store(store);
  options.apply_to(spec);
  in->add_store(std::move(spec));
  const auto state = std::make_shared<table_state>(table_state{.store = store});
  const std::string merge = add_cogroup_nodes(inputs, store, options, [&](std::size_t input) -> processor_supplier {
    aggregation own = how;
    own.add = inputs[input].add;
    return [own = std::move(own), state] { return std::make_unique<stream_aggregator>(own, *state); };
  });
  table_position out = aggregated_table({.in = in, .node = merge, .key = how.key, .value = how.value}, state);
  set_aggregate_order(*in, merge, true);
  return out;
}

table_position aggregate_table(const flow_position& from, std::string_view kind, aggregation how,
                               const store_options& options) {
  topology& in = *from.in;
  const std::string store = name_store(in, kind, options);
  const std::string sink = in.next_name("KSTREAM-SINK-");
  const std::string source = in.next_name("KSTREAM-SOURCE-");
  const std::string node = name_step(in, fmt::format("{}-", kind), options.step);
  const std::string topic = store + "-repartition";
  in.add_internal_topic({.name = topic});
  in.add_sink(sink, {.topic = topic, .key = from.key, .value = from.value, .form = value_form::change}, {from.node});
  in.add_source(source, {.topics = {topic}, .key = from.key, .value = from.value, .form = value_form::change});
  flow_position at = from;
  at.node = source;
  return add_aggregator<table_aggregator>(at, node, store, how, options);
}

}  // namespace moldau::streams
