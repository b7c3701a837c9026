#include "streams/topology/time_order.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "streams/state/replaced_rows.hpp"
#include "streams/state/waiting_records.hpp"
#include "streams/topology/table_loads.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {
namespace {

/// By name, because all instances must add the waits in the same order.
using source_names = std::set<std::string>;

source_names sources_among(const std::set<const node_spec*>& nodes) {
  source_names out;
  for (const node_spec* node : nodes) {
    if (node->kind == node_kind::source) out.insert(node->name);
  }
  return out;
}

bool delays_results(const node_spec* node) {
  return node->result_delay_ms > 0 || !node->suppression_store.empty();
}

/// The topic whose rows the table holds, perhaps filtered or mapped; empty for other tables.
std::string topic_of_rows(const topology_parts& parts, const node_spec& table) {
  if (table.changes_rows) return topic_of_rows(parts, parts.at(table.parents.front()));
  if (!table.table_topic.empty() || table.parents.empty()) return table.table_topic;
  const std::vector<std::string>& topics = parts.at(table.parents.front()).source.topics;
  const bool is_aggregate = table.results || table.windows || table.counts_group_members || !table.time_peers.empty();
  return topics.size() == 1 && !is_aggregate ? topics.front() : std::string();
}

class order_planner {
 public:
  explicit order_planner(topology& of) : in_(of), parts_(of.parts()), loads_(find_table_loads(parts_)) {
    for (const auto& [name, node] : parts_.nodes) {
      if (node.kind == node_kind::source && is_internal(name)) {
        (writers_[name] = sources_among(upstream_of(parts_, node))).erase(name);
      }
      if (!node.joined_table.empty()) table_sides_.merge(ancestors_of(parts_, parts_.at(node.joined_table)));
    }
  }

  void plan() {
    // A wait for a table goes first, since a step's own store can replace the other waits.
    for (const std::string& name : parts_.order) {
      if (!parts_.at(name).joined_table.empty()) plan_join(parts_.at(name));
    }
    if (!parts_.watermark_idle_ms) return;
    for (const source_names& sources : ordered_tables_) order_sources(sources);
    for (const std::string& name : parts_.order) {
      if (parts_.at(name).depends_on_order) plan_step(parts_.at(name));
      if (parts_.at(name).aggregates_in_order) plan_aggregate(parts_.at(name));
    }
    for (const std::string& name : parts_.order) {
      const node_spec& node = parts_.at(name);
      if (node.joins_tables || node.counts_group_members || is_count_in_order(node)) plan_updates(node);
      if (node.kind == node_kind::sink && !parts_.is_internal(node.sink.topic)) plan_output(node);
    }
    for (const auto& [source, writers] : writers_) plan_equal_times(parts_.at(source));
  }

 private:
  /// Empty for a pattern.
  [[nodiscard]] std::string topic_of(const std::string& source) const {
    const std::vector<std::string>& topics = parts_.at(source).source.topics;
    return topics.empty() ? std::string() : topics.front();
  }
  [[nodiscard]] bool is_internal(const std::string& source) const { return parts_.is_internal(topic_of(source)); }
  [[nodiscard]] bool is_loaded(const std::string& source) const {
    return is_loaded_first(parts_, topic_of(source)) || loads_.contains(topic_of(source));
  }
  /// The topic has a table's changes, whose order matters more than their timestamps.
  [[nodiscard]] bool must_keep_order(const std::string& source) const {
    const std::string topic = topic_of(source);
    return is_internal(source) && (parts_.at(source).source.form == value_form::change || is_loaded(source) ||
                                   parts_.row_table_topics.contains(topic) || !topic.ends_with("-repartition"));
  }

  /// Whether the progress of `from` depends on that of `on`: through a topic, or else only through waits for tables.
  [[nodiscard]] bool depends_on(const std::string& from, const std::string& on, bool through_topic) const {
    std::set<std::pair<std::string, bool>> seen;
    for (std::vector<std::pair<std::string, bool>> next{{from, false}}; !next.empty();) {
      const auto [source, has_passed_topic] = next.back();
      next.pop_back();
      if (source == on && has_passed_topic == through_topic) return true;
      if (!seen.emplace(source, has_passed_topic).second) continue;
      for (const auto& [awaited, is_table] : parts_.at(source).order.awaited_sources) {
        if (is_table || through_topic) next.emplace_back(awaited, has_passed_topic);
      }
      if (!through_topic || !writers_.contains(source)) continue;
      for (const std::string& writer : writers_.at(source)) next.emplace_back(writer, true);
    }
    return false;
  }

