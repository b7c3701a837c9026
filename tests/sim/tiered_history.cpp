#include "tests/sim/tiered_history.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/share_clients.hpp"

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
  std::string served;
  await("the tiered topic can't be read", [&] {
    auto got = world_.run(operator_.host(), read_all());
    served = got.value_or("");
    return got.has_value();
  });
  for (const std::string& value : values_) {
    if (!served.contains(value) && out_.passed()) out_.fail(fmt::format("a consumer doesn't get {}", value));
  }
}

rt::task<result<std::string>> tiered_history::read_all() {
  const auto image = group_.newest_image();
  const metadata::partition* known = image == nullptr ? nullptr : image->find_partition(history_topic, partition_id(0));
  if (known == nullptr || known->leader == no_broker) co_return fail(errc::leader_not_available);
  session leader("reader", operator_.host().core(), {fmt::format("broker-{}", known->leader.value()), 9092}, out_);
  MOLDAU_CO_TRY(co_await leader.connect());
  std::string out;
  for (offset next(0);;) {
    wire::protocol::fetch_request request{.max_wait_ms = 1000, .min_bytes = 1};
    request.topics.push_back(
        {.topic = history_topic, .partitions = {{.fetch_offset = next, .partition_max_bytes = 1 << 20}}});
    MOLDAU_CO_TRY_ASSIGN(const auto response, co_await leader.call<wire::protocol::fetch_response>(request, 12));
    const auto& data = response.message.responses.at(0).partitions.at(0);
    // The caller names the records that are below the log's start.
    if (data.error_code == errc::offset_out_of_range) co_return out;
    if (data.error_code != errc::none) co_return fail(data.error_code);
    if (data.records.size() == 0 && next < data.high_watermark) co_return fail(errc::timed_out);
    for_each_record(data.records.bytes(), [&](const record_view& one) {
      out += as_text(one.value.value());
      next = one.offset + 1;
    });
    if (next >= data.high_watermark) co_return out;
  }
}

}  // namespace moldau::scenarios
