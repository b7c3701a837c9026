#include "tests/streams/sim/batch_model.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <random>
#include <set>
#include <sstream>
#include <string_view>
#include <utility>

namespace moldau::batch_model {
namespace {

constexpr std::int64_t key_count = 5;
constexpr auto kind_names = std::to_array<std::string_view>(
    {"read_stream",        "filter_records",   "map_records", "rekey",    "duplicate",  "merge",     "join_streams",
     "read_table",         "aggregate",        "cogroup",     "tumbling", "hopping",    "sliding",   "sessions",
     "filter_rows",        "map_rows",         "copy_table",  "regroup",  "inner_join", "left_join", "outer_join",
     "inner_foreign_join", "left_foreign_join"});

struct event {
  std::string key;
  std::int64_t value;
  std::int64_t time_ms;
};
using events = std::vector<event>;
/// The first and the last time inside.
using window = std::pair<std::int64_t, std::int64_t>;
using groups = std::map<std::string, std::vector<std::int64_t>>;

std::int64_t sum_of(const std::vector<std::int64_t>& values) {
  std::int64_t sum = 0;
  for (const std::int64_t value : values) sum += value;
  return sum;
}

std::int64_t fold_records(const step& by, const std::vector<std::int64_t>& values) {
  if (by.of_records == fold::count) return std::ssize(values);
  if (by.of_records == fold::reduce) return std::ranges::max(values);
  // Each merged session would add the starting value again.
  return sum_of(values) + (by.kind == step_kind::sessions ? 0 : sum_start);
}

rows fold_rows(const step& by, const groups& all) {
  rows out;
  for (const auto& [key, values] : all) out[key] = by.of_rows == fold::count ? std::ssize(values) : sum_of(values);
  return out;
}

std::set<window> windows_of(step_kind kind, const std::set<std::int64_t>& times) {
  std::set<window> out;
  for (const std::int64_t time : times) {
    if (kind == step_kind::sliding) {
      out.insert({{time - window_ms, time}, {time + 1, time + 1 + window_ms}});
    } else if (kind == step_kind::sessions) {
      window session{time, time};
      if (!out.empty() && time - out.rbegin()->second <= gap_ms)
        session.first = out.extract(*out.rbegin()).value().first;
      out.insert(session);
    } else {
      const std::int64_t advance = kind == step_kind::tumbling ? window_ms : advance_ms;
      for (std::int64_t start = time - window_ms + 1; start <= time; ++start) {
        if (start % advance == 0) out.emplace(start, start + window_ms - 1);
      }
    }
  }
  return out;
}

rows regroup_windows(const step& by, const events& in) {
  std::map<std::string, std::set<std::int64_t>> times;
  for (const event& each : in) times[each.key].insert(each.time_ms);
  groups regrouped;
  for (const auto& [key, of_key] : times) {
    for (const auto& [first_ms, last_ms] : windows_of(by.kind, of_key)) {
      std::vector<std::int64_t> values;
      for (const event& each : in) {
        if (each.key == key && each.time_ms >= first_ms && each.time_ms <= last_ms) values.push_back(each.value);
      }
      if (values.empty()) continue;
      const std::int64_t result = fold_records(by, values);
      regrouped[key_for(result + first_ms, by.salt)].push_back(result);
    }
  }
  return fold_rows(by, regrouped);
}

events compute_stream(const step& by, const events& left, const events& right) {
  events out = by.kind == step_kind::merge ? right : events();
  for (const event& each : left) {
    const auto& [key, value, time_ms] = each;
    if (by.kind == step_kind::map_records) {
      out.push_back({key, mapped(value, by.salt), time_ms});
    } else if (by.kind == step_kind::rekey) {
      out.push_back({key_for(value, by.salt), value, time_ms});
    } else if (by.kind == step_kind::duplicate) {
      out.insert(out.end(), {each, {key, mapped(value, by.salt), time_ms}});
    } else if (by.kind == step_kind::join_streams) {
      for (const event& other : right) {
        if (other.key != key || std::abs(other.time_ms - time_ms) > gap_ms) continue;
        out.push_back({key, joined(&value, &other.value), std::max(time_ms, other.time_ms)});
      }
    } else if (by.kind == step_kind::merge || passes(value, by.salt)) {
      out.push_back(each);
    }
  }
  return out;
}

rows aggregate_stream(const step& by, const events& left, const events& right) {
  if (by.kind >= step_kind::tumbling) return regroup_windows(by, left);
  groups by_key;
  for (const event& each : left) by_key[each.key].push_back(each.value);
  if (by.kind == step_kind::cogroup) {
    for (const event& each : right) by_key[each.key].push_back(2 * each.value);
  }
  rows out;
  for (const auto& [key, values] : by_key) {
    out[key] = by.kind == step_kind::cogroup ? sum_start + sum_of(values) : fold_records(by, values);
  }
  return out;
}

const std::int64_t* find_row(const rows& in, const std::optional<std::string>& key) {
  const auto found = key ? in.find(*key) : in.end();
  return found == in.end() ? nullptr : &found->second;
}

rows compute_join(const step& by, const rows& left, const rows& right) {
  const bool is_inner = by.kind == step_kind::inner_join || by.kind == step_kind::inner_foreign_join;
  rows out;
  for (const auto& [key, value] : left) {
    const std::int64_t* const other =
        find_row(right, by.kind >= step_kind::inner_foreign_join ? foreign_key_for(value, by.salt) : key);
    if (other != nullptr || !is_inner) out[key] = joined(&value, other);
  }
  if (by.kind != step_kind::outer_join) return out;
  for (const auto& [key, value] : right) out.try_emplace(key, joined(nullptr, &value));
  return out;
}

rows compute_table(const step& by, const rows& left, const rows& right) {
  if (by.kind >= step_kind::inner_join) return compute_join(by, left, right);
  rows out;
  groups regrouped;
  for (const auto& [key, value] : left) {
    if (by.kind == step_kind::regroup) {
      regrouped[key_for(value, by.salt)].push_back(value);
    } else if (by.kind == step_kind::map_rows) {
      out[key] = mapped(value, by.salt);
    } else if (by.kind == step_kind::copy_table || passes(value, by.salt)) {
      out[key] = value;
    }
  }
  return by.kind == step_kind::regroup ? fold_rows(by, regrouped) : out;
}

}  // namespace

bool passes(std::int64_t value, std::int64_t salt) {
  return (value + salt) % 3 != 0;
}

std::int64_t mapped(std::int64_t value, std::int64_t salt) {
  return 1 + ((value * 7 + salt) % 23);
}

std::string key_for(std::int64_t number, std::int64_t salt) {
  return "k" + std::to_string((number + salt) % (salt % 2 == 0 ? key_count : 2));
}

std::optional<std::string> foreign_key_for(std::int64_t value, std::int64_t salt) {
  return (value + salt) % 7 == 0 ? std::nullopt : std::optional(key_for(value, salt));
}

std::int64_t joined(const std::int64_t* left, const std::int64_t* right) {
  return 1 + (((left != nullptr ? *left : 40) * 31 + (right != nullptr ? *right : 50)) % 97);
}

program make_program(std::uint64_t seed, std::int64_t start_ms) {
  std::mt19937_64 random(seed);
  const auto below = [&](std::size_t end) { return static_cast<std::size_t>(random() % end); };
  const auto number = [&](std::int64_t end) { return static_cast<std::int64_t>(below(static_cast<std::size_t>(end))); };
  program out;
  out.steps = {{step_kind::read_stream}, {step_kind::read_stream}, {step_kind::read_table}, {step_kind::read_table}};
  const std::size_t sources = out.steps.size();
  // Half of the choices take the latest step, which gives long chains and joins of related tables.
  const auto choose = [&](bool is_table) {
    std::vector<std::size_t> fitting;
    for (std::size_t i = 0; i < out.steps.size(); ++i) {
      if (gives_table(out.steps[i].kind) == is_table) fitting.push_back(i);
    }
    return below(2) == 0 ? fitting.back() : fitting[below(fitting.size())];
  };
  bool has_joined_streams = false;
  for (const std::size_t count = sources + 3 + below(4); out.steps.size() < count;) {
    const auto kind = static_cast<step_kind>(below(kind_names.size()));
    if (kind == step_kind::read_stream || kind == step_kind::read_table) continue;
    // Each further one would multiply the records.
    if (kind == step_kind::join_streams && std::exchange(has_joined_streams, true)) continue;
    const bool reads_tables = kind >= step_kind::filter_rows;
    out.steps.push_back({.kind = kind,
                         .left = choose(reads_tables),
                         .right = choose(reads_tables),
                         .salt = number(100),
                         .of_records = static_cast<fold>(below(3)),
                         .of_rows = static_cast<fold>(below(3)),
                         .has_store = below(3) == 0});
  }
  for (std::int64_t i = 0; i < 80; ++i) {
    input_record& record = out.input.emplace_back(input_record{.source = below(sources),
                                                               .key = key_for(number(key_count), 0),
                                                               .value = 1 + number(20),
                                                               .timestamp_ms = start_ms + (i / 8 * 4)});
    if (below(6) == 0) record.value.reset();
    if (below(3) == 0) record.timestamp_ms = start_ms + number(40);
  }
  return out;
}

std::string describe(const program& of) {
  std::ostringstream out;
  for (std::size_t i = 0; i < of.steps.size(); ++i) {
    const step& each = of.steps[i];
    out << i << ": " << kind_names.at(static_cast<std::size_t>(each.kind)) << " of " << each.left << " and "
        << each.right << ", salt " << each.salt << ", folds " << static_cast<int>(each.of_records) << " and "
        << static_cast<int>(each.of_rows) << (each.has_store ? ", stored\n" : "\n");
  }
  return out.str();
}

std::map<std::size_t, rows> compute_tables(const program& of) {
  std::vector<events> streams(of.steps.size());
  std::vector<rows> tables(of.steps.size());
  for (const input_record& each : of.input) {
    if (each.value) {
      streams[each.source].push_back({each.key, *each.value, each.timestamp_ms});
      tables[each.source][each.key] = *each.value;
    } else {
      tables[each.source].erase(each.key);
    }
  }
  std::map<std::size_t, rows> out;
  for (std::size_t i = 0; i < of.steps.size(); ++i) {
    const step& by = of.steps[i];
    if (by.kind >= step_kind::filter_rows) {
      tables[i] = compute_table(by, tables[by.left], tables[by.right]);
    } else if (by.kind >= step_kind::aggregate) {
      tables[i] = aggregate_stream(by, streams[by.left], streams[by.right]);
    } else if (by.kind != step_kind::read_stream && by.kind != step_kind::read_table) {
      streams[i] = compute_stream(by, streams[by.left], streams[by.right]);
    }
    if (gives_table(by.kind)) out[i] = tables[i];
  }
  return out;
}

}  // namespace moldau::batch_model
