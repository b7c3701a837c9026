// A local search. Steps for bytes bring a broker nearer to the band around the mean; steps for counts take none further
// from it. So the search ends, and finds nothing to do in its own result.
#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <optional>
#include <tuple>

#include "server/balance/layout.hpp"

namespace moldau::balance {
namespace {

/// Smaller differences aren't worth a move.
constexpr std::int64_t band_bytes_min = std::int64_t{64} * 1024;
/// A step must narrow the gap by this share of the bytes that it copies.
constexpr std::int64_t copied_per_gain_max = 20;
/// How many replicas of the lighter broker are tried for a swap.
constexpr int swap_candidates_max = 64;

class replica_search {
 public:
  replica_search(layout& of, const options& with, scope allowed) : layout_(of), allowed_(allowed) {
    for (const std::size_t at : of.open_brokers()) {
      mean_weight_ += broker(at).weight;
      mean_count_ += static_cast<double>(broker(at).count());
    }
    mean_weight_ /= std::ssize(of.open_brokers());
    mean_count_ /= static_cast<double>(of.open_brokers().size());
    band_ = std::max(static_cast<std::int64_t>(static_cast<double>(mean_weight_) * with.tolerance / 2), band_bytes_min);
  }

  bool run() {
    const auto by_count = [this](std::size_t at) { return std::tuple(broker(at).count(), broker(at).weight, at); };
    const auto by_weight = [this](std::size_t at) { return std::tuple(broker(at).weight, broker(at).count(), at); };
    for (bool has_changed = true; has_changed;) {
      has_changed = repeat(by_count, &replica_search::step_for_counts);
      if (repeat(by_weight, &replica_search::step_for_bytes)) has_changed = true;
    }
    return std::ranges::all_of(layout_.open_brokers(),
                               [this](std::size_t at) { return std::abs(excess(at)) <= band_; });
  }

 private:
  using step = bool (replica_search::*)(std::size_t from, std::size_t to);

  [[nodiscard]] const layout::broker_state& broker(std::size_t at) const { return layout_.brokers()[at]; }
  [[nodiscard]] std::int64_t weight_of(std::size_t partition) const { return layout_.partitions()[partition].weight; }
  [[nodiscard]] std::int64_t excess(std::size_t at) const { return broker(at).weight - mean_weight_; }

  /// Takes steps between the most unequal brokers that allow one. A pair that has failed waits for the next call.
  template <typename Rank>
  bool repeat(const Rank& rank, step take) {
    std::vector<std::size_t> order = layout_.open_brokers();
    const std::size_t size = layout_.brokers().size();
    std::vector<bool> has_failed(size * size);
    const auto take_one = [&] {
      std::ranges::sort(order, {}, rank);
      for (std::size_t distance = order.size() - 1; distance > 0; --distance) {
        for (std::size_t low = 0; low + distance < order.size(); ++low) {
          const std::size_t from = order[low + distance];
          const std::size_t to = order[low];
          if (has_failed[from * size + to]) continue;
          if ((this->*take)(from, to)) return true;
          has_failed[from * size + to] = true;
        }
      }
      return false;
    };
    bool has_changed = false;
    while (take_one()) has_changed = true;
    return has_changed;
  }

  [[nodiscard]] bool may_move(std::size_t partition, std::size_t from, std::size_t to) const {
    if (layout_.holds(to, partition) || !layout_.has_room(to, partition)) return false;
    if (!layout_.partitions()[partition].source->has_leader) return false;
    if (allowed_ == scope::only_changed && layout_.held_before(from, partition)) return false;
    return broker(from).rack == broker(to).rack ||
           layout_.in_rack_of(to, partition) < layout_.in_rack_of(from, partition);
  }

