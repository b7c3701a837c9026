#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace moldau::coord {

/// A maximum flow of the least cost, by the primal-dual method. It needs one round for each distinct cost of a path, so
/// it is quick where edges have few distinct costs. The result depends only on the order of the calls.
class min_cost_flow {
 public:
  using node = std::size_t;
  using edge = std::size_t;
  static constexpr node source = 0;
  static constexpr node sink = 1;

  [[nodiscard]] node add_node();
  /// `cost` is for each unit, and must not be negative.
  edge add_edge(node from, node to, std::size_t capacity, std::int64_t cost = 0);

  /// Returns the units that reach the sink.
  std::size_t solve();
  [[nodiscard]] std::size_t flow_on(edge which) const { return arcs_[which ^ 1U].room; }

 private:
  /// An edge has two arcs, at an even index and at the next. The second one takes flow back.
  struct arc {
    node to;
    std::size_t room;
    std::int64_t cost;
  };

  /// Both return whether the sink can be reached.
  bool find_distances();
  bool find_levels();
  [[nodiscard]] bool is_on_cheapest_path(node from, const arc& out) const;
  std::size_t push_blocking_flow();

  std::vector<arc> arcs_;
  std::vector<std::vector<edge>> outgoing_ = {{}, {}};
  std::vector<std::int64_t> distances_;
  std::vector<std::size_t> levels_;
};

}  // namespace moldau::coord
