#include "tests/sim/tiered_history.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "metadata/image.hpp"
#include "replica/partition.hpp"

namespace moldau::scenarios {
namespace {

constexpr const char* history_topic = "history";

}  // namespace

tiered_history::tiered_history(testing::sim::simulator& world, broker_group& group, cluster_operator& by, verdict& out)
    : world_(world), group_(group), operator_(by), out_(out), store_(world) {
  for (std::size_t i = 0; i < group.size(); ++i) {
    group.at(i).set_object_store([this](rt::world& from) { return store_.connect(from); });
  }
}

void tiered_history::await(std::string_view what, const std::function<bool()>& holds) {
  const rt::duration deadline = world_.now() + std::chrono::minutes(5);
  while (out_.passed() && !holds()) {
    if (world_.now() >= deadline) return out_.fail(std::string(what));
    world_.run_for(std::chrono::milliseconds(100));
  }
}

void tiered_history::create(const std::vector<std::size_t>& replicas) {
  replicas_ = replicas;
  await("the tiered topic isn't made", [&] {
    const auto image = group_.newest_image();
    if (image != nullptr && image->find_partition(history_topic, partition_id(0)) != nullptr) return true;
    operator_.perform(operator_.create_topic(history_topic, replicas,
                                             {{"remote.storage.enable", "true"}, {"local.retention.ms", "500"}}));
    return false;
  });
}

void tiered_history::write() {
  const std::string& value = values_.emplace_back(fmt::format("<history {}>", values_.size()));
  await("the tiered topic takes no writes",
        [&] { return world_.run(operator_.host(), operator_.write(history_topic, "key", value)) == errc::none; });
  await("the tiered topic's records stay on the disks", [&] {
    return std::ranges::all_of(replicas_, [&](std::size_t node) {
      const replica::partition* replica = group_.find_replica(node, history_topic, partition_id(0));
      return replica != nullptr && replica->log().log_start() == replica->log().log_end();
    });
  });
}

void tiered_history::check() {
  for (std::size_t left = values_.size(); left > 0 && out_.passed(); --left) write();
  // A leader sweeps again ten rounds after its election, and after each skipped number.
  world_.run_for(std::chrono::seconds(6));
  for (const std::string& value : values_) {
    const bool is_stored = std::ranges::any_of(store_.objects(), [&](const auto& object) {
      return object.first.ends_with(".log") && as_text(object.second.view()).contains(value);
    });
    if (!is_stored && out_.passed()) out_.fail(fmt::format("the store has lost the only copy of {}", value));
  }
}

}  // namespace moldau::scenarios