  /// Returns false if the wait might never end.
  bool add_wait(const std::string& source, const std::string& awaited, bool is_table) {
    if (is_loaded(source) || depends_on(awaited, source, true)) return false;
    // Of two records with one time, one has to go first.
    const bool goes_second = is_table && !depends_on(awaited, source, false);
    parts_.at(source).order.awaited_sources[awaited] |= goes_second;
    return true;
  }

  /// Lets the task take the records of these sources in the order of their time, as far as it can.
  bool order_sources(const source_names& sources) {
    bool is_whole = true;
    for (const std::string& source : sources) {
      if (must_keep_order(source) && !parts_.at(source).order.sorts_by_writer_time) {
        is_whole = false;
        continue;
      }
      if (is_internal(source)) parts_.at(source).order.waiting_store = waiting_store_of(topic_of(source));
      for (const std::string& other : sources) {
        // A source may read several topics.
        if (other != source || parts_.at(source).source.topics.size() != 1) is_whole &= add_wait(source, other, false);
      }
    }
    return is_whole;
  }

  /// The steps that share a store must take their records in one order.
  void order_users_of_stores(const node_spec& step) {
    for (const std::string& store : step.stores) {
      if (std::ranges::count(parts_.globals, store, &global_store_spec::store) > 0) continue;
      source_names sources;
      int users = 0;
      for (const auto& [name, node] : parts_.nodes) {
        if (std::ranges::count(node.stores, store) == 0) continue;
        sources.merge(sources_among(ancestors_of(parts_, node)));
        ++users;
      }
      if (users > 1) order_sources(sources);
    }
  }

  void plan_step(node_spec& step) {
    if (step.is_user_processor) order_users_of_stores(step);
    std::set<const node_spec*> before = ancestors_of(parts_, step);
    before.erase(&step);
    const source_names sources = sources_among(before);
    const bool has_merge = std::ranges::any_of(before, [](const node_spec* each) { return each->parents.size() > 1; });
    const bool has_delay = std::ranges::any_of(before, delays_results);
    // Along one path, final results and a table's changes have an order of their own. A join's buffer sorts by time.
    if (!has_merge &&
        (has_delay || std::ranges::any_of(sources, [&](const auto& each) { return must_keep_order(each); }))) {
      const auto is_sorted = [](const node_spec* each) { return each->has_join_buffer || !delays_results(each); };
      step.order.is_in_order = has_delay && std::ranges::all_of(before, is_sorted);
      return;
    }
    const auto may_hold_records = [&](const node_spec* each) {
      return each->is_user_processor ||
             std::ranges::any_of(each->stores, [&](const auto& store) { return parts_.batch_stores.contains(store); });
    };
    const bool mixes_times = has_delay || (has_merge && std::ranges::any_of(before, may_hold_records));

    std::map<std::string, node_order> plans_before;
    for (const std::string& source : sources) plans_before[source] = parts_.at(source).order;
    step.order.reports_disorder = true;
    step.order.is_in_order = order_sources(sources) && !mixes_times;
    // An interpreter's objects may come back from a serde as other types. A join can't wait for a step's store.
    if (step.order.is_in_order || parts_.interpreter || !step.input_key || !step.input_value ||
        table_sides_.contains(&step)) {
      return;
    }
    for (auto& [source, plan] : plans_before) parts_.at(source).order = std::move(plan);
    step.order.waiting_store = waiting_store_of(step.name);
    step.order.is_in_order = true;
  }

  /// Whether sorting the node's input would delay it by a window, and no `repartition()` behind that window asks for
  /// it.
  [[nodiscard]] bool has_unwanted_delay(const node_spec& node) const {
    const std::set<const node_spec*> upstream = upstream_of(parts_, node);
    std::set<const node_spec*> delays = upstream;
    std::erase_if(delays, [&](const node_spec* each) { return each == &node || !delays_results(each); });
    return !delays.empty() && std::ranges::none_of(upstream, [&](const node_spec* each) {
      return each->is_explicit_repartition && std::ranges::includes(upstream_of(parts_, *each), delays);
    });
  }

  void plan_aggregate(node_spec& aggregate) {
    aggregate.order.reports_disorder = true;
    const std::set<const node_spec*> before = ancestors_of(parts_, aggregate);
    order_sources(sources_among(before));
    const auto is_outer_join = [](const node_spec* each) {
      return each->result_delay_ms > 0 && each->parents.size() > 1 && !each->windows;
    };
    if (!std::ranges::any_of(before, is_outer_join)) return;
    aggregate.order.refusal =
        "follows a left or outer join of streams, whose results are out of order: call repartition() before the "
        "grouping, which sorts them";
  }

