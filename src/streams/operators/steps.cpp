#include "moldau/streams/steps.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <typeinfo>

#include "core/bytes/murmur2.hpp"
#include "moldau/streams/calls.hpp"
#include "streams/operators/empty_groups.hpp"
#include "streams/operators/join_sides.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/operators/skipped_rows.hpp"
#include "streams/state/versioned_store.hpp"
#include "streams/topology/derived_names.hpp"
#include "streams/topology/serde_topics.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

/// Whether a name was made by `next_name` for a stream's step: its topic's nodes get names of their own then.
bool is_numbered(std::string_view name) {
  constexpr std::size_t digits = 10;
  return name.starts_with("KSTREAM") && name.size() > digits && name[name.size() - digits - 1] == '-' &&
         std::ranges::all_of(name.substr(name.size() - digits), [](char c) { return c >= '0' && c <= '9'; });
}

/// Kafka Streams doesn't repartition before a processor either.
void note_changed_key(topology_parts& parts, const std::string& node, const std::vector<std::string>& stores) {
  for (const std::string& store : stores) {
    if (std::ranges::count(parts.globals, store, &global_store_spec::store) == 0)
      parts.stores_after_changed_key.try_emplace(node, store);
  }
}

flow_position add_repartition_topic(const flow_position& from, const std::string& name,
                                    std::optional<std::int32_t> partitions) {
  topology& in = *from.in;
  std::string sink = in.next_name("KSTREAM-SINK-");
  std::string filter = in.next_name("KSTREAM-FILTER-");
  std::string source = in.next_name("KSTREAM-SOURCE-");
  const std::string topic = name + "-repartition";
  if (!is_numbered(usual_name_of(in.parts(), name))) {
    sink = topic + "-sink";
    filter = topic + "-filter";
    source = topic + "-source";
  }
  in.add_internal_topic({.name = topic, .partitions = partitions});
  const auto drops_null_keys = std::make_shared<bool>(true);
  in.add_processor(filter, detail::supply([drops_null_keys](const untyped_record& record, context& here) {
                     if (record.key == nullptr && *drops_null_keys) return here.drop("its key is null");
                     here.forward(record);
                   }),
                   {from.node});
  in.parts().at(filter).drops_null_keys = drops_null_keys;
  in.add_sink(sink, {.topic = topic, .key = from.key, .value = from.value}, {filter});
  in.add_source(source, {.topics = {topic}, .key = from.key, .value = from.value});
  flow_position next = from;
  next.node = source;
  next.key_changed = false;
  return next;
}

}  // namespace

void store_options::apply_to(store_spec& spec) const {
  spec.in_memory = in_memory;
  spec.logged = logged;
  if (history_ms) add_history(spec, *history_ms);
  for (const auto& [setting, value] : topic_settings) spec.chosen_topic_settings[setting] = value;
}

partition_id partition_of_key(bytes_view key, std::int32_t partitions) {
  return partition_id((bytes::murmur2(key) & 0x7fffffff) % partitions);
}

std::string name_step(topology& in, std::string_view prefix, std::string name) {
  std::string next = in.next_name(prefix);
  return name.empty() ? next : name;
}

flow_position read_stream(const std::shared_ptr<topology>& in, source_spec source, std::string name, const void* type) {
  name = name_step(*in, "KSTREAM-SOURCE-", std::move(name));
  const flow_position here{.in = in, .node = name, .key = source.key, .value = source.value};
  std::vector<std::string> topics = source.topics;
  if (topics.size() == 1 && in->parts().input_copies.contains(topics.front()))
    topics.front() = in->parts().input_copies.at(topics.front());
  for (const auto& [other, node] : in->parts().nodes) {
    if (node.kind != node_kind::source || node.source.topics != topics || node.source_type == nullptr) continue;
    if (node.source.pattern != source.pattern) continue;
    if (node.source_type != type) {
      in->add_mistake(fmt::format("topic {} is read as two different types",
                                  source.topics.empty() ? source.pattern : source.topics.front()));
    }
    flow_position same = here;
    same.node = other;
    note_named_serdes(same, true);
    return same;
  }
  in->add_source(name, std::move(source));
  if (const auto added = in->parts().nodes.find(name); added != in->parts().nodes.end()) {
    added->second.source_type = type;
  }
  return here;
}

flow_position add_step(const flow_position& from, std::string_view prefix, std::string name, processor_supplier make,
                       std::vector<std::string> stores) {
  flow_position next = from;
  next.node = name_step(*from.in, prefix, std::move(name));
  if (prefix == "KTABLE-SELECT-") {
    make = regroup_without_skipped_rows(std::move(make), track_empty_groups(*from.in, from.node));
  }
  const bool is_user_processor = prefix.starts_with("KSTREAM-PROCESS");
  topology_parts& parts = from.in->parts();
  if (from.key_changed && is_user_processor) note_changed_key(parts, next.node, stores);
  from.in->add_processor(next.node, std::move(make), {from.node}, std::move(stores));
  if (const auto added = parts.nodes.find(next.node); added != parts.nodes.end()) {
    added->second.is_user_processor = is_user_processor;
  }
  if (is_user_processor) add_ordered_step(from, next.node);
  return next;
}

std::int64_t punctuation_timestamp_ms(context& node, time_kind clock, std::int64_t now_ms) {
  auto* const own = clock == time_kind::wall_clock ? dynamic_cast<operator_context*>(&node) : nullptr;
  return own == nullptr ? now_ms : own->timestamp_for_wall_clock(now_ms);
}

flow_position name_serdes(const flow_position& from, serde_ptr key, serde_ptr value) {
  flow_position out = from;
  const auto type_of = [](const any_serde& serde) -> const std::type_info& { return typeid(serde); };
  out.key_changed |= from.key && type_of(*from.key) != type_of(*key);
  out.key = std::move(key);
  out.value = std::move(value);
  note_named_serdes(out, false);
  return out;
}

flow_position repartition(const flow_position& from, const std::string& name, std::optional<std::int32_t> partitions) {
  flow_position next = add_repartition_topic(from, name, partitions);
  const auto source = from.in->parts().nodes.find(next.node);
  if (source != from.in->parts().nodes.end()) source->second.is_explicit_repartition = true;
  return next;
}

flow_position gather_keys(const flow_position& from, const std::string& name) {
  if (from.key_changed) return add_repartition_topic(from, name, {});
  // Without serdes there can be no topic. The application then warns if it finds a key in two partitions.
  if (gather_merged_keys(*from.in, from.node) || !from.key || !from.value) return from;
  topology_parts& parts = from.in->parts();
  parts.gathering_topics[name + "-repartition"] = parts.next_number;
  return add_repartition_topic(from, name, {});
}

}  // namespace moldau::streams
