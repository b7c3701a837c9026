#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "moldau/client/producer.hpp"
#include "streams/runtime/services/group_layout.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {

/// How the rows of a store are spread over tasks.
struct store_route {
  bool is_global = false;
  std::int32_t subtopology = 0;
  /// The number of tasks that have the store; 1 for a global one.
  std::int32_t tasks = 1;
  /// The number of partitions of the topics that fill it; the highest if they differ.
  std::int32_t key_partitions = 1;
  client::partitioner partitioner = client::partitioner::java;
  /// Why the key alone doesn't tell a row's partition; empty if it does.
  std::string needs_partitioner = {};
};

using store_routes = std::map<std::string, store_route, std::less<>>;

/// The routes of all stores that a node uses. `layout` may be null; `producer` writes the repartition topics.
[[nodiscard]] store_routes route_stores(const application_plan& plan, const group_layout* layout,
                                        const client::producer_options& producer);

}  // namespace moldau::streams