  /// A count or a sum gives the same result in any order, but not the same updates, and not in the same sessions or
  /// sliding windows. So it waits only if its windows or a later step with a store can tell the difference.
  [[nodiscard]] bool is_count_in_order(const node_spec& node) const {
    if (!node.results || node.aggregates_in_order) return false;
    if (node.windows && *node.windows->has_final_sessions) return false;
    if (node.windows && node.windows->depends_on_records) return true;
    return std::ranges::any_of(parts_.nodes, [&](const auto& each) {
      const node_spec& later = each.second;
      return &later != &node && !later.stores.empty() && upstream_of(parts_, later).contains(&node);
    });
  }

  /// The last rows of these tables are right in any order, but their updates depend on it.
  void plan_updates(const node_spec& table) {
    const source_names sources = sources_among(ancestors_of(parts_, table));
    // A load ends when its records have been fetched, and no watermark follows the retries of a foreign-key join.
    const auto can_wait = [&](const std::string& source) {
      return !is_loaded(source) && (!is_internal(source) || topic_of(source).ends_with("-repartition"));
    };
    if (has_unwanted_delay(table) || !std::ranges::all_of(sources, can_wait)) return;
    for (const std::string& source : sources) {
      if (!must_keep_order(source)) continue;
      parts_.at(source).order.sorts_by_writer_time = true;
      for (auto& [name, node] : parts_.nodes) node.order.sorts_by_writer_time |= node.sink.topic == topic_of(source);
    }
    order_sources(sources);
  }

  /// Records that only pass a repartition topic reach the output in the order of their time, for its readers.
  void plan_output(const node_spec& sink) {
    const std::set<const node_spec*> before = ancestors_of(parts_, sink);
    const source_names sources = sources_among(before);
    const auto has_state = [](const node_spec* each) { return !each->stores.empty(); };
    if (sources.size() != 1 || !is_internal(*sources.begin()) || std::ranges::any_of(before, has_state)) return;
    if (!has_unwanted_delay(sink)) order_sources(sources);
  }

  /// The results of aggregates, tables and joins of streams may have the time of an earlier record, and must stay in
  /// the order in which they were computed.
  void plan_equal_times(node_spec& source) {
    const auto keeps_times = [](const node_spec* each) {
      return !delays_results(each) && (each->stores.empty() || !each->joined_table.empty() || each->is_user_processor);
    };
    const std::set<const node_spec*> upstream = upstream_of(parts_, source);
    if (source.order.waiting_store.empty() || source.order.sorts_by_writer_time ||
        !std::ranges::all_of(upstream, keeps_times))
      return;
    source.order.keeps_written_order = true;
    for (const node_spec* each : upstream) {
      if (each->kind == node_kind::sink) parts_.at(each->name).order.keeps_written_order = true;
    }
  }

  /// The node that forwards the updates of this store.
  [[nodiscard]] const node_spec& writer_of(const std::string& store) const {
    for (const auto& [name, node] : parts_.nodes) {
      if (node.results && node.results->store == store) return node;
    }
    return parts_.at(*std::ranges::find_if(
        parts_.order, [&](const std::string& name) { return std::ranges::count(parts_.at(name).stores, store) > 0; }));
  }

  void keep_replaced_rows(const store_spec& store) {
    if (parts_.stores.contains(replaced_rows_name(store.name))) return;
    const node_spec& writer = writer_of(store.name);
    in_.add_store(make_replaced_rows_store(store));
    // The last node of a cogroup has no store.
    in_.connect(writer.stores.empty() ? writer.parents.front() : writer.name, replaced_rows_name(store.name));
  }

  enum class row_versions : std::uint8_t { none, all, since_snapshot };

  /// `can_follow_time`: the table's rows depend neither on final results nor on the stream's own records.
  row_versions plan_versions(const store_spec& store, bool can_follow_time, bool is_snapshot) {
    if (store.history_ms) return row_versions::all;
    if (store.kind != store_kind::key_value) return row_versions::none;
    const node_spec& writer = writer_of(store.name);
    const std::string topic = topic_of_rows(parts_, writer);
    const bool is_copy_of_load =
        parts_.topics_loaded_first.contains(topic) || parts_.repartitioned_tables.contains(topic);
    // Programs without watermarks keep the behaviour of Kafka Streams.
    if (!is_copy_of_load && !parts_.watermark_idle_ms) return row_versions::none;
    const auto is_loaded_source = [&](const std::string& source) { return is_loaded(source); };
    if (is_copy_of_load || std::ranges::any_of(sources_among(upstream_of(parts_, writer)), is_loaded_source)) {
      // The earlier rows of a join or an aggregate may be partial results of the snapshot.
      if (topic.empty()) return row_versions::none;
      keep_replaced_rows(store);
      return row_versions::since_snapshot;
    }
    const source_names sources = sources_among(ancestors_of(parts_, writer));
    const auto is_unordered = [&](const std::string& source) { return must_keep_order(source); };
    if (topic.empty() && (!can_follow_time || std::ranges::any_of(sources, is_unordered))) return row_versions::none;
    if (!can_follow_time && !parts_.is_internal(topic)) return row_versions::none;
    keep_replaced_rows(store);
    if (!can_follow_time) return row_versions::since_snapshot;
    ordered_tables_.push_back(sources);
    if (is_snapshot) return row_versions::since_snapshot;
    parts_.stores_with_all_versions.insert(store.name);
    return row_versions::all;
  }

