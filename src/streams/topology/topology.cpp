#include "moldau/streams/topology.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include "core/base/topic_name.hpp"
#include "moldau/streams/table_joins.hpp"
#include "streams/state/versioned_store.hpp"
#include "streams/topology/step_names.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

node_spec* add_node(topology_parts& parts, node_spec what) {
  if (parts.nodes.contains(what.name)) {
    parts.mistakes.push_back(fmt::format("two nodes are called {}", what.name));
    return nullptr;
  }
  for (const std::string& parent : what.parents) {
    const auto found = parts.nodes.find(parent);
    if (found == parts.nodes.end()) {
      parts.mistakes.push_back(fmt::format("{} comes after {}, which doesn't exist", what.name, parent));
      return nullptr;
    }
    if (found->second.kind == node_kind::sink) {
      parts.mistakes.push_back(
          fmt::format("{} comes after {}, which writes to a topic and hands nothing on", what.name, parent));
      return nullptr;
    }
  }
  for (const std::string& parent : what.parents) parts.at(parent).children.push_back(what.name);
  parts.order.push_back(what.name);
  return &parts.nodes.emplace(what.name, std::move(what)).first->second;
}

/// A topic has one source, so a pattern must not match a topic that is read by its name.
void check_overlap(topology_parts& parts, const node_spec& by_pattern, const node_spec& by_name) {
  if (!by_pattern.pattern) return;
  for (const std::string& topic : by_name.source.topics) {
    if (parts.is_internal(topic) || !by_pattern.pattern->matches(topic)) continue;
    parts.mistakes.push_back(fmt::format("topic {} is read by {} and also matches the pattern {} of {}", topic,
                                         by_name.name, by_pattern.source.pattern, by_pattern.name));
  }
}

/// Whether a topic of the cluster is one of the application's repartition topics or changelogs, or the brokers' own.
bool is_hidden_from_patterns(const topology_parts& parts, std::string_view application_id, std::string_view topic) {
  if (topic.starts_with("__")) return true;
  if (!topic.starts_with(application_id) || !topic.substr(application_id.size()).starts_with('-')) return false;
  std::string_view own = topic.substr(application_id.size() + 1);
  if (parts.is_internal(own)) return true;
  constexpr std::string_view changelog = "-changelog";
  if (!own.ends_with(changelog)) return false;
  own.remove_suffix(changelog.size());
  return parts.stores.contains(own);
}

result<void> check_loaded_first(const topology_parts& parts, const std::string& topic) {
  for (const subtopology& group : subtopologies_of(parts)) {
    std::set<std::string> inputs;
    for (const std::string& name : group.nodes) {
      const source_spec& source = parts.at(name).source;
      inputs.insert(source.topics.begin(), source.topics.end());
      if (!source.pattern.empty()) inputs.insert(source.pattern);
    }
    if (!inputs.contains(topic)) continue;
    // Global tables are always loaded first.
    if (inputs.size() > 1 || group.is_global) return {};
    return fail(errc::invalid_argument,
                fmt::format("load_first has no effect on {}, because its tasks read no other topic: join the table "
                            "by its topic's key, or use a global table",
                            topic));
  }
  return fail(errc::invalid_argument, fmt::format("load_first names {}, which the topology doesn't read", topic));
}

}  // namespace

bool has_patterns(const topology_parts& parts) {
  return std::ranges::any_of(parts.nodes, [](const auto& each) { return each.second.pattern.has_value(); });
}

result<const node_spec*> pattern_source_of(const topology_parts& parts, std::string_view application_id,
                                           std::string_view topic) {
  const node_spec* found = nullptr;
  if (is_hidden_from_patterns(parts, application_id, topic)) return found;
  for (const auto& [name, node] : parts.nodes) {
    if (!node.pattern || !node.pattern->matches(topic)) continue;
    if (found != nullptr) {
      return fail(errc::invalid_argument,
                  fmt::format("topic {} matches both the patterns {} and {}: a topic can have only one source", topic,
                              found->source.pattern, node.source.pattern));
    }
    found = &node;
  }
  // Tasks know topics by the topology's names, so they would mistake this one for the internal topic.
  if (found != nullptr && parts.is_internal(topic)) {
    return fail(errc::invalid_argument,
                fmt::format("topic {} matches the pattern {} and has the name of a repartition step: rename the step",
                            topic, found->source.pattern));
  }
  return found;
}

