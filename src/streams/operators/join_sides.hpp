#pragma once

#include <string>

#include "moldau/streams/joins.hpp"

namespace moldau::streams {

/// The stream as a join needs it: all records of a key in one partition. Joins of one stream share the topic that this
/// may take; a new one is partitioned by the key serde `common`.
[[nodiscard]] flow_position gather_for_join(const flow_position& from, const std::string& name,
                                            const serde_ptr& common);

/// Both sides are read by the same tasks, so their topics need equally many partitions, and one partitioner. With
/// watermarks, the application ensures both.
void copartition(topology& in, const std::string& left_node, const std::string& right_node);

/// With watermarks, brings the equal keys of merged topics to one task. Returns false if a source reads several topics
/// or a pattern, so that the caller has to repartition the node's records.
[[nodiscard]] bool gather_merged_keys(topology& in, const std::string& node);

/// With watermarks, puts this table's rows where the application's partitioner sends their keys.
void partition_for_lookups(topology& in, const std::string& table_node);

/// Results for records without a key: topics before this node let them pass.
void want_null_keys(topology& in, const std::string& node);

}  // namespace moldau::streams