  void plan_join(node_spec& join) {
    if (join.has_join_buffer) return;
    const node_spec& table = parts_.at(join.joined_table);
    const std::set<const node_spec*> table_side = ancestors_of(parts_, table);
    const source_names streams = sources_among(ancestors_of(parts_, join));
    const source_names tables = sources_among(table_side);
    const bool is_delayed = std::ranges::any_of(upstream_of(parts_, table), delays_results);
    const bool shares_source = std::ranges::any_of(tables, [&](const auto& each) { return streams.contains(each); });
    const bool joins_tables = std::ranges::any_of(table_side, &node_spec::joins_tables);
    std::set<row_versions> versions;
    for (const std::string& name : join.stores) {
      const store_spec& store = parts_.stores.at(name);
      // As in Kafka Streams, a join of versioned tables isn't versioned.
      if (store.history_ms && joins_tables) versions.insert(row_versions::none);
      versions.insert(plan_versions(store, !is_delayed && !shares_source, joins_snapshot_of_stream(parts_, join)));
    }
    if (!parts_.watermark_idle_ms) return;
    if (shares_source) ordered_tables_.push_back(streams);
    join.order.reports_later_rows =
        !shares_source && !versions.contains(row_versions::since_snapshot) &&
        std::ranges::none_of(table_side, [](const node_spec* each) { return each->windows.has_value(); });
    for (const std::string& awaited : tables) {
      // A table without versions must not get ahead, and a task reads the users' topics in the order of time anyway.
      if (!is_internal(awaited) && versions.contains(row_versions::none)) continue;
      const bool is_behind_delay = std::ranges::any_of(upstream_of(parts_, parts_.at(awaited)), delays_results);
      for (const std::string& stream : streams) {
        if (stream == awaited) continue;
        // The last windows may never close.
        if (is_behind_delay) {
          join.order.refusal =
              "can't wait for its table, which is computed from delayed results such as those of closed windows: give "
              "the "
              "table a history, and the join a grace period";
        } else if (!add_wait(stream, awaited, true) && !is_loaded(stream)) {
          join.order.refusal =
              "can't wait for its table, which is computed from the stream's own records: call repartition() on the "
              "stream before the join";
        }
      }
    }
  }

  topology& in_;
  topology_parts& parts_;
  std::map<std::string, std::vector<std::string>> loads_;
  /// By the source of an internal topic: the sources whose records lead to that topic.
  std::map<std::string, source_names> writers_;
  /// The nodes whose records reach a joined table.
  std::set<const node_spec*> table_sides_;
  /// The sources of each joined table whose updates must be in order.
  std::vector<source_names> ordered_tables_;
};

}  // namespace

void remove_order_plan(topology_parts& parts) {
  const auto is_planned = [](const store_spec& store) {
    return holds_replaced_rows(store) || holds_waiting_records(store);
  };
  for (auto& [name, node] : parts.nodes) {
    node.order = {};
    std::erase_if(node.stores, [&](const std::string& store) { return is_planned(parts.stores.at(store)); });
  }
  std::erase_if(parts.stores, [&](const auto& each) { return is_planned(each.second); });
  parts.stores_with_all_versions.clear();
}

void plan_time_order(topology& of) {
  topology_parts& parts = of.parts();
  const bool has_loads = !parts.topics_loaded_first.empty() || !parts.repartitioned_tables.empty();
  if (!parts.mistakes.empty() || (!parts.watermark_idle_ms && !has_loads)) return;
  remove_order_plan(parts);
  order_planner(of).plan();
  for (const auto& [name, node] : parts.nodes) {
    if (node.order.waiting_store.empty()) continue;
    of.add_store(make_waiting_records(node.order.waiting_store));
    of.connect(name, node.order.waiting_store);
  }
}

void add_ordered_step(const flow_position& from, const std::string& node) {
  const auto added = from.in->parts().nodes.find(node);
  if (added == from.in->parts().nodes.end()) return;
  added->second.depends_on_order = true;
  added->second.input_key = from.key;
  added->second.input_value = from.value;
  plan_time_order(*from.in);
}

void set_aggregate_order(topology& in, const std::string& node, bool depends_on_order) {
  const auto added = in.parts().nodes.find(node);
  if (added == in.parts().nodes.end()) return;
  added->second.aggregates_in_order = depends_on_order;
  plan_time_order(in);
}

}  // namespace moldau::streams
