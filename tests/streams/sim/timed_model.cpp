#include "tests/streams/sim/timed_model.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <random>
#include <set>
#include <sstream>
#include <string_view>
#include <utility>

#include "tests/streams/sim/batch_model.hpp"

namespace moldau::timed_model {
namespace {

constexpr auto kind_names = std::to_array<std::string_view>(
    {"read",          "filter",        "rekey",        "merge",        "batch",       "final_windows", "final_sessions",
     "final_hopping", "final_sliding", "flat_map",     "join",         "left_join",   "outer_join",    "look_up",
     "fold",          "final_fold",    "cogroup_fold", "measure_gaps", "deduplicate", "report_silence"});
constexpr auto table_names = std::to_array<std::string_view>(
    {"versioned", "rekeyed", "summed", "direct", "loaded_first", "global", "with_grace", "joined"});

/// A result has the time of its window's last record.
events sum_windows(step_kind kind, const events& in) {
  events out;
  std::map<std::string, std::size_t> latest;
  for (const event& each : in) {
    event* const open = latest.contains(each.key) ? &out[latest[each.key]] : nullptr;
    if (open != nullptr &&
        (kind == step_kind::final_sessions ? each.time_ms - open->time_ms <= gap_ms
                                           : each.time_ms / window_ms == open->time_ms / window_ms)) {
      *open = {each.time_ms, each.key, open->value + each.value};
    } else {
      latest[each.key] = out.size();
      out.push_back(each);
    }
  }
  return out;
}

/// A sliding window ends at each record, and begins just behind each.
events sum_overlapping_windows(step_kind kind, const events& in) {
  const bool slides = kind == step_kind::final_sliding;
  std::set<std::pair<std::string, std::int64_t>> starts;
  for (const event& each : in) {
    const std::int64_t last_start_ms = each.time_ms / advance_ms * advance_ms;
    starts.emplace(each.key, slides ? each.time_ms - advance_ms : last_start_ms - advance_ms);
    starts.emplace(each.key, slides ? each.time_ms + 1 : last_start_ms);
  }
  events out;
  for (const auto& [key, start_ms] : starts) {
    const std::int64_t end_ms = start_ms + (slides ? advance_ms + 1 : window_ms);
    event sum{.time_ms = -1, .key = key};
    for (auto at = std::ranges::lower_bound(in, start_ms, {}, &event::time_ms); at != in.end() && at->time_ms < end_ms;
         ++at) {
      if (at->key == key) sum = {at->time_ms, key, sum.value + at->value};
    }
    if (sum.time_ms >= 0) out.push_back(sum);
  }
  return out;
}

events fold_times(const step& by, const std::vector<events>& streams) {
  events in = streams[by.left];
  if (by.kind == step_kind::cogroup_fold) in.insert(in.end(), streams[by.right].begin(), streams[by.right].end());
  std::ranges::sort(in);
  const bool is_final = by.kind == step_kind::final_fold;
  std::map<std::pair<std::string, std::int64_t>, event> rows;
  events out;
  for (const event& each : in) {
    const std::string key = batch_model::key_for(each.value, by.salt);
    event& row = rows[{key, is_final ? each.time_ms / window_ms : 0}];
    row = {each.time_ms, key, folded(row.value, each.time_ms)};
    if (!is_final) out.push_back(row);
  }
  if (is_final) {
    for (const auto& [window, row] : rows) out.push_back(row);
  }
  return out;
}

void add_joined(step_kind kind, const event& left, const events& right, events& to) {
  const std::size_t before = to.size();
  for (const event& other : right) {
    if (std::abs(other.time_ms - left.time_ms) > gap_ms || other.key != left.key) continue;
    to.push_back({std::max(left.time_ms, other.time_ms), left.key, batch_model::joined(&left.value, &other.value)});
  }
  if (kind != step_kind::join && to.size() == before)
    to.push_back({left.time_ms, left.key, batch_model::joined(&left.value, nullptr)});
}

void add_unmatched_right(const events& left, const events& right, events& to) {
  for (const event& each : right) {
    events pairs;
    add_joined(step_kind::join, each, left, pairs);
    if (pairs.empty()) to.push_back({each.time_ms, each.key, batch_model::joined(nullptr, &each.value)});
  }
}

/// A table's updates in the order of time.
events updates_of(table_kind kind, events last_input, const table_inputs& tables) {
  if (kind == table_kind::direct) return tables.direct;
  if (kind == table_kind::loaded_first) return tables.loaded_first;
  if (kind == table_kind::global) return tables.global;
  std::map<std::string, std::int64_t> sums;
  for (event& each : last_input) {
    each.key = batch_model::key_for(each.value, 0);
    if (kind == table_kind::summed) each.value = sums[each.key] += each.value;
  }
  return last_input;
}

const std::int64_t* find_row(const event& record, const events& updates, table_kind kind) {
  const std::int64_t* row = nullptr;
  const std::int64_t* newest = nullptr;
  for (const event& each : updates) {
    if (each.key != record.key) continue;
    newest = &each.value;
    if (each.time_ms <= record.time_ms) row = newest;
  }
  if (row == nullptr && kind == table_kind::loaded_first) row = newest;
  return row != nullptr && *row == deletion ? nullptr : row;
}

event look_up(const event& record, const events& updates, table_kind kind, const table_inputs& tables) {
  const std::int64_t* row = find_row(record, updates, kind);
  std::int64_t both = 0;
  if (kind == table_kind::joined && row != nullptr) {
    const std::int64_t* const direct = find_row(record, tables.direct, table_kind::direct);
    both = batch_model::joined(direct, row);
    row = direct == nullptr ? nullptr : &both;
  }
  return {record.time_ms, record.key, batch_model::joined(&record.value, row)};
}

/// No result depends on a record's value, because the records of one key and time may come in any order.
events run_processor(step_kind kind, const events& in) {
  events out;
  std::map<std::string, std::int64_t> last_ms;
  const auto report_silence = [&](const std::string& key, std::int64_t until_ms) {
    const std::int64_t timer_at_ms = (((last_ms.at(key) + expiry_ms) / timer_ms) + 1) * timer_ms;
    if (timer_at_ms <= until_ms) out.push_back({timer_at_ms, key, timer_at_ms - last_ms.at(key)});
  };
  for (const event& each : in) {
    const bool is_known = last_ms.contains(each.key);
    const std::int64_t gap = is_known ? each.time_ms - last_ms.at(each.key) : 0;
    if (kind == step_kind::deduplicate && is_known && gap < expiry_ms) continue;
    if (kind != step_kind::report_silence) {
      out.push_back({each.time_ms, each.key, gap});
    } else if (is_known) {
      report_silence(each.key, each.time_ms);
    }
    last_ms[each.key] = each.time_ms;
  }
  if (kind == step_kind::report_silence) {
    for (const auto& [key, time_ms] : last_ms) report_silence(key, INT64_MAX);
  }
  return out;
}

events compute_step(const step& by, const std::vector<events>& streams, const table_inputs& tables) {
  if (by.kind == step_kind::final_windows || by.kind == step_kind::final_sessions)
    return sum_windows(by.kind, streams[by.left]);
  if (by.kind == step_kind::final_hopping || by.kind == step_kind::final_sliding)
    return sum_overlapping_windows(by.kind, streams[by.left]);
  if (by.kind >= step_kind::fold && by.kind <= step_kind::cogroup_fold) return fold_times(by, streams);
  if (is_processor(by.kind)) return run_processor(by.kind, streams[by.left]);
  const events updates = updates_of(by.table, streams[inputs - 1], tables);
  events out = by.kind == step_kind::merge ? streams[by.right] : events();
  if (by.kind == step_kind::outer_join) add_unmatched_right(streams[by.left], streams[by.right], out);
  for (const event& each : streams[by.left]) {
    if (joins_streams(by.kind)) {
      add_joined(by.kind, each, streams[by.right], out);
    } else if (by.kind == step_kind::flat_map) {
      out.insert(out.end(), static_cast<std::size_t>(each.value % 3), each);
    } else if (by.kind == step_kind::look_up) {
      out.push_back(look_up(each, updates, by.table, tables));
    } else if (by.kind == step_kind::rekey) {
      out.push_back({each.time_ms, batch_model::key_for(each.value, by.salt), each.value});
    } else if (by.kind != step_kind::filter || passes(each.value, by.salt)) {
      out.push_back(each);
    }
  }
  return out;
}

/// Whether the step, or one before it, holds its results until their window has closed.
bool is_delayed(const std::vector<step>& steps, const step& last) {
  if (last.kind == step_kind::read) return false;
  return (last.kind >= step_kind::final_windows && last.kind <= step_kind::final_sliding) ||
         last.kind == step_kind::final_fold || (joins_streams(last.kind) && last.kind != step_kind::join) ||
         (last.kind == step_kind::look_up && last.table == table_kind::with_grace) ||
         is_delayed(steps, steps[last.left]) || (has_two_inputs(last.kind) && is_delayed(steps, steps[last.right]));
}

}  // namespace

bool passes(std::int64_t value, std::int64_t salt) {
  return value != filtered_value && batch_model::passes(value, salt);
}

std::vector<step> make_steps(std::uint64_t seed) {
  std::mt19937_64 random(seed);
  std::vector<step> out(inputs);
  // Half of the choices take the latest step, which gives long chains.
  const auto choose = [&]() -> std::size_t {
    const std::size_t chosen = random() % 2 == 0 ? out.size() - 1 : random() % out.size();
    return chosen == inputs - 1 ? random() % chosen : chosen;
  };
  int joins = 0;
  for (const std::size_t count = inputs + 3 + (random() % 4); out.size() < count;) {
    // `look_up` stands for several operators.
    const std::size_t number = random() % (kind_names.size() + 3);
    auto kind = number < kind_names.size() ? static_cast<step_kind>(number) : step_kind::look_up;
    if (kind == step_kind::read) kind = step_kind::final_windows;
    // Each further one would multiply the records.
    if (joins_streams(kind) && ++joins > 2) continue;
    out.push_back({.kind = kind,
                   .left = choose(),
                   .right = choose(),
                   .salt = static_cast<std::int64_t>(random() % 100),
                   .table = static_cast<table_kind>(random() % table_names.size())});
    // Behind final results, only an aggregate with final results of its own waits.
    if ((kind == step_kind::fold || kind == step_kind::cogroup_fold) && is_delayed(out, out.back()))
      out.back().kind = step_kind::final_fold;
  }
  return out;
}

std::string describe(const std::vector<step>& steps) {
  std::ostringstream out;
  for (std::size_t i = inputs; i < steps.size(); ++i) {
    out << i << ": " << kind_names.at(static_cast<std::size_t>(steps[i].kind)) << " of " << steps[i].left;
    if (has_two_inputs(steps[i].kind)) out << " and " << steps[i].right;
    if (steps[i].kind == step_kind::look_up) out << " in " << table_names.at(static_cast<std::size_t>(steps[i].table));
    out << ", salt " << steps[i].salt << "\n";
  }
  return out.str();
}

std::vector<events> compute_streams(const std::vector<step>& steps, std::vector<events> streams,
                                    const table_inputs& tables) {
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (i >= inputs) streams.push_back(compute_step(steps[i], streams, tables));
    std::ranges::sort(streams[i]);
  }
  return streams;
}

}  // namespace moldau::timed_model
