#include "bench/streams/prompt.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "bench/streams/topics.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/streams/application.hpp"
#include "moldau/streams/builder.hpp"
#include "moldau/streams/record_processor.hpp"

namespace moldau::bench {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds silence_limit = 3s;
/// Longer than the default idle time.
constexpr std::chrono::seconds typing_pause{12};
constexpr std::chrono::seconds result_timeout{60};

std::int64_t wall_clock_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / 1ms;
}

/// As the guide's `idle_carts`.
class silence_alert final : public streams::record_processor<std::string, std::string> {
  void init() override {
    last_ms_ = store<std::string, std::int64_t>("last");
    every(500ms, streams::time_kind::stream, [this](std::int64_t now_ms) {
      last_ms_.for_each([&](const std::string& key, std::int64_t time_ms) {
        if (now_ms - time_ms < silence_limit.count()) return;
        last_ms_.erase(key);
        forward(key, "silent");
      });
    });
  }
  void on_record(const streams::record<std::string, std::string>& in) override {
    last_ms_.put(in.key, in.timestamp_ms);
  }

  streams::store_view<std::string, std::int64_t> last_ms_;
};

streams::builder describe_prompt_topology(const arguments& given) {
  const std::string topology = given.text("topology");
  streams::builder flow;
  const auto in = flow.stream<std::string, std::string>(given.text("input"));
  const auto by_value = in.select_key([](const std::string& value) { return value; });
  if (topology == "sum") {
    by_value.group_by_key().reduce(std::plus<std::string>()).to_stream().to(given.text("output"));
  } else if (topology == "join") {
    by_value.join(flow.table<std::string, std::string>(given.text("second")), std::plus<std::string>())
        .to(given.text("output"));
  } else if (topology == "silence") {
    flow.add_store(streams::make_key_value_store("last"));
    flow.close_windows_by_wall_clock(1s);
    in.process<silence_alert>({"last"}).to(given.text("output"));
  } else {
    give_up("the topologies are sum, join and silence");
  }
  return flow;
}

/// Returns the record's timestamp.
std::int64_t type_record(const std::string& bootstrap, const std::string& topic) {
  std::int64_t time_ms = 0;
  write_topic(bootstrap, topic, [&](const record_sink& sink) { sink("tea", "tea", time_ms = wall_clock_ms()); }, 0);
  return time_ms;
}

void await_result(client::consumer& results) {
  const auto deadline = std::chrono::steady_clock::now() + result_timeout;
  const auto has_records = [](const client::record_batch& batch) { return !batch.records().empty(); };
  while (std::ranges::none_of(value_or_give_up(results.poll(100ms).get()).batches, has_records)) {
    if (std::chrono::steady_clock::now() > deadline) give_up("a record had no result within a minute");
  }
}

}  // namespace

void measure_promptness(const arguments& given) {
  const std::string bootstrap = given.text("bootstrap");
  type_record(bootstrap, given.text("second"));
  auto app = value_or_give_up(
      streams::application::start(describe_prompt_topology(given),
                                  value_or_give_up(streams::application_options::from_file(given.text("properties")))));
  auto results = value_or_give_up(client::consumer::make(
      value_or_give_up(client::consumer_options::from_properties({{"bootstrap.servers", bootstrap}}))));
  const std::map<topic_partition, offset> start{{{given.text("output"), partition_id(0)}, offset(0)}};
  if (const auto assigned = results.assign(start).get(); !assigned) give_up(assigned.error().message);
  const std::int64_t allowed_ms = given.text("topology") == "silence" ? silence_limit.count() : 0;
  std::vector<std::int64_t> delays_ms;
  while (std::ssize(delays_ms) < given.number("records", 1)) {
    std::this_thread::sleep_for(typing_pause);
    const std::int64_t sent_ms = type_record(bootstrap, given.text("input"));
    await_result(results);
    delays_ms.push_back(wall_clock_ms() - sent_ms - allowed_ms);
  }
  if (const auto closed = app.close(); !closed) give_up(closed.error().message);
  std::ranges::sort(delays_ms);
  fmt::print("{{\"median_ms\": {}}}\n", delays_ms.at(delays_ms.size() / 2));
}

}  // namespace moldau::bench
