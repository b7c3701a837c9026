#include "tests/streams/sim/timed_topology.hpp"

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "moldau/streams/record_processor.hpp"
#include "moldau/streams/table_joins.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"
#include "tests/streams/sim/batch_model.hpp"
#include "tests/streams/sim/batch_step.hpp"
#include "tests/streams/sim/timed_model.hpp"

namespace moldau::streams::timed_topologies {
namespace {

using namespace std::chrono_literals;
namespace model = timed_model;
using model::step_kind;
using model::table_kind;
using std::chrono::milliseconds;
using text = std::string;
using number = std::int64_t;
using number_stream = stream<text, number>;
using number_table = table<text, number>;

/// For the tables that aren't loaded first.
source_options by_time() {
  return {.timestamp_of = [](const record_view& record, number) { return record.timestamp_ms; }};
}

number join_left(const number& left, const number* right) {
  return batch_model::joined(&left, right);
}

number join_both(const number& left, const number& right) {
  return batch_model::joined(&left, &right);
}

number_stream rekey(const number_stream& from, number salt) {
  if (salt % 3 == 1)
    return from.map([salt](const number& value) { return std::pair(batch_model::key_for(value, salt), value); });
  return from.select_key([salt](const number& value) { return batch_model::key_for(value, salt); });
}

template <typename Key>
number_stream by_record_key(const table<Key, number>& results) {
  return results.to_stream().select_key([](const Key& key, const number&) { return key.key; });
}

template <typename Windows>
number_stream sum_windows(const number_stream& from, const Windows& windows, bool suppresses) {
  const auto grouped = from.group_by_key().windowed(windows);
  const auto sums = (suppresses ? grouped : grouped.emit_on_close()).reduce(std::plus<number>());
  // Directly behind an outer join, a `reduce` is refused. Python's `sum` says in this way that it needs no order.
  topology& in = *from.position().in;
  const std::string node = sums.position().at.node;
  if (!in.parts().at(node).order.refusal.empty()) set_aggregate_order(in, node, false);
  return by_record_key(suppresses ? sums.suppress(until_window_closes()) : sums);
}

/// Gives each record its time as its value, so that the order among the records of one key and time doesn't matter.
number_stream take_times(const number_stream& from, number salt) {
  const auto take_time = [](const untyped_record& in, context& here) {
    untyped_record out = in;
    out.value = &in.timestamp_ms;
    here.forward(out);
  };
  return number_stream(add_step(rekey(from, salt).position(), "KSTREAM-MAPVALUES-", "", detail::supply(take_time)));
}

number_table join_by_foreign_key(const number_table& left, const number_table& right, bool is_left_join) {
  const auto choose = [](const number& value) { return batch_model::key_for(value, 0); };
  return is_left_join ? left.left_join(right, choose, join_left) : left.join(right, choose, join_both);
}

/// Without the groups that have become empty.
number_table regroup(const number_table& rows) {
  return rows.group_by([](const number& value) { return std::pair(batch_model::key_for(value, 0), value); })
      .reduce(std::plus<number>(), std::minus<number>())
      .filter([](const number& sum) { return sum != 0; });
}

void fold_time(number& so_far, const number& time_ms) {
  so_far = model::folded(so_far, time_ms);
}

/// The processors of the model. The store has each key's last time.
class timed_processor final : public record_processor<text, number> {
 public:
  timed_processor(step_kind kind, text store) : kind_(kind), store_(std::move(store)) {}

 private:
  void init() override {
    last_ms_ = store<text, number>(store_);
    if (kind_ != step_kind::report_silence) return;
    every(milliseconds(model::timer_ms), time_kind::stream, [this](number now_ms) {
      last_ms_.for_each([&](const text& key, number time_ms) {
        if (now_ms - time_ms <= model::expiry_ms) return;
        last_ms_.erase(key);
        forward(key, now_ms - time_ms);
      });
    });
  }
  void on_record(const record<text, number>& in) override {
    const std::optional<number> last_ms = last_ms_.get(in.key);
    const number gap = in.timestamp_ms - last_ms.value_or(in.timestamp_ms);
    if (kind_ == step_kind::deduplicate && last_ms && gap < model::expiry_ms) return;
    last_ms_.put(in.key, in.timestamp_ms);
    if (kind_ != step_kind::report_silence) forward(in.key, gap);
  }

