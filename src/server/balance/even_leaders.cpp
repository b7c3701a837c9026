#include <algorithm>
#include <optional>

#include "server/balance/layout.hpp"

namespace moldau::balance {
namespace {

class leader_search {
 public:
  leader_search(layout& of, scope allowed) : layout_(of), movable_(of.brokers().size()), led_(of.brokers().size()) {
    for (std::size_t i = 0; i < of.partitions().size(); ++i) {
      const layout::partition_state& one = of.partitions()[i];
      if (one.replicas.empty()) continue;
      ++led_[one.replicas.front()];
      // A reassignment can't name a broker that isn't registered.
      const bool is_listed =
          std::ranges::all_of(one.replicas, [&](std::size_t at) { return of.brokers()[at].is_listed; });
      if (is_listed && (allowed == scope::everything || one.replicas != one.original)) {
        movable_[one.replicas.front()].insert(key_of(i));
      }
    }
  }

  void run() {
    std::vector<std::size_t> order = layout_.open_brokers();
    do {
      std::ranges::sort(order, {}, [this](std::size_t at) { return std::pair(-led_[at], at); });
    } while (std::ranges::any_of(
        order, [&](std::size_t from) { return led_[from] - led_[order.back()] >= 2 && pass_on_leader(from); }));
  }

 private:
  /// Partitions that move anyway come first.
  using key = std::pair<bool, std::size_t>;

  [[nodiscard]] key key_of(std::size_t partition) const {
    const layout::partition_state& one = layout_.partitions()[partition];
    return {one.replicas == one.original, partition};
  }

  /// Searches breadth first for a broker that leads two fewer; each broker on the way passes one partition on.
  bool pass_on_leader(std::size_t from) {
    std::vector<std::optional<key>> reached_by(led_.size());
    for (std::vector<std::size_t> level{from}; !level.empty();) {
      std::vector<std::size_t> next;
      for (const std::size_t at : level) {
        for (const key& one : movable_[at]) {
          for (const std::size_t other : layout_.partitions()[one.second].replicas) {
            if (other == from || reached_by[other] || !layout_.brokers()[other].is_open) continue;
            reached_by[other] = one;
            next.push_back(other);
          }
          if (next.size() + 1 == layout_.open_brokers().size()) break;
        }
      }
      const auto least = std::ranges::min_element(next, {}, [this](std::size_t at) { return led_[at]; });
      if (least != next.end() && led_[from] - led_[*least] >= 2) {
        for (std::size_t to = *least; to != from;) to = hand_over(*reached_by[to], to);
        return true;
      }
      level = std::move(next);
    }
    return false;
  }

  /// Returns the former leader.
  std::size_t hand_over(key partition, std::size_t to) {
    const std::size_t from = layout_.partitions()[partition.second].replicas.front();
    movable_[from].erase(partition);
    --led_[from];
    layout_.prefer_leader(partition.second, to);
    movable_[to].insert(key_of(partition.second));
    ++led_[to];
    return from;
  }

  layout& layout_;
  /// By broker: the partitions that it leads and may pass on.
  std::vector<std::set<key>> movable_;
  std::vector<std::int64_t> led_;
};

}  // namespace

void even_out_leaders(layout& of, scope allowed) {
  leader_search(of, allowed).run();
}

}  // namespace moldau::balance
