#include "tests/streams/sim/timed_program.hpp"

#include <array>
#include <random>
#include <sstream>
#include <string_view>

namespace moldau::timed_model {
namespace {

constexpr auto kind_names = std::to_array<std::string_view>({"read",
                                                             "filter",
                                                             "branch",
                                                             "flat_map",
                                                             "rekey",
                                                             "repartition",
                                                             "merge",
                                                             "look_up",
                                                             "batch",
                                                             "final_windows",
                                                             "final_sessions",
                                                             "final_hopping",
                                                             "final_sliding",
                                                             "join",
                                                             "left_join",
                                                             "outer_join",
                                                             "fold",
                                                             "unlimited_fold",
                                                             "window_fold",
                                                             "cogroup_fold",
                                                             "final_fold",
                                                             "final_cogroup",
                                                             "measure_gaps",
                                                             "deduplicate",
                                                             "report_silence",
                                                             "count",
                                                             "suppressed_fold",
                                                             "regroup",
                                                             "foreign_key_join",
                                                             "table_join"});
constexpr auto table_names = std::to_array<std::string_view>(
    {"versioned", "rekeyed", "summed", "direct", "global", "with_grace", "joined", "loaded_first", "loaded_rows",
     "loaded_foreign_key", "loaded_regrouped", "loaded_stream"});

template <typename Kind>
Kind choose_between(std::mt19937_64& random, Kind first, Kind last) {
  const auto count = static_cast<std::uint64_t>(last) - static_cast<std::uint64_t>(first) + 1;
  return static_cast<Kind>(static_cast<std::uint64_t>(first) + (random() % count));
}

/// Half of the choices take the latest step, which gives long chains.
std::size_t choose_input(std::mt19937_64& random, const std::vector<step>& steps) {
  std::size_t chosen = random() % 2 == 0 ? steps.size() - 1 : random() % steps.size();
  while (gives_rows(steps[chosen].kind)) chosen = steps[chosen].left;
  return chosen == inputs - 1 ? random() % chosen : chosen;
}

step choose_step(std::mt19937_64& random, const program& so_far) {
  const bool is_loaded = so_far.loads_all_tables;
  step out{.kind = choose_between(random, step_kind::filter, is_loaded ? step_kind::merge : step_kind::table_join),
           .left = choose_input(random, so_far.steps),
           .right = choose_input(random, so_far.steps),
           .salt = static_cast<std::int64_t>(random() % 100),
           .table = choose_between(
               random, is_loaded ? table_kind::loaded_first : table_kind::versioned,
               is_loaded && so_far.has_watermarks ? table_kind::loaded_stream : table_kind::loaded_regrouped)};
  // `look_up` stands for several operators.
  if (random() % (is_loaded ? 2 : 6) == 0) out.kind = step_kind::look_up;
  return out;
}

}  // namespace

program make_program(std::uint64_t seed, bool has_option) {
  std::mt19937_64 random(seed);
  program out{.steps = std::vector<step>(inputs), .loads_all_tables = random() % 5 == 0};
  out.has_watermarks = !has_option || !out.loads_all_tables || random() % 4 == 0;
  out.has_idle_time = has_option && out.has_watermarks;
  int joins = 0;
  for (const std::size_t count = inputs + 3 + (random() % 4); out.steps.size() < count;) {
    const step next = choose_step(random, out);
    // Each further one would multiply the records.
    if (!joins_streams(next.kind) || ++joins <= 2) out.steps.push_back(next);
  }
  return out;
}

std::string describe(const program& of) {
  std::ostringstream out;
  if (of.has_idle_time) out << "has an idle time\n";
  if (of.loads_all_tables) out << "loads all tables, " << (of.has_watermarks ? "with" : "without") << " watermarks\n";
  for (std::size_t i = inputs; i < of.steps.size(); ++i) {
    const step& each = of.steps[i];
    out << i << ": " << kind_names.at(static_cast<std::size_t>(each.kind)) << " of " << each.left;
    if (has_two_inputs(each.kind)) out << " and " << each.right;
    if (each.kind == step_kind::look_up) out << " in " << table_names.at(static_cast<std::size_t>(each.table));
    out << ", salt " << each.salt << "\n";
  }
  return out.str();
}

}  // namespace moldau::timed_model
