#include "server/balance/layout.hpp"

#include <algorithm>
#include <functional>
#include <limits>
#include <tuple>

#include "core/base/assert.hpp"

namespace moldau::balance {
namespace {

/// Partitions of equal size are taken in this order, so that each topic gives up a share of its partitions.
std::uint64_t scatter(const topic_partition& name) {
  constexpr std::uint64_t odd = 0x9e3779b97f4a7c15;
  auto out = static_cast<std::uint64_t>(name.partition.value());
  for (const char c : name.topic) out = (out ^ (out >> 29U) ^ static_cast<unsigned char>(c)) * odd;
  return out;
}

std::int64_t room_of(const disk_space& disk, const options& with) {
  const std::int64_t kept = std::max(disk.total_bytes / 100 * with.keep_free_percent, reserved_bytes(disk.total_bytes));
  return std::max<std::int64_t>(disk.usable_bytes - kept, 0);
}

/// Each disk keeps its own share free.
void set_room(layout::broker_state& to, const broker& of, const options& with) {
  if (!of.space || of.file_systems.empty()) {
    to.room_bytes = of.space ? room_of(*of.space, with) : std::numeric_limits<std::int64_t>::max() / 2;
    to.replica_bytes_max = to.room_bytes;
    return;
  }
  // `space` also lacks the bytes that moves in progress will take.
  to.room_bytes = of.space->usable_bytes;
  for (const disk_space& disk : of.file_systems) {
    to.room_bytes -= disk.usable_bytes - room_of(disk, with);
    to.replica_bytes_max = std::max(to.replica_bytes_max, room_of(disk, with));
  }
}

}  // namespace

layout::layout(const cluster& of, const options& with, const std::set<broker_id>& leaving) {
  std::map<broker_id, const broker*> known;
  for (const broker& one : of.brokers) known[one.id] = &one;
  for (const partition& one : of.partitions) {
    for (const broker_id id : one.replicas) known.try_emplace(id, nullptr);
  }
  std::map<broker_id, std::size_t> index;
  std::map<std::string, std::size_t> racks;
  for (const auto& [id, listed] : known) {
    const std::size_t at = index[id] = brokers_.size();
    broker_state& to = brokers_.emplace_back();
    to.id = id;
    to.rack = listed == nullptr ? at : racks.try_emplace(listed->rack, at).first->second;
    if (listed == nullptr) continue;
    to.is_listed = true;
    to.is_up = listed->is_up;
    to.is_open = listed->is_up && !listed->is_cordoned && !leaving.contains(id);
    set_room(to, *listed, with);
    if (to.is_open) open_.push_back(at);
  }
  std::vector<std::pair<std::uint64_t, const partition*>> order;
  order.reserve(of.partitions.size());
  for (const partition& one : of.partitions) order.emplace_back(scatter(one.name), &one);
  std::ranges::sort(order, [](const auto& a, const auto& b) {
    return std::tie(a.first, a.second->name) < std::tie(b.first, b.second->name);
  });
  for (const auto& [rank, one] : order) {
    MOLDAU_ASSERT(one->size_bytes >= 0);
    partition_state& to = partitions_.emplace_back();
    to.source = one;
    to.weight = one->size_bytes;
    for (const broker_id id : one->replicas) to.original.push_back(index.at(id));
    to.replicas = to.original;
  }
  cap_weights();
  for (std::size_t i = 0; i < partitions_.size(); ++i) {
    for (const std::size_t at : partitions_[i].replicas) account(i, at, 1);
  }
}

void layout::cap_weights() {
  std::vector<std::pair<std::int64_t, std::int64_t>> by_size;
  std::int64_t bytes = 0;
  for (const partition_state& one : partitions_) {
    by_size.emplace_back(one.weight, std::ssize(one.replicas));
    bytes += one.weight * std::ssize(one.replicas);
  }
  std::ranges::sort(by_size, std::greater());
  // Each replica above the share takes a broker for itself, which lowers the share of the remaining brokers.
  std::int64_t sharing = std::ssize(open_);
  if (sharing == 0) return;
  std::int64_t cap = std::numeric_limits<std::int64_t>::max();
  for (const auto& [size, copies] : by_size) {
    if (size <= bytes / sharing || copies >= sharing) break;
    bytes -= size * copies;
    sharing -= copies;
    cap = bytes / sharing;
  }
  for (partition_state& one : partitions_) one.weight = std::min(one.weight, cap);
}

bool layout::holds(std::size_t broker, std::size_t partition) const {
  return std::ranges::count(partitions_[partition].replicas, broker) > 0;
}

bool layout::held_before(std::size_t broker, std::size_t partition) const {
  return std::ranges::count(partitions_[partition].original, broker) > 0;
}

bool layout::has_room(std::size_t broker, std::size_t partition) const {
  // Even an empty partition doesn't go to a full disk: it may grow.
  const std::int64_t room = std::min(brokers_[broker].room_bytes, brokers_[broker].replica_bytes_max);
  return held_before(broker, partition) || room > partitions_[partition].source->size_bytes;
}

std::size_t layout::in_rack_of(std::size_t broker, std::size_t partition) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      partitions_[partition].replicas, [&](std::size_t at) { return brokers_[at].rack == brokers_[broker].rack; }));
}