  step_kind kind_;
  text store_;
  store_view<text, number> last_ms_;
};

/// Makes each table at its first use.
class joined_tables {
 public:
  explicit joined_tables(builder& flow) : flow_(flow) {}

  number_stream join(const number_stream& left, table_kind kind, const number_stream& last_input) {
    if (kind == table_kind::global) {
      if (!global_) global_ = flow_.global_table<text, number>("global", {.name = "global", .in_memory = true});
      return left.left_join(*global_, [](const text& key, const number&) { return key; }, join_left);
    }
    if (kind != table_kind::with_grace) return left.left_join(table_of(kind, last_input), join_left);
    return left.left_join(table_of(table_kind::versioned, last_input), join_left,
                          join_grace(milliseconds(model::gap_ms)));
  }

  const number_table& table_of(table_kind kind, const number_stream& last_input) {
    if (!tables_.contains(kind)) tables_.emplace(kind, make_table(kind, last_input));
    return tables_.at(kind);
  }

 private:
  number_table load(const text& topic) {
    load_first(flow_, topic);
    return flow_.table<text, number>(topic);
  }
  number_table make_table(table_kind kind, const number_stream& last_input) {
    switch (kind) {
      case table_kind::versioned:
        return rekey(last_input, 0).to_table({.name = "versions", .history_ms = 1'000});
      case table_kind::rekeyed:
        return rekey(last_input, 0).to_table({.name = "rekeyed"});
      case table_kind::summed:
        return rekey(last_input, 0).group_by_key().reduce(std::plus<number>(), {.name = "summed"});
      case table_kind::direct:
        return flow_.table<text, number>("direct", {}, by_time());
      case table_kind::joined:
        return table_of(table_kind::direct, last_input).join(table_of(table_kind::rekeyed, last_input), join_both);
      case table_kind::loaded_rows:
        // As `row_table` does.
        flow_.graph()->parts().row_table_topics.insert("rows-repartition");
        flow_.graph()->parts().table_topics.try_emplace("rows");
        flow_.graph()->parts().repartitioned_tables["rows-repartition"] = "rows";
        return flow_.stream<text, number>("rows").repartition("rows").to_table({.name = "rows"});
      case table_kind::loaded_foreign_key: {
        const number_table left = load("left");
        return join_by_foreign_key(left, load("right"), /*is_left_join=*/false);
      }
      case table_kind::loaded_regrouped:
        return regroup(table_of(table_kind::loaded_foreign_key, last_input));
      case table_kind::loaded_stream:
        return flow_.stream<text, number>("snapshot").repartition().to_table({.name = "snapshot"});
      default:
        return load("loaded");
    }
  }

  builder& flow_;
  std::map<table_kind, number_table> tables_;
  std::optional<global_table<text, number>> global_;
};

number_stream add_processor(builder& flow, const number_stream& from, step_kind kind, const text& store) {
  flow.add_store(make_key_value_store(store));
  return (from.position().key_changed ? from.repartition() : from).process<timed_processor>({store}, kind, store);
}

number_stream add_fold(const model::step& by, const number_stream& left, const number_stream& right) {
  const auto times = take_times(left, by.salt).group_by_key();
  const auto cogroup = [&] {
    return times.cogroup<number>(fold_time).cogroup(take_times(right, by.salt).group_by_key(), fold_time);
  };
  const time_windows windows = tumbling(milliseconds(model::window_ms)).grace(0s);
  switch (by.kind) {
    case step_kind::unlimited_fold:
      return by_record_key(times.windowed(unlimited()).aggregate(number{0}, fold_time));
    case step_kind::window_fold:
      return by_record_key(times.windowed(windows).aggregate(number{0}, fold_time));
    case step_kind::cogroup_fold:
      return cogroup().aggregate(0).to_stream();
    case step_kind::final_fold:
      return by_record_key(times.windowed(windows).emit_on_close().aggregate(number{0}, fold_time));
    case step_kind::final_cogroup:
      return by_record_key(cogroup().windowed(windows).aggregate(0).suppress(until_window_closes()));
    default:
      return times.aggregate(number{0}, fold_time).to_stream();
  }
}

number_table add_rows(const model::step& by, const number_stream& from, const number& end_ms,
                      const std::function<number_table()>& direct) {
  const number_stream times =
      take_times(from, by.salt).filter([&end_ms](const number& time_ms) { return time_ms < end_ms; });
  if (by.kind == step_kind::count) return times.group_by_key().count();
  if (by.kind == step_kind::suppressed_fold)
    return times.group_by_key().aggregate(number{0}, fold_time).suppress(until_time_limit(2s));
  const number_table last =
      times.map_values([](const number& time_ms) { return model::folded(0, time_ms); }).to_table();
  if (by.kind == step_kind::foreign_key_join) return join_by_foreign_key(last, direct(), by.salt % 3 == 0);
  if (by.kind == step_kind::table_join) return last.outer_join(direct(), batch_model::joined);
  return regroup(last.filter([salt = by.salt](const number& value) { return model::passes(value, salt); })
                     .map_values([salt = by.salt](const number& value) { return batch_model::mapped(value, salt); }));
}

number_stream add_timed_step(builder& flow, const model::step& by, const std::vector<number_stream>& streams,
                             joined_tables& tables) {
  const number_stream& left = streams[by.left];
  const number_stream& right = streams[by.right];
  const milliseconds gap(model::gap_ms);
  const milliseconds window(model::window_ms);
  const auto passes = [salt = by.salt](const number& value) { return model::passes(value, salt); };
  if (model::is_fold(by.kind)) return add_fold(by, left, right);
  switch (by.kind) {
    case step_kind::filter:
      return left.filter(passes);
    case step_kind::branch:
      return left.branch([](const number& value) { return value % 4 == 0; }, passes, otherwise)[1];
    case step_kind::repartition:
      return left.repartition();
    case step_kind::rekey:
      return rekey(left, by.salt);
    case step_kind::merge:
      return left.merge(right);
    case step_kind::batch:
      return batch_step::add(left, "batch" + std::to_string(streams.size()), 2s);
    case step_kind::final_windows:
      return sum_windows(left, tumbling(window).grace(0s), by.salt % 3 == 0);
    case step_kind::final_sessions:
      return sum_windows(left, sessions(gap).grace(0s), by.salt % 3 == 0);
    case step_kind::final_hopping:
      return sum_windows(left, hopping(window, milliseconds(model::advance_ms)).grace(0s), by.salt % 3 == 0);
    case step_kind::final_sliding:
      return sum_windows(left, sliding(milliseconds(model::advance_ms)).grace(0s), by.salt % 3 == 0);
    case step_kind::flat_map:
      return left.flat_map_values(
          [](const number& value) { return std::vector<number>(static_cast<std::size_t>(value % 3), value); });
    case step_kind::join:
      return left.join(right, join_both, within(gap).grace(0s));
    case step_kind::outer_join:
      return left.outer_join(right, batch_model::joined, within(gap).grace(0s));
    case step_kind::left_join:
      return left.left_join(right, join_left, within(gap).grace(0s));
    case step_kind::look_up:
      return tables.join(left, by.table, streams[model::inputs - 1]);
    default:
      return add_processor(flow, left, by.kind, "processor" + std::to_string(streams.size()));
  }
}

void write_results(const number_stream& of, std::size_t step, result_keys& seen) {
  const auto lines = of.map_values([step, &seen](const text& key, const std::optional<number>& value) {
    seen.emplace(step, key);
    return std::to_string(step) + " " + std::to_string(value.value_or(0));
  });
  if (step % 2 == 0) return lines.to("out");
  lines.to_topic_of([](const text&, const text&) { return "out"; });
}

}  // namespace

builder build(const model::program& from, const number& rows_end_ms, result_keys& seen) {
  builder flow({.watermarks = from.has_watermarks});
  if (from.has_idle_time) flow.use_watermarks(4s);
  std::vector<number_stream> streams;
  for (std::size_t i = 0; i < model::inputs; ++i)
    streams.push_back(flow.stream<text, number>(input_topic(i), i == model::inputs - 1 ? by_time() : source_options()));
  joined_tables tables(flow);
  const auto direct = [&] { return tables.table_of(table_kind::direct, streams[model::inputs - 1]); };
  for (std::size_t i = model::inputs; i < from.steps.size(); ++i) {
    const model::step& by = from.steps[i];
    streams.push_back(model::gives_rows(by.kind) ? add_rows(by, streams[by.left], rows_end_ms, direct).to_stream()
                                                 : add_timed_step(flow, by, streams, tables));
    write_results(streams.back(), i, seen);
  }
  return flow;
}

}  // namespace moldau::streams::timed_topologies
