#include "streams/rows/row_sources.hpp"

#include <utility>

#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

flow_position add_row_stream(const std::shared_ptr<topology>& in, const row_topic& from, std::string name) {
  flow_position at = read_stream(in, from.topic, std::move(name), from.value->value_type());
  at.key = from.key;
  at.value = from.value;
  // The connector chose the partition by other bytes, which include the key's schema.
  at.key_changed = true;
  return at;
}

table_position add_row_table(const std::shared_ptr<topology>& in, const row_topic& from, const store_options& store) {
  const std::string& name = store.name.empty() ? from.topic.topics.front() : store.name;
  in->parts().row_table_topics.insert(name + "-repartition");
  in->parts().table_topics.try_emplace(from.topic.topics.front());
  if (from.load_first.value_or(!from.topic.timestamp_of && !store.history_ms)) {
    in->parts().repartitioned_tables[name + "-repartition"] = from.topic.topics.front();
  }
  return stream_to_table(repartition(add_row_stream(in, from, {}), name), store);
}

table_position add_global_row_table(const std::shared_ptr<topology>& in, const row_topic& from,
                                    const store_options& store) {
  source_spec decoded = from.topic;
  decoded.key = from.key;
  decoded.value = from.value;
  table_position out = read_global_table(in, std::move(decoded), store);
  // Only the source node decodes: the store holds plain rows.
  for (auto& [name, node] : in->parts().nodes) {
    if (node.kind == node_kind::source && node.source.topics == from.topic.topics) node.source = from.topic;
  }
  return out;
}

}  // namespace moldau::streams
