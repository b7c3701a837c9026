#include "progress.hpp"

#include <algorithm>
#include <span>

#include "core/values/json.hpp"

namespace moldau::connectors::iceberg {
namespace {

std::string progress_json(const table_progress& of, value (*entry_of)(const source_position&)) {
  std::vector<value::entry> topics;
  for (auto at = of.begin(); at != of.end();) {
    const std::string& topic = at->first.first;
    std::vector<value::entry> partitions;
    for (; at != of.end() && at->first.first == topic; ++at) {
      partitions.emplace_back(std::to_string(at->first.second), entry_of(at->second));
    }
    topics.emplace_back(topic, value::map(partitions));
  }
  return values::to_json(value::map(topics));
}

void add_position_details(source_position& to, std::span<const value> details) {
  // An earlier release moves the position and leaves the property with the details as it is.
  if (details.size() < 6 || details[0].integer() != to.next_offset || details[1].integer() != to.generation) return;
  to.topic_id = details[2].text();
  if (!details[3].is_null()) to.last_timestamp_ms = details[3].integer();
  to.missing_until = details[4].integer();
  to.sequence_number = details[5].integer();
}

}  // namespace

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

std::string progress_details_key(std::string_view progress_key) {
  return "moldau.connect.records." + std::string(progress_key.substr(progress_summary_key("").size()));
}

std::string partition_text(const source_partition& partition) {
  return partition.first + "-" + std::to_string(partition.second);
}

void store_progress(connect::properties& to, const std::string& key, const table_progress& of) {
  to[key] = progress_json(of, [](const source_position& one) {
    return one.generation == 0 ? value(one.next_offset) : value::array({one.next_offset, one.generation});
  });
  to[progress_details_key(key)] = progress_json(of, [](const source_position& one) {
    return value::array({one.next_offset, one.generation, one.topic_id,
                         one.last_timestamp_ms ? value(*one.last_timestamp_ms) : value(), one.missing_until,
                         one.sequence_number});
  });
}

result<table_progress> read_progress(const value& from, const std::string& key) {
  table_progress out;
  if (from.find(key) == nullptr) return out;
  const std::string_view text = from[key].text();
  const auto damaged = [&] { return fatal("The stored offsets are damaged: " + std::string(text.substr(0, 200))); };
  const auto json = values::parse_json(text);
  if (!json || json->kind() != value_kind::map) return damaged();
  const value details = values::parse_json(from[progress_details_key(key)].text()).value_or(value());
  for (std::size_t i = 0; i < json->map_size(); ++i) {
    const std::string_view topic = json->map_key(i).text();
    const value& partitions = json->map_value(i);
    if (partitions.kind() != value_kind::map) return damaged();
    const value& topic_details = details[topic];
    for (std::size_t k = 0; k < partitions.map_size(); ++k) {
      const auto number = connect::detail::parse<std::int32_t>(partitions.map_key(k).text());
      const value& entry = partitions.map_value(k);
      const bool is_pair = entry.items().size() == 2;
      const value& offset = is_pair ? entry.items()[0] : entry;
      if (!number || offset.kind() != value_kind::int64 || offset.integer() < 0) return damaged();
      source_position position{offset.integer(), is_pair ? entry.items()[1].integer() : 0};
      add_position_details(position, topic_details[partitions.map_key(k).text()].items());
      out.try_emplace({std::string(topic), *number}, std::move(position));
    }
  }
  return out;
}

void add_property_progress(table_progress& to, const table_progress& property, std::int64_t oldest_sequence_number) {
  for (const auto& [partition, latest] : property) {
    const auto [entry, is_new] = to.try_emplace(partition, latest);
    source_position& held = entry->second;
    const bool is_unknown = latest.missing_until == unknown_offset;
    const std::int64_t reached = std::max(latest.next_offset, latest.missing_until);
    if (is_new) {
      // Its snapshot has expired, unless it is too new for that.
      if (oldest_sequence_number == 0 || latest.sequence_number < oldest_sequence_number) continue;
      const bool has_whole_history = oldest_sequence_number == 1;
      held = {.generation = latest.generation,
              .topic_id = latest.topic_id,
              .missing_until = has_whole_history && !is_unknown ? reached : unknown_offset};
    } else if (latest.generation > held.generation || (is_unknown && latest.generation == held.generation)) {
      held.missing_until = unknown_offset;
    } else if (latest.generation == held.generation && reached > held.next_offset) {
      held.missing_until = std::max(held.missing_until, reached);
    }
  }
}

}  // namespace moldau::connectors::iceberg
