#include "tests/streams/sim/timed_model.hpp"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <utility>

#include "tests/streams/sim/batch_model.hpp"

namespace moldau::timed_model {
namespace {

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
  if (has_two_inputs(by.kind)) in.insert(in.end(), streams[by.right].begin(), streams[by.right].end());
  std::ranges::sort(in);
  const bool is_final = by.kind >= step_kind::final_fold;
  const bool has_windows = is_final || by.kind == step_kind::window_fold;
  std::map<std::pair<std::string, std::int64_t>, event> windows;
  events out;
  for (const event& each : in) {
    const std::string key = batch_model::key_for(each.value, by.salt);
    event& row = windows[{key, has_windows ? each.time_ms / window_ms : 0}];
    row = {each.time_ms, key, folded(row.value, each.time_ms)};
    if (!is_final) out.push_back(row);
  }
  if (is_final) {
    for (const auto& [window, row] : windows) out.push_back(row);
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

rows last_rows(const events& updates) {
  rows out;
  for (const event& each : updates) out[each.key] = each.value;
  std::erase_if(out, [](const auto& row) { return row.second == deletion; });
  return out;
}

const std::int64_t* row_of(const rows& table, const std::string& key) {
  const auto found = table.find(key);
  return found == table.end() ? nullptr : &found->second;
}

rows join_by_foreign_key(const rows& left, const rows& right, bool is_left_join) {
  rows out;
  for (const auto& [key, value] : left) {
    const std::int64_t* const other = row_of(right, batch_model::key_for(value, 0));
    if (other != nullptr || is_left_join) out[key] = batch_model::joined(&value, other);
  }
  return out;
}

rows regroup(const rows& table) {
  rows out;
  for (const auto& [key, value] : table) out[batch_model::key_for(value, 0)] += value;
  return out;
}

/// Every record finds these rows, whatever its time.
events rows_of_snapshot(table_kind kind, const events& snapshot) {
  rows table = last_rows(snapshot);
  table = join_by_foreign_key(table, table, /*is_left_join=*/false);
  if (kind == table_kind::loaded_regrouped) table = regroup(table);
  events out;
  for (const auto& [key, value] : table) out.push_back({0, key, value});
  return out;
}

bool is_copy_of_load(table_kind kind) {
  return kind == table_kind::loaded_first || kind == table_kind::loaded_rows;
}

/// A table's updates in the order of time.
events updates_of(table_kind kind, events last_input, const table_inputs& tables) {
  if (kind == table_kind::direct) return tables.direct;
  if (is_copy_of_load(kind)) return tables.loaded_first;
  if (kind == table_kind::loaded_stream) return tables.snapshot;
  if (kind >= table_kind::loaded_foreign_key) return rows_of_snapshot(kind, tables.snapshot);
  if (kind == table_kind::global) return tables.global;
  std::map<std::string, std::int64_t> sums;
  for (event& each : last_input) {
    each.key = batch_model::key_for(each.value, 0);
    if (kind == table_kind::summed) each.value = sums[each.key] += each.value;
  }
  return last_input;
}

/// A key without a row gives its next one if that is written with the record, or is its first and in the snapshot.
const std::int64_t* find_next_row(const event& record, const events& updates, std::int64_t first_start_ms) {
  bool has_had_row = false;
  for (const event& each : updates) {
    if (each.key != record.key || each.value == deletion) continue;
    if (each.time_ms > record.time_ms) {
      const bool is_of_snapshot = !has_had_row && each.time_ms <= first_start_ms;
      return is_of_snapshot || each.time_ms - record.time_ms <= 200 ? &each.value : nullptr;
    }
    has_had_row = true;
  }
  return nullptr;
}

const std::int64_t* find_row(const event& record, const events& updates, table_kind kind,
                             std::optional<std::int64_t> first_start_ms = {}) {
  const std::int64_t* row = nullptr;
  const std::int64_t* newest = nullptr;
  for (const event& each : updates) {
    if (each.key != record.key) continue;
    newest = &each.value;
    if (each.time_ms <= record.time_ms) row = newest;
  }
  if (row != nullptr && *row != deletion) return row;
  if (!is_copy_of_load(kind) && kind != table_kind::loaded_stream) return nullptr;
  if (first_start_ms) return find_next_row(record, updates, *first_start_ms);
  return row == nullptr && newest != nullptr && *newest != deletion ? newest : nullptr;
}

event look_up(const event& record, const events& updates, table_kind kind, const table_inputs& tables) {
  const std::int64_t* row = find_row(record, updates, kind, tables.first_start_ms);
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

/// `branch` takes its second branch.
bool is_kept(const step& by, std::int64_t value) {
  if (by.kind == step_kind::branch) return value % 4 != 0 && passes(value, by.salt);
  return by.kind != step_kind::filter || passes(value, by.salt);
}

events compute_step(const step& by, const std::vector<events>& streams, const table_inputs& tables) {
  if (by.kind == step_kind::final_windows || by.kind == step_kind::final_sessions)
    return sum_windows(by.kind, streams[by.left]);
  if (by.kind == step_kind::final_hopping || by.kind == step_kind::final_sliding)
    return sum_overlapping_windows(by.kind, streams[by.left]);
  if (gives_rows(by.kind)) return {};
  if (is_fold(by.kind)) return fold_times(by, streams);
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
    } else if (is_kept(by, each.value)) {
      out.push_back(each);
    }
  }
  return out;
}

}  // namespace

bool passes(std::int64_t value, std::int64_t salt) {
  return value != filtered_value && batch_model::passes(value, salt);
}

rows compute_rows(const step& by, const events& in, std::int64_t end_ms, const table_inputs& tables) {
  rows own;
  for (const event& each : in) {
    if (each.time_ms >= end_ms) break;
    std::int64_t& row = own[batch_model::key_for(each.value, by.salt)];
    row = by.kind == step_kind::count ? row + 1 : folded(by.kind == step_kind::suppressed_fold ? row : 0, each.time_ms);
  }
  const rows direct = last_rows(tables.direct);
  if (by.kind == step_kind::foreign_key_join) return join_by_foreign_key(own, direct, by.salt % 3 == 0);
  if (by.kind == step_kind::regroup) {
    std::erase_if(own, [&](const auto& row) { return !passes(row.second, by.salt); });
    for (auto& [key, value] : own) value = batch_model::mapped(value, by.salt);
    return regroup(own);
  }
  if (by.kind == step_kind::table_join) {
    for (auto& [key, value] : own) value = batch_model::joined(&value, row_of(direct, key));
    for (const auto& [key, value] : direct) own.try_emplace(key, batch_model::joined(nullptr, &value));
  }
  return own;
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