std::optional<std::size_t> layout::best_target(std::size_t partition, std::optional<std::size_t> replaced) const {
  const bool is_empty = partitions_[partition].weight == 0;
  const auto rank = [&](std::size_t at) {
    const broker_state& one = brokers_[at];
    const bool takes_place = replaced && brokers_[*replaced].rack == one.rack;
    return std::tuple(in_rack_of(at, partition) - (takes_place ? 1 : 0), is_empty ? 0 : one.weight, one.count());
  };
  std::optional<std::size_t> best;
  for (const std::size_t at : open_) {
    if (!holds(at, partition) && has_room(at, partition) && (!best || rank(at) < rank(*best))) best = at;
  }
  return best;
}

void layout::account(std::size_t partition, std::size_t broker, int sign) {
  const partition_state& moved = partitions_[partition];
  broker_state& at = brokers_[broker];
  at.weight += sign * moved.weight;
  if (!held_before(broker, partition)) at.room_bytes -= sign * moved.source->size_bytes;
  if (sign > 0) {
    at.held.emplace(moved.weight, partition);
  } else {
    at.held.erase({moved.weight, partition});
  }
}

void layout::move_replica(std::size_t partition, std::size_t from, std::size_t to) {
  MOLDAU_ASSERT(holds(from, partition) && !holds(to, partition) && brokers_[to].is_open && has_room(to, partition));
  partition_state& moved = partitions_[partition];
  *std::ranges::find(moved.replicas, from) = to;
  // Replicas that have only changed places with one another needn't be reordered.
  if (std::ranges::is_permutation(moved.replicas, moved.original)) moved.replicas = moved.original;
  account(partition, from, -1);
  account(partition, to, 1);
}

void layout::add_replica(std::size_t partition, std::size_t to) {
  MOLDAU_ASSERT(!holds(to, partition) && brokers_[to].is_open && has_room(to, partition));
  partitions_[partition].replicas.push_back(to);
  account(partition, to, 1);
}

void layout::remove_replica(std::size_t partition, std::size_t from) {
  MOLDAU_ASSERT(holds(from, partition) && partitions_[partition].replicas.size() > 1);
  std::erase(partitions_[partition].replicas, from);
  account(partition, from, -1);
}

void layout::prefer_leader(std::size_t partition, std::size_t leader) {
  MOLDAU_ASSERT(holds(leader, partition));
  std::vector<std::size_t>& replicas = partitions_[partition].replicas;
  std::iter_swap(replicas.begin(), std::ranges::find(replicas, leader));
}

void layout::restore(std::size_t partition) {
  partition_state& one = partitions_[partition];
  for (const std::size_t at : one.replicas) account(partition, at, -1);
  one.replicas = one.original;
  for (const std::size_t at : one.replicas) account(partition, at, 1);
}

plan layout::to_plan() const {
  plan out;
  for (const broker_state& one : brokers_) out.brokers.push_back({.id = one.id});
  for (const partition_state& one : partitions_) {
    const auto add_load = [&](const std::vector<std::size_t>& replicas, load broker_load::* when) {
      for (const std::size_t at : replicas) {
        load& to = out.brokers[at].*when;
        to.bytes += one.source->size_bytes;
        ++to.replicas;
        if (at == replicas.front()) ++to.leaders;
      }
    };
    add_load(one.original, &broker_load::before);
    add_load(one.replicas, &broker_load::after);
    if (one.replicas == one.original) continue;
    move& to = out.moves.emplace_back(
        move{.name = one.source->name, .from = one.source->replicas, .size_bytes = one.source->size_bytes});
    for (const std::size_t at : one.replicas) to.to.push_back(brokers_[at].id);
  }
  std::ranges::sort(out.moves, [](const move& a, const move& b) {
    return std::tie(b.size_bytes, a.name) < std::tie(a.size_bytes, b.name);
  });
  return out;
}

}  // namespace moldau::balance
