#include "streams/topology/edition.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>

#include "moldau/streams/builder.hpp"
#include "moldau/streams/table_joins.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

struct edition_defaults {
  int year = 0;
  bool exactly_once = false;
  bool watermarks = false;
  /// Without a value, only tables of rows are loaded first.
  std::optional<bool> load_tables_first = {};
  bool require_grace = false;
  bool require_repartition = false;
  bool refuse_future_times = false;
  bool repartition_joins = false;
  bool derive_names = false;
  bool order_table_updates = false;
  bool keep_written_order = false;
  bool probe_aggregators = false;
  bool refuse_stale_stores = false;
  bool check_processor_keys = false;
};

/// A released edition never changes. The first row is for programs without one.
constexpr std::array<edition_defaults, 2> editions{{
    {},
    {.year = 2027,
     .exactly_once = true,
     .watermarks = true,
     .load_tables_first = true,
     .require_grace = true,
     .require_repartition = true,
     .refuse_future_times = true,
     .repartition_joins = true,
     .derive_names = true,
     .order_table_updates = true,
     .keep_written_order = true,
     .probe_aggregators = true,
     .refuse_stale_stores = true,
     .check_processor_keys = true},
}};

constexpr std::string_view watermark_warning = " has no effect without watermarks: turn them on, or remove the setting";

void warn_of_missing_watermarks(topology_parts& parts, const builder_options& options) {
  const auto warn = [&](std::string_view setting) {
    parts.warnings.push_back(fmt::format("the builder's {}{}", setting, watermark_warning));
  };
  if (options.repartition_joins.value_or(false)) warn("repartition_joins");
  if (options.order_table_updates.value_or(false)) warn("order_table_updates");
}

/// Whether the topic's tasks read another topic too, or are about to because `table_node` is being joined.
bool meets_other_input(const topology_parts& parts, const std::string& topic, const std::string& table_node) {
  return std::ranges::any_of(subtopologies_of(parts), [&](const subtopology& group) {
    std::set<std::string> inputs;
    for (const std::string& name : group.nodes) {
      inputs.insert(parts.at(name).source.topics.begin(), parts.at(name).source.topics.end());
    }
    return inputs.contains(topic) && (inputs.size() > 1 || std::ranges::count(group.nodes, table_node) > 0);
  });
}

}  // namespace

void choose_defaults(topology& in, const builder_options& options) {
  const auto* const edition = std::ranges::find(editions, options.edition, &edition_defaults::year);
  if (edition == editions.end()) {
    return in.add_mistake(
        fmt::format("there is no edition {}: the latest is {}", options.edition, editions.back().year));
  }
  topology_parts& parts = in.parts();
  parts.is_exactly_once_by_default = edition->exactly_once;
  parts.loads_tables_first = options.load_tables_first ? options.load_tables_first : edition->load_tables_first;
  parts.requires_grace = options.require_grace.value_or(edition->require_grace);
  parts.requires_repartition = options.require_repartition.value_or(edition->require_repartition);
  parts.refuses_future_times = options.refuse_future_times.value_or(edition->refuse_future_times);
  parts.repartitions_joins = options.repartition_joins.value_or(edition->repartition_joins);
  parts.derives_names = options.derive_names.value_or(edition->derive_names);
  parts.orders_table_updates = options.order_table_updates.value_or(edition->order_table_updates);
  parts.keeps_written_order = options.keep_written_order.value_or(edition->keep_written_order);
  parts.probes_aggregators = options.probe_aggregators.value_or(edition->probe_aggregators);
  parts.refuses_stale_stores = options.refuse_stale_stores.value_or(edition->refuse_stale_stores);
  parts.checks_processor_keys = options.check_processor_keys.value_or(edition->check_processor_keys);
  if (options.watermarks.value_or(edition->watermarks)) {
    in.use_watermarks(default_idle_time);
  } else {
    warn_of_missing_watermarks(parts, options);
  }
}

void withdraw_watermark_warnings(topology_parts& parts) {
  std::erase_if(parts.warnings, [](const std::string& warning) { return warning.ends_with(watermark_warning); });
}

std::string spell_disabled(const topology_parts& parts, std::string_view setting) {
  return parts.interpreter ? fmt::format("{}=False", setting) : fmt::format(".{} = false", setting);
}

std::int64_t settle_grace(topology& in, std::int64_t grace_ms) {
  if (grace_ms != unstated_grace) return grace_ms;
  if (!in.parts().requires_grace) return 0;
  const bool is_python = in.parts().interpreter != nullptr;
  in.add_mistake(fmt::format(
      "a window must say how long it waits for late records: add {} to it. With {} it waits for none, as a window "
      "without a grace period does, and keeps such a window's state",
      is_python ? "grace=timedelta(seconds=30)" : ".grace(30s)", is_python ? "grace=timedelta(0)" : ".grace(0s)"));
  return 0;
}

void load_joined_table_first(topology& in, const std::string& stream_node, const std::string& table_node) {
  const topology_parts& parts = in.parts();
  if (!parts.loads_tables_first.value_or(false) || !parts.mistakes.empty()) return;
  const std::set<std::string> of_stream = input_topics_of(parts, stream_node);
  for (const std::string& topic : input_topics_of(parts, table_node)) {
    const auto table = parts.table_topics.find(topic);
    if (table == parts.table_topics.end() || !table->second.may_load_first || of_stream.contains(topic)) continue;
    if (parts.input_copies.contains(topic) || meets_other_input(parts, topic, table_node)) load_first(in, topic);
  }
}

}  // namespace moldau::streams
