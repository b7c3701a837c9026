#include "server/broker/replication/auto_balancer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>
#include <utility>

#include "core/wire/arena.hpp"
#include "core/wire/directory_status.hpp"
#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/describe_log_dirs_request.hpp"
#include "core/wire/protocol/describe_log_dirs_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "server/balance/throttles.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/replication/replica_monitor.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/metadata/reassignment.hpp"
#include "server/metadata/resource_config.hpp"

namespace moldau::broker {
namespace {

constexpr std::string_view balance_in_progress = "moldau.balance.in.progress";
constexpr std::string_view balance_throttle = "moldau.balance.throttle.bytes.per.second";
constexpr std::size_t balance_wave_moves = 50;
constexpr auto balance_round_interval = std::chrono::milliseconds(500);

/// By resource and property; no value removes it.
using wanted_configs = std::map<metadata::config_resource, std::map<std::string_view, std::optional<std::string>>>;

/// Leaves out what is so already. Errors: the first refusal, as the response.
metadata::outcome<result<void>> apply_configs(metadata::controller& controller, const wanted_configs& wanted,
                                              std::int64_t now_ms) {
  wire::protocol::incremental_alter_configs_request request;
  for (const auto& [resource, values] : wanted) {
    const metadata::config_map& present = controller.latest().config_of(resource.type, resource.name);
    auto& to = request.resources.emplace_back();
    to.resource_type = static_cast<std::int8_t>(resource.type);
    to.resource_name = resource.name;
    for (const auto& [name, value] : values) {
      const auto found = present.find(name);
      if (found == present.end() ? !value : value == found->second) continue;
      auto& change = to.configs.emplace_back();
      change.name = name;
      change.config_operation =
          static_cast<std::int8_t>(value ? metadata::config_operation::set : metadata::config_operation::remove);
      change.value = value;
    }
    if (to.configs.empty()) request.resources.pop_back();
  }
  wire::arena arena;
  auto done = controller.incremental_alter_configs(request, now_ms, arena);
  metadata::outcome<result<void>> out{.records = std::move(done.records), .first_offset = done.first_offset};
  for (const auto& one : done.response.responses) {
    if (one.error_code == errc::none || !out.response) continue;
    out.response = fail(one.error_code, fmt::format("the throttle of '{}' can't be changed: {}", one.resource_name,
                                                    one.error_message.value_or(name(one.error_code))));
  }
  return out;
}

bool throttles_all(const metadata::config_map& topic, std::string_view property) {
  const auto found = topic.find(property);
  return found != topic.end() && found->second.contains('*');
}

/// Whether the operator throttles whole topics, and so owns the rates.
bool has_permanent_throttles(const metadata::image& image) {
  bool found = false;
  image.configs.for_each([&](const metadata::config_resource&, const auto& set) {
    for (const std::string_view property : balance::throttled_replicas) found = found || throttles_all(*set, property);
  });
  return found;
}

bool is_wholly_cordoned(const metadata::broker_registration& broker) {
  return broker.cordoned_directories && !broker.directories.empty() &&
         std::ranges::all_of(broker.directories, [&](const directory_id& one) {
           return std::ranges::count(*broker.cordoned_directories, one) > 0;
         });
}

/// Whether a broker that the moves would fill has been cordoned, stopped or unregistered since they were planned.
bool has_closed_target(const metadata::image& image, const std::vector<balance::move>& moves) {
  return std::ranges::any_of(moves, [&](const balance::move& one) {
    return std::ranges::any_of(one.added(), [&](broker_id id) {
      const metadata::broker_registration* broker = image.find_broker(id);
      return broker == nullptr || !broker->active() || is_wholly_cordoned(*broker);
    });
  });
}

bool is_balancing(const metadata::image& image) {
  return image.config_of(metadata::config_resource_type::broker, "").contains(balance_in_progress);
}

}  // namespace

auto_balancer::auto_balancer(control_plane& owner)
    : node_(owner),
      world_(owner.main_world()),
      log_(world_.log().named("balancer")),
      link_(link_to_brokers(owner.shard_of(0), "balancer")) {}

bool auto_balancer::is_active() const {
  return !stopping_ && node_.metadata().leads() && node_.metadata().quorum().epoch() == term_.epoch;
}

void auto_balancer::poll() {
  if (is_in_round_ || stopping_ || !node_.metadata().leads() || world_.now() < next_round_) return;
  if (!is_active()) term_ = {.epoch = node_.metadata().quorum().epoch()};
  is_in_round_ = true;
  running_.spawn([](auto_balancer& self) -> rt::task<void> {
    co_await self.run_round();
    self.next_round_ = self.world_.now() + balance_round_interval;
    self.is_in_round_ = false;
  }(*this));
}

rt::task<void> auto_balancer::stop() {
  stopping_ = true;
  link_.close();
  co_await running_.drained();
}

void auto_balancer::warn(std::string text) {
  if (text == term_.last_warning || !is_active()) return;
  log_.warn("{}", text);
  term_.last_warning = std::move(text);
}

template <typename Handler>
void auto_balancer::tell(Handler handler) {
  if (!is_active()) return;
  // The outer error means that the lead or the disk is lost, which the node reports.
  const auto done = node_.metadata().tell(std::move(handler));
  if (done && !*done) warn(done->error().message);
  term_.written_end = node_.metadata().quorum().end_offset();
}

rt::task<void> auto_balancer::run_round() {
  const cluster_view view = node_.view();
  const bool is_enabled = view.config->boolean("moldau.balance.enable");
  const bool is_in_progress = is_balancing(*view.image) || !term_.wave.empty();
  if (view.image->provenance.last_offset + 1 < term_.written_end) co_return;
  if (!is_enabled) term_.down_since.clear();
  bool is_due = is_enabled && world_.now() >= term_.next_check;
  if (!is_due && !is_in_progress) co_return;
  if (is_due)
    term_.next_check = world_.now() + std::chrono::milliseconds(view.config->wait_ms("moldau.balance.interval.ms"));

  const survey found = take_survey(*view.image);
  const bool is_idle = found.moving.empty();
  if (!is_idle && is_balancing(*view.image) && term_.throttle_rate != view.config->int64(balance_throttle)) {
    set_in_progress(*view.image, true);
  }
  if (is_idle && is_in_progress) {
    if (!term_.wave.empty()) is_due = is_enabled;
    end_wave(*view.image);
  }
  if (!is_in_progress) term_.is_interrupted = false;
  if (!term_.pending.empty() && (!is_enabled || !found.down.empty() || has_closed_target(*view.image, term_.pending))) {
    term_.pending.clear();
    term_.is_interrupted = true;
  }
  const bool may_fill = is_due && is_idle && found.down.empty() && term_.pending.empty();
  // Twice in a row, so that brokers that join together are filled by one plan, and an operator's command goes first.
  const bool stays_underfilled = is_due && std::exchange(term_.was_underfilled, may_fill && found.has_underfilled);
  if (is_due && !found.dead.empty()) {
    co_await replace_dead(view.image, found);
  } else if (may_fill && ((stays_underfilled && found.has_underfilled) || term_.is_interrupted)) {
    co_await plan_filling(view.image);
  } else if (is_due && !found.down.empty() && (is_in_progress || found.has_underfilled)) {
    warn(fmt::format("balancing waits for broker(s) {}, until they return or moldau.balance.dead.broker.ms has passed",
                     list_brokers({found.down.begin(), found.down.end()})));
  }
  if (!is_idle || !term_.wave.empty()) co_return;
  if (!term_.pending.empty()) {
    const auto end = term_.pending.begin() + std::min<std::ptrdiff_t>(std::ssize(term_.pending), balance_wave_moves);
    std::vector<balance::move> wave(term_.pending.begin(), end);
    term_.pending.erase(term_.pending.begin(), end);
    start_wave(*view.image, std::move(wave));
  } else if (is_in_progress && (!term_.is_interrupted || !is_enabled)) {
    set_in_progress(*view.image, false);
    log_.warn("the automatic moves have ended");
  }
}

auto_balancer::survey auto_balancer::take_survey(const metadata::image& image) {
  survey out;
  image.topics.for_each([&](const topic_id&, const auto& topic) {
    for (const auto& partition : topic->partitions) {
      if (metadata::is_reassigning(*partition)) out.moving.insert({topic->name, partition->id});
      for (const broker_id id : partition->replicas) {
        if (!metadata::has_replica(partition->removing_replicas, id)) ++out.replicas[id];
      }
    }
  });
  const auto dead_after = std::chrono::milliseconds(node_.view().config->wait_ms("moldau.balance.dead.broker.ms"));
  const auto before = std::exchange(term_.down_since, {});
  for (const auto& [id, count] : out.replicas) {
    const metadata::broker_registration* broker = image.find_broker(id);
    if (broker != nullptr && broker->active()) continue;
    const auto known = before.find(id);
    const rt::time_point since = term_.down_since[id] = known == before.end() ? world_.now() : known->second;
    out.down.insert(id);
    if (world_.now() - since >= dead_after) out.dead.insert(id);
  }
  std::vector<std::size_t> counts;
  std::size_t total = 0;
  for (const auto& [id, broker] : *image.brokers) {
    if (!broker->active() || is_wholly_cordoned(*broker)) continue;
    counts.push_back(out.replicas[id]);
    total += counts.back();
  }
  if (!counts.empty()) {
    const auto [least, most] = std::ranges::minmax(counts);
    out.has_underfilled = most - least >= 2 && least * counts.size() * 5 < total * 4;
  }
  return out;
}

rt::task<result<balance::plan>> auto_balancer::make_plan(const image_ptr& image, const std::set<broker_id>& dead) {
  balance::cluster cluster;
  std::map<topic_partition, std::int64_t> sizes;
  wire::protocol::describe_log_dirs_request request;
  request.topics.reset();
  for (const auto& [id, broker] : *image->brokers) {
    balance::broker& to = cluster.brokers.emplace_back(balance::broker{.id = id,
                                                                       .rack = broker->rack.value_or(""),
                                                                       .is_up = broker->active(),
                                                                       .is_cordoned = is_wholly_cordoned(*broker)});
    if (!to.is_up) continue;
    auto told = co_await link_.ask<wire::protocol::describe_log_dirs_response>(id, request);
    if (told && (*told)->error_code != errc::none)
      told = fail((*told)->error_code, std::string(name((*told)->error_code)));
    if (!told) {
      co_return fail(told.error().code,
                     fmt::format("broker {} doesn't report its log directories on the listener {} "
                                 "(inter.broker.listener.name): {}",
                                 id.value(), node_.view().config->inter_broker_listener(), told.error().message));
    }
    for (const auto& directory : (*told)->results) {
      if (directory.error_code == errc::none && directory.total_bytes > 0 && !directory.is_cordoned) {
        to.add_directory({.total_bytes = directory.total_bytes,
                          .usable_bytes = directory.usable_bytes,
                          .file_system_id = wire::directory_status::find(directory.unknown_tags).file_system_id});
      }
      for (const auto& topic : directory.topics) {
        for (const auto& one : topic.partitions) {
          std::int64_t& size = sizes[{std::string(topic.name), one.partition_index}];
          size = std::max(size, one.partition_size);
        }
      }
    }
  }
  const balance::options with{.keep_free_percent = node_.view().config->int32("moldau.balance.keep.free.percent"),
                              .skips_impossible = true};
  co_return co_await world_.offload([&]() -> result<balance::plan> {
    image->topics.for_each([&](const topic_id&, const auto& topic) {
      for (const auto& partition : topic->partitions) {
        const topic_partition key{topic->name, partition->id};
        cluster.partitions.push_back({.name = key,
                                      .replicas = metadata::replica_set::of(*partition).target(),
                                      .size_bytes = sizes[key],
                                      .has_leader = partition->leader != no_broker});
      }
    });
    return dead.empty() ? balance::plan_balance(cluster, with) : balance::plan_drain(cluster, dead, with);
  });
}

rt::task<void> auto_balancer::replace_dead(const image_ptr& image, const survey& found) {
  const std::string dead = list_brokers({found.dead.begin(), found.dead.end()});
  const auto plan = co_await make_plan(image, found.dead);
  if (!plan)
    co_return warn(fmt::format("the replicas of broker(s) {} can't be replaced: {}", dead, plan.error().message));
  if (!plan->notes.empty()) warn(fmt::format("replacing the replicas of broker(s) {}: {}", dead, plan->notes.front()));
  // A move that waits for a dead broker gets its new target in any case.
  std::vector<balance::move> wave;
  std::size_t moving = found.moving.size();
  for (const balance::move& one : plan->moves) {
    if (found.moving.contains(one.name) || moving++ < balance_wave_moves) wave.push_back(one);
  }
  if (wave.empty() || !is_active()) co_return;
  log_.warn("broker(s) {} stay down: replacing their replicas of {} of {} partition(s)", dead, wave.size(),
            plan->moves.size());
  start_wave(*image, std::move(wave));
}

rt::task<void> auto_balancer::plan_filling(const image_ptr& image) {
  auto plan = co_await make_plan(image, {});
  if (!plan) co_return warn(fmt::format("the brokers can't be balanced: {}", plan.error().message));
  term_.is_interrupted = false;
  if (plan->moves.empty()) {
    if (!plan->notes.empty()) warn(plan->notes.front());
    co_return;
  }
  std::int64_t bytes = 0;
  for (const balance::move& one : plan->moves) bytes += one.copied_bytes();
  log_.warn("balancing the brokers: {} partition(s) change, {} to copy", plan->moves.size(),
            balance::format_bytes(bytes));
  term_.pending = std::move(plan->moves);
}

void auto_balancer::set_in_progress(const metadata::image& image, bool is_on) {
  using enum metadata::config_resource_type;
  const std::int64_t rate = node_.view().config->int64(balance_throttle);
  term_.throttle_rate = rate;
  wanted_configs wanted;
  wanted[{broker, ""}][balance_in_progress] = is_on ? std::optional<std::string>("true") : std::nullopt;
  if (!has_permanent_throttles(image)) {
    for (const auto& [id, registration] : *image.brokers) {
      for (const std::string_view property : balance::throttled_rates) {
        wanted[{broker, std::to_string(id.value())}][property] =
            is_on && rate > 0 ? std::optional(std::to_string(rate)) : std::nullopt;
      }
    }
  }
  tell(
      [&](metadata::controller& controller, std::int64_t now_ms) { return apply_configs(controller, wanted, now_ms); });
}

void auto_balancer::start_wave(const metadata::image& image, std::vector<balance::move> moves) {
  set_in_progress(image, true);
  tell([&](metadata::controller& controller, std::int64_t now_ms) {
    // An operator may have changed or deleted a partition since it was planned.
    std::erase_if(moves, [&](const balance::move& one) {
      const metadata::partition* now = controller.latest().find_partition(one.name.topic, one.name.partition);
      return now == nullptr || metadata::replica_set::of(*now).target() != one.from;
    });
    wanted_configs wanted;
    for (const auto& [topic, lists] : balance::throttle_lists(moves)) {
      const metadata::config_map& present = controller.latest().config_of(metadata::config_resource_type::topic, topic);
      for (const auto& [property, list] : lists) {
        if (throttles_all(present, property)) continue;
        const auto known = present.find(property);
        wanted[{metadata::config_resource_type::topic, topic}][property] =
            balance::join_throttle_lists(known == present.end() ? "" : known->second, list);
      }
    }
    return apply_configs(controller, wanted, now_ms);
  });
  tell([&](metadata::controller& controller, std::int64_t now_ms) {
    wire::protocol::alter_partition_reassignments_request request;
    for (const balance::move& one : moves) {
      request.topics.push_back(
          {.name = one.name.topic, .partitions = {{.partition_index = one.name.partition, .replicas = one.to}}});
    }
    wire::arena arena;
    auto done = controller.alter_reassignments(request, now_ms, arena);
    metadata::outcome<result<void>> out{.records = std::move(done.records), .first_offset = done.first_offset};
    for (const auto& topic : done.response.responses) {
      const auto& one = topic.partitions.front();
      if (one.error_code == errc::none) continue;
      out.response = fail(one.error_code, fmt::format("{}-{} can't move: {}", topic.name, one.partition_index.value(),
                                                      one.error_message.value_or("")));
    }
    return out;
  });
  term_.wave.insert(term_.wave.end(), moves.begin(), moves.end());
}

void auto_balancer::end_wave(const metadata::image& image) {
  const std::vector<balance::move> ended = std::exchange(term_.wave, {});
  tell([&](metadata::controller& controller, std::int64_t now_ms) {
    wire::protocol::elect_leaders_request request;
    request.topic_partitions.emplace();
    for (const balance::move& one : ended) {
      request.topic_partitions->push_back({.topic = one.name.topic, .partitions = {one.name.partition}});
    }
    wire::arena arena;
    // An election that fails now is left to `auto.leader.rebalance.enable`.
    auto done = controller.elect_leaders(request, now_ms, arena);
    return metadata::outcome<result<void>>{.records = std::move(done.records), .first_offset = done.first_offset};
  });
  wanted_configs wanted;
  image.configs.for_each([&](const metadata::config_resource& resource, const auto& set) {
    for (const std::string_view property : balance::throttled_replicas) {
      if (set->contains(property) && !throttles_all(*set, property)) wanted[resource][property] = std::nullopt;
    }
  });
  tell(
      [&](metadata::controller& controller, std::int64_t now_ms) { return apply_configs(controller, wanted, now_ms); });
}

}  // namespace moldau::broker
