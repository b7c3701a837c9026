#include "server/balance/plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <functional>
#include <numeric>
#include <string_view>
#include <tuple>

#include "server/balance/layout.hpp"

namespace moldau::balance {
namespace {

std::unexpected<error> impossible(std::string why) {
  return fail(errc::invalid_replica_assignment, std::move(why));
}

/// Large partitions are placed first, so that the small ones can even out the rest.
std::vector<std::size_t> largest_first(const layout& of) {
  std::vector<std::size_t> out(of.partitions().size());
  std::iota(out.begin(), out.end(), std::size_t{0});
  std::ranges::sort(out, {}, [&](std::size_t i) { return std::pair(-of.partitions()[i].source->size_bytes, i); });
  return out;
}

/// Chooses the broker for a new replica of a partition that shall have `factor` of them.
result<std::size_t> place_replica(const layout& in, const options& with, std::size_t index, std::size_t factor,
                                  std::optional<std::size_t> replaced) {
  const partition& placed = *in.partitions()[index].source;
  const std::string name = format_partition(placed.name);
  if (!placed.has_leader) {
    return impossible(fmt::format("{} has no leader to copy from: start one of its brokers first", name));
  }
  if (const auto target = in.best_target(index, replaced)) return *target;
  if (std::ranges::all_of(in.open_brokers(), [&](std::size_t at) { return in.holds(at, index); })) {
    return impossible(
        fmt::format("{} needs {} replica(s), but only {} broker(s) that run and aren't cordoned can hold one: add a "
                    "broker first",
                    name, factor, in.open_brokers().size()));
  }
  return impossible(fmt::format("no broker has room for {} ({}) if {} % of each disk stay free", name,
                                format_bytes(placed.size_bytes), with.keep_free_percent));
}

/// Calls `change` for each partition, then evens out the new replicas and their leaders.
result<plan> plan_each(layout& in, const options& with, const std::function<result<void>(std::size_t)>& change) {
  std::size_t skipped = 0;
  std::string first_obstacle;
  for (const std::size_t index : largest_first(in)) {
    const auto done = change(index);
    if (done) continue;
    if (!with.skips_impossible) return std::unexpected(done.error());
    in.restore(index);
    if (skipped++ == 0) first_obstacle = done.error().message;
  }
  even_out_replicas(in, with, scope::only_changed);
  even_out_leaders(in, scope::only_changed);
  plan out = in.to_plan();
  if (skipped > 0) out.notes.push_back(fmt::format("{} partition(s) can't move: {}", skipped, first_obstacle));
  const auto racks_of = [&](const std::vector<std::size_t>& replicas) {
    std::set<std::size_t> racks;
    for (const std::size_t at : replicas) {
      if (in.brokers()[at].is_listed) racks.insert(in.brokers()[at].rack);
    }
    return racks.size();
  };
  const auto narrowed = std::ranges::count_if(in.partitions(), [&](const layout::partition_state& one) {
    return one.replicas != one.original && racks_of(one.replicas) < racks_of(one.original);
  });
  if (narrowed > 0) out.notes.push_back(fmt::format("{} partition(s) will be in fewer racks than before", narrowed));
  return out;
}

/// Moves replicas out of racks that have at least two more of a partition than another rack.
void spread_over_racks(layout& in) {
  for (const std::size_t index : largest_first(in)) {
    const layout::partition_state& one = in.partitions()[index];
    while (one.source->has_leader && !one.replicas.empty()) {
      const std::size_t from = std::ranges::max(one.replicas, {}, [&](std::size_t at) {
        return std::pair(in.in_rack_of(at, index), in.brokers()[at].weight);
      });
      if (in.in_rack_of(from, index) < 2) break;
      const auto to = in.best_target(index);
      if (!to || in.in_rack_of(*to, index) + 2 > in.in_rack_of(from, index)) break;
      in.move_replica(index, from, *to);
    }
  }
}

result<void> check_topics_exist(const cluster& of, std::set<std::string> topics) {
  for (const partition& one : of.partitions) topics.erase(one.name.topic);
  if (!topics.empty()) return impossible(fmt::format("the cluster has no topic {}", *topics.begin()));
  return {};
}

}  // namespace

void broker::add_directory(disk_space directory) {
  const bool is_known = std::ranges::any_of(file_systems, [&](const disk_space& known) {
    const bool has_same_size = known.total_bytes == directory.total_bytes;
    // Two readings of one file system differ by the writes in between.
    const bool has_same_room = std::abs(known.usable_bytes - directory.usable_bytes) <= directory.total_bytes / 100'000;
    // Apache Kafka reports no ids, so its disks are told apart by their numbers.
    if (known.file_system_id.empty() || directory.file_system_id.empty()) return has_same_size && has_same_room;
    // Directories with quotas of their own differ in both numbers; the datasets of a ZFS pool only in their size.
    return known.file_system_id == directory.file_system_id && (has_same_size || has_same_room);
  });
  if (is_known) return;
  file_systems.push_back(directory);
  if (!space) space.emplace();
  space->total_bytes += directory.total_bytes;
  space->usable_bytes += directory.usable_bytes;
}

std::vector<broker_id> move::added() const {
  std::vector<broker_id> out = to;
  std::erase_if(out, [this](broker_id id) { return std::ranges::count(from, id) > 0; });
  return out;
}

result<plan> plan_balance(const cluster& of, const options& with) {
  layout in(of, with);
  for (const layout::broker_state& one : in.brokers()) {
    if (one.is_up || one.held.empty()) continue;
    return impossible(
        fmt::format("broker {0} is down and has {1} replica(s): start it, or replace them first with 'moldau cluster "
                    "drain {0}'",
                    one.id.value(), one.count()));
  }
  spread_over_racks(in);
  const bool is_even = even_out_replicas(in, with, scope::everything);
  even_out_leaders(in, scope::everything);
  plan out = in.to_plan();
  if (!is_even) {
    out.notes.emplace_back("the bytes stay uneven: the partitions' sizes, the racks or the free space allow no better");
  }
  for (const layout::broker_state& one : in.brokers()) {
    if (!one.is_up || one.is_open) continue;
    out.notes.push_back(
        fmt::format("broker {0} is cordoned and gets nothing; to use it again: moldau config delete broker {0} "
                    "cordoned.log.dirs",
                    one.id.value()));
  }
  return out;
}

result<plan> plan_drain(const cluster& of, const std::set<broker_id>& leaving, const options& with) {
  layout in(of, with, leaving);
  for (const broker_id id : leaving) {
    if (std::ranges::count(in.brokers(), id, &layout::broker_state::id) == 0) {
      return impossible(fmt::format("the cluster has no broker {}", id.value()));
    }
  }
  const auto leaves = [&](std::size_t at) { return leaving.contains(in.brokers()[at].id); };
  return plan_each(in, with, [&](std::size_t index) -> result<void> {
    const std::vector<std::size_t>& original = in.partitions()[index].original;
    if (std::ranges::none_of(original, leaves)) return {};
    for (const std::size_t from : original) {
      // A reassignment can't name a broker that isn't registered.
      if (!leaves(from) && in.brokers()[from].is_listed) continue;
      MOLDAU_TRY_ASSIGN(const std::size_t to, place_replica(in, with, index, original.size(), from));
      in.move_replica(index, from, to);
    }
    return {};
  });
}

result<plan> plan_replication(const cluster& of, std::size_t factor, const std::set<std::string>& topics,
                              const options& with) {
  layout in(of, with);
  MOLDAU_TRY(check_topics_exist(of, topics));
  return plan_each(in, with, [&](std::size_t index) -> result<void> {
    const layout::partition_state& one = in.partitions()[index];
    if (one.replicas.size() >= factor || (!topics.empty() && !topics.contains(one.source->name.topic))) return {};
    for (const std::size_t at : one.original) {
      if (in.brokers()[at].is_listed) continue;
      return impossible(fmt::format(
          "{0} has a replica on broker {1}, which is gone: replace it first with 'moldau cluster drain {1}'",
          format_partition(one.source->name), in.brokers()[at].id.value()));
    }
    while (one.replicas.size() < factor) {
      MOLDAU_TRY_ASSIGN(const std::size_t to, place_replica(in, with, index, factor, std::nullopt));
      in.add_replica(index, to);
    }
    return {};
  });
}

result<plan> plan_reduction(const cluster& of, std::size_t factor, const std::set<std::string>& topics,
                            const options& with) {
  layout in(of, with);
  MOLDAU_TRY(check_topics_exist(of, topics));
  return plan_each(in, with, [&](std::size_t index) -> result<void> {
    const layout::partition_state& one = in.partitions()[index];
    if (one.replicas.size() <= factor || !topics.contains(one.source->name.topic)) return {};
    if (!one.source->has_leader) {
      return impossible(
          fmt::format("{} has no leader: start one of its brokers first", format_partition(one.source->name)));
    }
    const auto dispensability = [&](std::size_t at) {
      const layout::broker_state& holder = in.brokers()[at];
      const bool lags = std::ranges::count(one.source->out_of_sync, holder.id) > 0;
      return std::tuple(!holder.is_listed, !holder.is_up, lags, !holder.is_open, in.in_rack_of(at, index),
                        holder.weight, holder.count(), at != one.replicas.front());
    };
    while (one.replicas.size() > factor) in.remove_replica(index, std::ranges::max(one.replicas, {}, dispensability));
    return {};
  });
}

std::int64_t default_write_reserve(std::int64_t total_bytes) {
  return std::min(reserved_bytes(total_bytes) / 2, total_bytes / 8);
}

std::int64_t reserved_bytes(std::int64_t total_bytes) {
  // Even a small disk needs room for checkpoints, and for the fetches that are under way.
  constexpr std::int64_t mebibyte = std::int64_t{1} << 20U;
  return std::clamp(total_bytes / 20, std::min(total_bytes / 2, 64 * mebibyte), 1024 * mebibyte);
}

std::string format_bytes(std::int64_t bytes) {
  constexpr std::array<std::string_view, 5> units{"KiB", "MiB", "GiB", "TiB", "PiB"};
  if (bytes < 1024) return fmt::format("{} B", bytes);
  double value = static_cast<double>(bytes) / 1024;
  std::size_t unit = 0;
  for (; value >= 1024 && unit + 1 < units.size(); ++unit) value /= 1024;
  return fmt::format("{:.1f} {}", value, units[unit]);
}

std::string format_partition(const topic_partition& name) {
  return fmt::format("{}-{}", name.topic, name.partition.value());
}

}  // namespace moldau::balance
