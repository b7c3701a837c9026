#include "server/coord/min_cost_flow.hpp"

#include <algorithm>
#include <deque>

#include "core/base/assert.hpp"

namespace moldau::coord {

min_cost_flow::node min_cost_flow::add_node() {
  outgoing_.emplace_back();
  return outgoing_.size() - 1;
}

min_cost_flow::edge min_cost_flow::add_edge(node from, node to, std::size_t capacity, std::int64_t cost) {
  MOLDAU_ASSERT(cost >= 0);
  const edge added = arcs_.size();
  arcs_.push_back({.to = to, .room = capacity, .cost = cost});
  arcs_.push_back({.to = from, .room = 0, .cost = -cost});
  outgoing_[from].push_back(added);
  outgoing_[to].push_back(added + 1);
  return added;
}

std::size_t min_cost_flow::solve() {
  std::size_t total = 0;
  while (find_distances()) {
    while (find_levels()) total += push_blocking_flow();
  }
  return total;
}

// Bellman-Ford, because the arcs that take flow back have negative costs.
bool min_cost_flow::find_distances() {
  distances_.assign(outgoing_.size(), INT64_MAX);
  distances_[source] = 0;
  std::vector<bool> is_queued(outgoing_.size());
  for (std::deque<node> queue{source}; !queue.empty(); queue.pop_front()) {
    const node from = queue.front();
    is_queued[from] = false;
    for (const edge index : outgoing_[from]) {
      const arc& out = arcs_[index];
      if (out.room == 0 || distances_[from] + out.cost >= distances_[out.to]) continue;
      distances_[out.to] = distances_[from] + out.cost;
      if (!is_queued[out.to]) queue.push_back(out.to);
      is_queued[out.to] = true;
    }
  }
  return distances_[sink] != INT64_MAX;
}

bool min_cost_flow::is_on_cheapest_path(node from, const arc& out) const {
  return out.room > 0 && distances_[from] + out.cost == distances_[out.to];
}

bool min_cost_flow::find_levels() {
  levels_.assign(outgoing_.size(), SIZE_MAX);
  levels_[source] = 0;
  for (std::deque<node> queue{source}; !queue.empty(); queue.pop_front()) {
    const node from = queue.front();
    for (const edge index : outgoing_[from]) {
      const arc& out = arcs_[index];
      if (levels_[out.to] != SIZE_MAX || !is_on_cheapest_path(from, out)) continue;
      levels_[out.to] = levels_[from] + 1;
      queue.push_back(out.to);
    }
  }
  return levels_[sink] != SIZE_MAX;
}

// One step of Dinic's algorithm.
std::size_t min_cost_flow::push_blocking_flow() {
  std::size_t total = 0;
  std::vector<std::size_t> next_arc(outgoing_.size());
  std::vector<edge> path;
  const auto path_end = [&] { return path.empty() ? source : arcs_[path.back()].to; };
  while (next_arc[source] < outgoing_[source].size()) {
    const node at = path_end();
    if (at == sink) {
      std::size_t units = SIZE_MAX;
      for (const edge index : path) units = std::min(units, arcs_[index].room);
      for (const edge index : path) {
        arcs_[index].room -= units;
        arcs_[index ^ 1U].room += units;
      }
      total += units;
      path.clear();
    } else if (next_arc[at] == outgoing_[at].size()) {
      path.pop_back();
      ++next_arc[path_end()];
    } else if (const edge index = outgoing_[at][next_arc[at]];
               levels_[arcs_[index].to] == levels_[at] + 1 && is_on_cheapest_path(at, arcs_[index])) {
      path.push_back(index);
    } else {
      ++next_arc[at];
    }
  }
  return total;
}

}  // namespace moldau::coord
