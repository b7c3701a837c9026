#pragma once

#include <map>
#include <string>
#include <vector>

#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// The internal topics that tasks read before their other inputs: those of the tables with `load_first`, and those
/// through which only such tables reach a join with a stream.
///
/// Each has its stages: all topics that lead to it, upstream ones first. So a topic has more stages than any of its
/// stages has, and tasks that load their topics in that order can't wait for one another.
[[nodiscard]] std::map<std::string, std::vector<std::string>> find_table_loads(const topology_parts& parts);

/// For a join of a stream with a table: with watermarks, calls `load_first` for the topics that the table's rows come
/// from.
void load_joined_table_first(topology& in, const std::string& stream_node, const std::string& table_node);

/// Whether this is the input topic of a table with `load_first`.
[[nodiscard]] bool is_loaded_first(const topology_parts& parts, const std::string& topic);

/// Whether a join in the sub-topology of these sources looks up the records of `stream` in a table that `table` feeds.
/// Null stands for any source.
[[nodiscard]] bool is_joined(const topology_parts& parts, const node_spec* stream, const node_spec* table);

/// Whether the table of this join is one that `to_table` has made of a stream, and is loaded
/// first. Such a table stays in the order of time, and its watermark holds the join's stream until its snapshot has
/// ended.
[[nodiscard]] bool joins_snapshot_of_stream(const topology_parts& parts, const node_spec& join);

/// Whether the source has the records of such a table, and can end its snapshot while the streams wait.
[[nodiscard]] bool reads_snapshot_of_stream(const topology_parts& parts, const node_spec& source);

/// Whether the store is that of a table which is loaded first, and gives later rows only as
/// `leading_table::limit_later_rows` says. Programs without watermarks get the newest row.
[[nodiscard]] bool limits_later_rows(const topology_parts& parts, const std::string& store);

}  // namespace moldau::streams
