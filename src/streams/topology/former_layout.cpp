#include "streams/topology/former_layout.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "streams/topology/time_flow.hpp"
#include "streams/topology/time_order.hpp"

namespace moldau::streams {
namespace {

using renaming = std::function<std::string(const std::string&)>;

std::string name_of_changelog(const std::string& store) {
  return store + "-changelog";
}

/// The name may go on behind the store's, as that of an operator's time does.
std::string rename_prefix(std::string_view name, const renaming& rename) {
  const std::size_t end = std::min(name.find_first_of(" /"), name.size());
  return rename(std::string(name.substr(0, end))).append(name.substr(end));
}

template <typename Map>
void rename_keys(Map& map, const renaming& rename) {
  for (auto& [name, value] : std::exchange(map, {})) map.emplace(rename(name), std::move(value));
}

void rename_members(std::set<std::string>& names, const renaming& rename) {
  for (const std::string& name : std::exchange(names, {})) names.insert(rename(name));
}

void rename_stores_of(node_spec& node, const renaming& rename) {
  for (std::string& store : node.stores) store = rename(store);
  node.suppression_store = rename(node.suppression_store);
  if (node.results) node.results->store = rename(node.results->store);
  if (!node.windows) return;
  node.windows->store = rename(node.windows->store);
  for (std::string& clock : node.windows->clocks) clock = rename_prefix(clock, rename);
}

/// Operators keep the names that they were made with, so `stored_names` has to lead them to the new ones. Global stores
/// aren't renamed: they have no topic of the application's.
void rename_stores(topology_parts& parts, const renaming& choose) {
  std::map<std::string, std::string> changed;
  for (const auto& [name, store] : parts.stores) {
    const bool is_global = std::ranges::count(parts.globals, name, &global_store_spec::store) > 0;
    if (std::string next = choose(name); next != name && !is_global) changed[name] = std::move(next);
  }
  const renaming rename = [&](const std::string& name) { return changed.contains(name) ? changed.at(name) : name; };
  std::map<std::string, std::string> unlisted = changed;
  for (auto& [name, stored] : parts.stored_names) {
    unlisted.erase(stored);
    stored = rename(stored);
  }
  parts.stored_names.insert(unlisted.begin(), unlisted.end());

  rename_keys(parts.stores, rename);
  for (auto& [name, store] : parts.stores) store.name = name;
  rename_keys(parts.contents, rename);
  rename_keys(parts.window_holders, rename);
  for (auto& [name, holders] : parts.window_holders) {
    for (window_holder& holder : holders) holder.clock = rename_prefix(holder.clock, rename);
  }
  rename_members(parts.stores_with_held_results, rename);
  for (std::string& store : parts.stores_without_grace) store = rename(store);
  for (auto& [name, node] : parts.nodes) rename_stores_of(node, rename);
}

void rename_topics(topology_parts& parts, const renaming& choose) {
  std::map<std::string, std::string> changed;
  for (const auto& [name, topic] : parts.internal_topics) changed[name] = choose(name);
  const renaming rename = [&](const std::string& name) { return changed.contains(name) ? changed.at(name) : name; };
  rename_keys(parts.internal_topics, rename);
  for (auto& [name, topic] : parts.internal_topics) topic.name = name;
  rename_keys(parts.repartitioned_tables, rename);
  rename_members(parts.row_table_topics, rename);
  for (auto& [name, node] : parts.nodes) {
    for (std::string& topic : node.source.topics) topic = rename(topic);
    node.sink.topic = rename(node.sink.topic);
  }
}

/// The name that was made without the `gathering_topics` before it, each of which uses up three numbers.
std::string renumber(std::string name, const std::map<std::string, std::int32_t>& gathering_topics) {
  constexpr std::size_t digits = 10;
  const std::size_t at = name.find("-000000");
  if (at == std::string::npos || name.size() <= at + digits) return name;
  std::int32_t number = 0;
  std::from_chars(name.data() + at + 1, name.data() + at + 1 + digits, number);
  const auto earlier = std::ranges::count_if(gathering_topics, [&](const auto& each) { return each.second < number; });
  return name.replace(at + 1, digits, fmt::format("{:010}", number - (3 * earlier)));
}

/// Its filter, sink and source go, and the source's children follow the filter's parent.
void remove_repartition_topic(topology_parts& parts, const std::string& topic) {
  std::string sink;
  std::string source;
  for (const auto& [name, node] : parts.nodes) {
    if (node.sink.topic == topic) sink = name;
    if (std::ranges::count(node.source.topics, topic) > 0) source = name;
  }
  const std::string filter = parts.at(sink).parents.front();
  const std::string parent = parts.at(filter).parents.front();
  const std::vector<std::string> readers = parts.at(source).children;
  for (const std::string& reader : readers) std::ranges::replace(parts.at(reader).parents, source, parent);
  std::vector<std::string>& children = parts.at(parent).children;
  children.insert(std::ranges::find(children, filter), readers.begin(), readers.end());
  for (std::vector<std::string>& together : parts.copartitioned) std::ranges::replace(together, source, parent);
  for (const std::string& node : {source, sink, filter}) remove_node(parts, node);
  parts.internal_topics.erase(topic);
}

/// `optimize` leaves out the changelogs of tables that are read directly.
void plan_again(topology& in) {
  if (in.parts().is_optimized) return in.optimize();
  plan_time_order(in);
}

}  // namespace

void remove_input_copy(topology& in, const std::string& topic) {
  topology_parts& parts = in.parts();
  remove_order_plan(parts);
  const std::string copy = parts.input_copies.at(topic);
  const std::string sink = copy + "-sink";
  const std::string reader = parts.at(sink).parents.front();
  for (auto& [name, node] : parts.nodes) {
    if (std::ranges::count(node.source.topics, copy) > 0) node.source = parts.at(reader).source;
    if (node.table_topic == copy) node.table_topic = topic;
  }
  remove_node(parts, sink);
  remove_node(parts, reader);
  parts.internal_topics.erase(copy);
  parts.row_table_topics.erase(copy);
  if (parts.repartitioned_tables.erase(copy) > 0) parts.topics_loaded_first.insert(topic);
  parts.input_copies.erase(topic);
  parts.reads_inputs_directly = true;
  plan_again(in);
}

void read_all_inputs_directly(topology& in) {
  topology_parts& parts = in.parts();
  while (!parts.input_copies.empty()) remove_input_copy(in, std::string(parts.input_copies.begin()->first));
  if (parts.gathering_topics.empty()) return;
  remove_order_plan(parts);
  const std::map<std::string, std::int32_t> removed = std::exchange(parts.gathering_topics, {});
  for (const auto& [topic, number] : removed) {
    // `optimize` may have merged it into another.
    if (parts.is_internal(topic)) remove_repartition_topic(parts, topic);
  }
  const renaming rename = [&](const std::string& name) { return renumber(name, removed); };
  rename_stores(parts, rename);
  rename_topics(parts, rename);
  rename_keys(parts.derived_names, rename);
  parts.reads_inputs_directly = true;
  plan_again(in);
}

void use_numbered_names(topology& in, const std::function<bool(const std::string& topic)>& is_in_use) {
  topology_parts& parts = in.parts();
  std::map<std::string, std::string> stores;
  std::map<std::string, std::string> topics;
  const auto is_former = [&](const std::string& numbered, const std::string& derived) {
    return is_in_use(numbered) && !is_in_use(derived);
  };
  for (const auto& [numbered, derived] : parts.derived_names) {
    if (parts.stores.contains(derived) && is_former(name_of_changelog(numbered), name_of_changelog(derived)))
      stores[derived] = numbered;
    for (const char* ending : {"", "-repartition"}) {
      if (parts.is_internal(derived + ending) && is_former(numbered + ending, derived + ending))
        topics[derived + ending] = numbered + ending;
    }
  }
  if (stores.empty() && topics.empty()) return;
  remove_order_plan(parts);
  rename_stores(parts, [&](const std::string& name) { return stores.contains(name) ? stores.at(name) : name; });
  rename_topics(parts, [&](const std::string& name) { return topics.contains(name) ? topics.at(name) : name; });
  plan_again(in);
}

void keep_sorting(topology& in, const std::function<bool(const std::string& topic)>& is_in_use) {
  topology_parts& parts = in.parts();
  const auto has_sorted = [&](const node_spec* node) {
    return node->order.waiting_store.empty() && std::ranges::any_of(node->source.topics, [&](const std::string& topic) {
             return is_in_use(name_of_changelog(waiting_store_of(topic)));
           });
  };
  for (auto& [name, node] : parts.nodes) {
    if (node.is_commutative && std::ranges::any_of(ancestors_of(parts, node), has_sorted))
      set_aggregate_order(in, name, true);
  }
}

std::string stored_name_of(const topology_parts& parts, std::string_view name) {
  return rename_prefix(name, [&](const std::string& store) {
    const auto found = parts.stored_names.find(store);
    return found == parts.stored_names.end() ? store : found->second;
  });
}

}  // namespace moldau::streams