void remove_node(topology_parts& parts, const std::string& name) {
  for (const std::string& parent : parts.at(name).parents) std::erase(parts.at(parent).children, name);
  std::erase(parts.order, name);
  parts.nodes.erase(parts.nodes.find(name));
}

std::string spell_disabled(const topology_parts& parts, std::string_view setting) {
  return parts.interpreter ? fmt::format("{}=False", setting) : fmt::format(".{} = false", setting);
}

void apply_options(topology& in, const builder_options& options) {
  constexpr int only_edition = 2027;
  if (options.edition != 0 && options.edition != only_edition)
    in.add_mistake(fmt::format("there is no edition {}: remove that argument", options.edition));
  if (!options.watermarks) in.parts().watermark_idle_ms.reset();
  in.parts().refuses_future_times = options.refuse_future_times;
}

topology::topology() : parts_(std::make_unique<topology_parts>()) {}
topology::~topology() = default;

void topology::add_source(std::string name, source_spec what) {
  if (what.topics.empty() && what.pattern.empty()) add_mistake(fmt::format("{} reads no topic", name));
  if (!what.topics.empty() && !what.pattern.empty()) {
    add_mistake(fmt::format("{} has both topics and a pattern: give it one of the two", name));
  }
  std::optional<topic_pattern> pattern;
  if (!what.pattern.empty()) {
    if (auto compiled = topic_pattern::compile(what.pattern)) {
      pattern = *std::move(compiled);
    } else {
      add_mistake(compiled.error().message);
    }
  }
  for (const std::string& topic : what.topics) {
    for (const auto& [other, node] : parts_->nodes) {
      if (std::ranges::find(node.source.topics, topic) != node.source.topics.end()) {
        add_mistake(fmt::format("topic {} is read by both {} and {}: read it once and use the result twice", topic,
                                other, name));
      }
    }
  }
  const node_spec* added = add_node(
      *parts_,
      {.name = std::move(name), .kind = node_kind::source, .source = std::move(what), .pattern = std::move(pattern)});
  if (added == nullptr) return;
  for (const auto& [other, node] : parts_->nodes) {
    if (&node == added) continue;
    check_overlap(*parts_, *added, node);
    check_overlap(*parts_, node, *added);
    if (added->pattern && added->source.pattern == node.source.pattern) {
      add_mistake(fmt::format("the pattern {} is read by both {} and {}: read it once and use the result twice",
                              node.source.pattern, other, added->name));
    }
  }
}

void topology::add_processor(std::string name, processor_supplier make, std::vector<std::string> parents,
                             std::vector<std::string> stores) {
  if (parents.empty()) add_mistake(fmt::format("{} comes after no other node", name));
  const node_spec* added = add_node(*parts_, {.name = name, .parents = std::move(parents), .make = std::move(make)});
  if (added == nullptr) return;
  for (const std::string& store : stores) connect(name, store);
}

void topology::add_sink(std::string name, sink_spec what, std::vector<std::string> parents) {
  if (what.topic.empty() && !what.topic_of) add_mistake(fmt::format("{} writes to no topic", name));
  if (what.topic_of && (!what.topic.empty() || what.partition_of)) {
    add_mistake(fmt::format("{} chooses a topic for each record, so it can have neither topic nor partition_of", name));
  }
  if (what.partition_key_of && !what.topic_of) {
    add_mistake(fmt::format("{} has a fixed topic: use partition_of instead of partition_key_of", name));
  }
  const bool is_output = !parts_->is_internal(what.topic);
  add_node(*parts_,
           {.name = std::move(name), .kind = node_kind::sink, .parents = std::move(parents), .sink = std::move(what)});
  if (is_output) plan_time_order(*this);
}

void topology::add_store(store_spec what) {
  if (std::optional<std::string> mistake = find_history_mistake(what)) add_mistake(*std::move(mistake));
  if (parts_->stores.contains(what.name)) {
    add_mistake(fmt::format("two stores are called {}", what.name));
    return;
  }
  parts_->stores.emplace(what.name, std::move(what));
}

