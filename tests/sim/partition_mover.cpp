#include "tests/sim/partition_mover.hpp"

#include <fmt/format.h>

#include <chrono>
#include <map>
#include <optional>
#include <utility>

#include "server/balance/throttles.hpp"
#include "server/metadata/reassignment.hpp"

namespace moldau::scenarios {

partition_mover::partition_mover(testing::sim::simulator& world, broker_group& brokers, cluster_operator& by,
                                 std::string throttled_topic)
    : world_(world), brokers_(brokers), operator_(by), throttled_topic_(std::move(throttled_topic)) {}

void partition_mover::start() {
  operator_.host().spawn(run());
}

std::vector<std::size_t> partition_mover::some_target() {
  std::vector<std::size_t> out;
  for (std::size_t node = 0; node < brokers_.size(); ++node) {
    if (!brokers_.is_broker(node)) continue;
    out.push_back(node);
    std::swap(out.back(), out[world_.random().below(out.size())]);
  }
  out.resize(world_.random().chance(0.2) ? 4 : 3);
  return out;
}

rt::task<void> partition_mover::move_some_partition() {
  const auto image = brokers_.newest_image();
  if (image == nullptr) co_return;
  std::vector<topic_partition> all;
  std::vector<topic_partition> moving;
  image->topics.for_each([&](const topic_id&, const auto& topic) {
    for (const auto& partition : topic->partitions) {
      all.push_back({topic->name, partition->id});
      if (metadata::is_reassigning(*partition)) moving.push_back(all.back());
    }
  });
  if (all.empty()) co_return;
  testing::sim::random_source& random = world_.random();
  const bool revises = !moving.empty() && random.chance(0.3);
  const std::vector<topic_partition>& among = revises ? moving : all;
  const topic_partition chosen = among[random.below(among.size())];
  std::optional<std::vector<std::size_t>> target;
  if (!revises || random.chance(0.4)) target = some_target();
  // Refusals and timeouts are expected while nodes are down.
  const errc done = co_await operator_.reassign(chosen, target);
  world_.logs().add(
      "operator", base::log_level::info, "mover",
      fmt::format("{} {}-{}: {}", target ? "move" : "cancel", chosen.topic, chosen.partition.value(), name(done)));
}

rt::task<errc> partition_mover::set_throttle(bool is_on) {
  using enum metadata::config_resource_type;
  for (std::size_t side = 0; side < 2; ++side) {
    std::optional<std::string> rate;
    if (is_on) {
      co_await operator_.set_config({topic, throttled_topic_}, std::string(balance::throttled_replicas[side]), "*");
      rate = std::to_string(world_.random().between(100, 20'000));
    }
    const errc done = co_await operator_.set_config({broker, ""}, std::string(balance::throttled_rates[side]), rate);
    world_.logs().add(
        "operator", base::log_level::info, "mover",
        fmt::format("set {} to {}: {}", balance::throttled_rates[side], rate.value_or("nothing"), name(done)));
    if (done != errc::none) co_return done;
  }
  co_return errc::none;
}

rt::task<void> partition_mover::run() {
  testing::sim::random_source& random = world_.random();
  rt::world& own = operator_.host().core();
  while (!is_stopping_) {
    if (random.chance(0.25)) co_await set_throttle(random.chance(0.5));
    co_await move_some_partition();
    co_await own.sleep_for(std::chrono::milliseconds(random.between(1, random.chance(0.5) ? 200 : 6'000)));
  }
  const metadata::config_resource cluster{metadata::config_resource_type::broker, ""};
  while (!has_stopped_) {
    const errc lifted = co_await set_throttle(false);
    const errc turned_off = co_await operator_.set_config(cluster, "moldau.balance.enable", "false");
    co_await own.sleep_for(std::chrono::seconds(2));
    has_stopped_ = lifted == errc::none && turned_off == errc::none;
  }
}

std::string find_leftover_file(broker_group& brokers, const std::string& topic) {
  const auto image = brokers.newest_image();
  const std::string prefix = topic + "-";
  for (std::size_t node = 0; node < brokers.size(); ++node) {
    std::map<std::int32_t, std::string> directories;
    for (const std::string& path : brokers.at(node).host().disk().files()) {
      const std::string directory = path.substr(0, path.find('/') + 1);
      const std::string inside = path.substr(directory.size());
      if (!inside.starts_with(prefix) || inside.contains("-stray/")) continue;
      const std::int32_t number = std::stoi(inside.substr(prefix.size()));
      const metadata::partition* partition = image->find_partition(topic, partition_id(number));
      const bool is_live = partition != nullptr && inside.starts_with(fmt::format("{}{}/", prefix, number)) &&
                           metadata::has_replica(partition->replicas, broker_id(static_cast<std::int32_t>(node + 1))) &&
                           directories.try_emplace(number, directory).first->second == directory;
      if (!is_live) return fmt::format("node {} keeps {}", node + 1, path);
    }
  }
  return {};
}

}  // namespace moldau::scenarios