  /// The movable partition whose weight is in [least, most] and nearest to `ideal`.
  [[nodiscard]] std::optional<std::size_t> nearest(std::size_t from, std::size_t to, std::int64_t ideal,
                                                   std::int64_t least, std::int64_t most) const {
    if (least > most) return std::nullopt;
    ideal = std::clamp(ideal, least, most);
    const auto& held = broker(from).held;
    auto above = held.lower_bound({ideal, 0});
    auto below = std::make_reverse_iterator(above);
    for (;;) {
      const bool has_above = above != held.end() && above->first <= most;
      const bool has_below = below != held.rend() && below->first >= least;
      if (!has_above && !has_below) return std::nullopt;
      const bool goes_up = has_above && (!has_below || above->first - ideal <= ideal - below->first);
      const std::size_t partition = goes_up ? (above++)->second : (below++)->second;
      if (may_move(partition, from, to)) return partition;
    }
  }

  bool step_for_counts(std::size_t from, std::size_t to) {
    if (broker(from).count() - broker(to).count() < 2) return false;
    const std::int64_t most =
        std::max({excess(from) - excess(to), std::min(excess(from) + band_, band_ - excess(to)), std::int64_t{0}});
    // The size with which both brokers reach the mean of the bytes when they reach the mean of the counts.
    const double replicas = std::max(static_cast<double>(broker(from).count()) - mean_count_, 1.0) +
                            std::max(mean_count_ - static_cast<double>(broker(to).count()), 1.0);
    const auto ideal = static_cast<std::int64_t>(static_cast<double>(excess(from) - excess(to)) / replicas);
    const auto partition = nearest(from, to, ideal, 0, most);
    if (partition) layout_.move_replica(*partition, from, to);
    return partition.has_value();
  }

  bool step_for_bytes(std::size_t from, std::size_t to) {
    const std::int64_t gap = excess(from) - excess(to);
    if (gap <= band_ || (excess(from) <= band_ && excess(to) >= -band_)) return false;
    const std::int64_t ideal = std::min(gap / 2, std::max(std::min(excess(from), -excess(to)), band_));
    const auto single = nearest(from, to, ideal, 1, gap - gap / copied_per_gain_max);
    // A swap keeps the counts as they are.
    const bool evens_counts = single && broker(from).count() > broker(to).count();
    if (!evens_counts && swap_replicas(from, to, gap, ideal)) return true;
    if (single) layout_.move_replica(*single, from, to);
    return single.has_value();
  }

  /// How many more bytes the plan copies with this move; negative if it takes an earlier one back.
  [[nodiscard]] std::int64_t cost(std::size_t partition, std::size_t from, std::size_t to) const {
    return weight_of(partition) *
           ((layout_.held_before(to, partition) ? 0 : 1) - (layout_.held_before(from, partition) ? 0 : 1));
  }

  bool swap_replicas(std::size_t from, std::size_t to, std::int64_t gap, std::int64_t ideal) {
    // The score, the partition that goes to `to`, and the one that comes back.
    std::optional<std::tuple<std::int64_t, std::size_t, std::size_t>> best;
    int tried = 0;
    for (const auto& [weight, back] : broker(to).held) {
      if (!may_move(back, to, from)) continue;
      if (++tried > swap_candidates_max) break;
      const std::int64_t margin = (2 * weight + ideal) / copied_per_gain_max + 1;
      const auto out = nearest(from, to, weight + ideal, weight + margin, weight + gap - margin);
      if (!out) continue;
      const std::int64_t miss = std::abs(weight_of(*out) - weight - ideal);
      const std::tuple found(miss + (cost(*out, from, to) + cost(back, to, from)) / 4, *out, back);
      if (!best || found < *best) best = found;
    }
    if (!best) return false;
    layout_.move_replica(std::get<1>(*best), from, to);
    layout_.move_replica(std::get<2>(*best), to, from);
    return true;
  }

  layout& layout_;
  scope allowed_;
  std::int64_t mean_weight_ = 0;
  double mean_count_ = 0;
  /// Half of the tolerance: how far a broker may be from the mean.
  std::int64_t band_ = 0;
};

}  // namespace

bool even_out_replicas(layout& of, const options& with, scope allowed) {
  return of.open_brokers().size() < 2 || replica_search(of, with, allowed).run();
}

}  // namespace moldau::balance