void topology::connect(std::string_view node, std::string_view store) {
  const auto found = parts_->nodes.find(node);
  if (found == parts_->nodes.end() || !parts_->stores.contains(store)) {
    add_mistake(fmt::format("{} can't use store {}: add both first", node, store));
    return;
  }
  auto& stores = found->second.stores;
  if (std::ranges::find(stores, store) == stores.end()) stores.emplace_back(store);
}

void topology::add_internal_topic(internal_topic what) {
  if (parts_->internal_topics.contains(what.name)) {
    add_mistake(fmt::format("two steps write to the internal topic {}: give one of them another name", what.name));
    return;
  }
  parts_->internal_topics.emplace(what.name, std::move(what));
}

void topology::copartition(std::vector<std::string> sources) {
  if (sources.size() > 1) parts_->copartitioned.push_back(std::move(sources));
}

void topology::add_global_store(store_spec what, std::string source_name, source_spec source, std::string fill_name,
                                processor_supplier fill) {
  const std::string store = what.name;
  if (!source.pattern.empty()) add_mistake(fmt::format("the global store {} needs a topic, not a pattern", store));
  what.logged = false;
  what.source_topic = source.topics.empty() ? "" : source.topics.front();
  add_store(std::move(what));
  add_source(source_name, std::move(source));
  add_processor(fill_name, std::move(fill), {source_name}, {store});
  parts_->globals.push_back({.store = store, .source = std::move(source_name), .fill = std::move(fill_name)});
}

void topology::use_watermarks(std::optional<std::chrono::milliseconds> idle) {
  const std::chrono::milliseconds time = idle.value_or(default_idle_time);
  if (time <= time.zero() || time > std::chrono::years(1)) add_mistake("the idle time must be from 1 ms to a year");
  parts_->watermark_idle_ms = time.count();
  parts_->has_own_idle_time = idle.has_value();
  plan_time_order(*this);
}

void topology::close_windows_by_wall_clock(std::chrono::milliseconds delay) {
  if (!parts_->watermark_idle_ms) add_mistake("close_windows_by_wall_clock needs watermarks");
  if (delay < delay.zero()) add_mistake("the delay of close_windows_by_wall_clock can't be negative");
  parts_->wall_clock_delay_ms = delay.count();
}

void topology::send_late_records_to(std::string topic) {
  if (std::optional<std::string> mistake = base::topic_name_mistake(topic)) add_mistake(*std::move(mistake));
  parts_->late_topic = std::move(topic);
}

void load_first(topology& in, std::string topic) {
  topology_parts& parts = in.parts();
  if (const auto copy = parts.input_copies.find(topic); copy != parts.input_copies.end()) {
    parts.repartitioned_tables[copy->second] = std::move(topic);
  } else {
    parts.topics_loaded_first.insert(std::move(topic));
  }
  plan_time_order(in);
}

std::string topology::next_name(std::string_view prefix) {
  return fmt::format("{}{:010}", prefix, parts_->next_number++);
}

void topology::add_mistake(std::string what) {
  parts_->mistakes.push_back(std::move(what));
}

result<void> topology::check() const {
  if (parts_->nodes.empty()) return fail(errc::invalid_argument, "the topology is empty: read a topic first");
  for (const auto& [name, node] : parts_->nodes) {
    const std::string& late = parts_->late_topic;
    if (late.empty()) break;
    if (std::ranges::count(node.source.topics, late) == 0 && !(node.pattern && node.pattern->matches(late))) continue;
    return fail(errc::invalid_argument,
                fmt::format("{} reads {}, so late records would be read again without end", name, late));
  }
  if (!parts_->mistakes.empty())
    return fail(errc::invalid_argument,
                explain_step_names(describe_steps(*parts_), fmt::format("{}", fmt::join(parts_->mistakes, "\n"))));
  for (const std::string& topic : parts_->topics_loaded_first) MOLDAU_TRY(check_loaded_first(*parts_, topic));
  return {};
}

}  // namespace moldau::streams
