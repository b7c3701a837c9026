#include "progress.hpp"

#include "data/json.hpp"

namespace moldau::connectors::iceberg {

source_position position_in(const table_progress& all, const source_partition& partition) {
  const auto found = all.find(partition);
  return found == all.end() ? source_position() : found->second;
}

std::string progress_summary_key(std::string_view connector) {
  return "moldau.connect.offsets." + std::string(connector);
}

std::string progress_property(std::string_view connector, std::string_view branch) {
  return progress_summary_key(connector) + "@" + std::string(branch);
}

std::string progress_text(const table_progress& of) {
  std::string out = "{";
  const std::string* topic = nullptr;
  for (const auto& [partition, position] : of) {
    if (topic != nullptr && *topic == partition.first) {
      out += ",";
    } else {
      if (topic != nullptr) out += "},";
      data::append_json_string(out, partition.first);
      out += ":{";
    }
    topic = &partition.first;
    const std::string offset = std::to_string(position.next_offset);
    out.append("\"").append(std::to_string(partition.second)).append("\":");
    out += position.generation == 0 ? offset : "[" + offset + "," + std::to_string(position.generation) + "]";
  }
  return out + (topic == nullptr ? "}" : "}}");
}

result<void> add_older_progress(table_progress& to, std::string_view text) {
  const auto damaged = [&] { return fatal("The stored offsets are damaged: " + std::string(text.substr(0, 200))); };
  const auto json = data::parse_json(text);
  if (!json || json->kind() != value_kind::map) return damaged();
  for (std::size_t i = 0; i < json->map_size(); ++i) {
    const value& partitions = json->map_value(i);
    if (partitions.kind() != value_kind::map) return damaged();
    for (std::size_t k = 0; k < partitions.map_size(); ++k) {
      const auto number = connect::detail::parse<std::int32_t>(partitions.map_key(k).text());
      const value& entry = partitions.map_value(k);
      const bool is_pair = entry.items().size() == 2;
      const value& offset = is_pair ? entry.items()[0] : entry;
      if (!number || offset.kind() != value_kind::int64 || offset.integer() < 0) return damaged();
      to.try_emplace({std::string(json->map_key(i).text()), *number},
                     source_position{offset.integer(), is_pair ? entry.items()[1].integer() : 0});
    }
  }
  return {};
}

}  // namespace moldau::connectors::iceberg
