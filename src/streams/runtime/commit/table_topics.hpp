#pragma once

#include <optional>
#include <string>
#include <vector>

#include "streams/runtime/commit/task_commit.hpp"
#include "streams/topology/topology_parts.hpp"

/// Notices that a table's topic has been replaced while its stores still have the old topic's rows.
///
/// Commits name the topics. A re-created topic is known by its missing offsets, which the brokers delete with a topic.
/// Its id wouldn't do, because a mirror or a restored backup has the same rows under another id.
namespace moldau::streams {

/// For `store_facts::table_topics`.
[[nodiscard]] std::vector<name_id> find_table_topic_ids(const topology_parts& parts, const store_spec& store);

struct replaced_topic {
  std::string store;
  std::string topic;
  /// The name is the same as before.
  bool is_recreated = false;
};

/// The first such store in the order of the steps. Commits that accept a loss of state don't count.
[[nodiscard]] std::optional<replaced_topic> find_replaced_topic(const topology_parts& parts,
                                                                const group_commits& commits);

}  // namespace moldau::streams
