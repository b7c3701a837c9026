// A computed table sends the same updates in a backlog as live, not only the same last rows.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "moldau/streams/builder.hpp"
#include "tests/streams/sim/streams_world.hpp"

namespace moldau::streams {
namespace {
namespace table_updates {

using namespace std::chrono_literals;
using text = std::string;
/// The values of each key, in their order.
using updates = std::map<text, std::vector<text>>;

enum class traffic : std::uint8_t { live, backlog, killed };

class TableUpdates : public ::testing::TestWithParam<std::tuple<int, traffic>> {
 protected:
  void SetUp() override {
    for (const char* topic : {"left", "right"}) cluster_.create(topic, 3);
    cluster_.create("out", 1);
  }
  text random_key(std::uint64_t keys) { return std::to_string(random_() % keys); }

  /// `step` writes one record, and adds its results to `expected_`.
  void run(const std::function<void(int number)>& step) {
    const traffic kind = std::get<1>(GetParam());
    if (kind != traffic::backlog) start();
    for (int number = 0; number < 120; ++number) {
      step(number);
      cluster_.live(100ms);
      if (kind == traffic::killed && number == 40) first_.kill();
    }
    start();
    cluster_.live(90s);
    updates found;
    for (const text_record& each : cluster_.read("out")) found[each.key].push_back(each.value.value_or("null"));
    EXPECT_EQ(found, expected_);
  }
  void start() {
    for (simulated_instance* each : {&first_, &second_}) {
      if (!each->is_up()) each->start(flow_, cluster_.exactly_once_options());
    }
    cluster_.live(20s);
  }
  void run_join(const table<text, text>& left, const table<text, text>& right) {
    left.join(right, [](const text& one, const text& other) { return one + "/" + other; }).to_stream().to("out");
    std::map<text, text> left_rows;
    std::map<text, text> right_rows;
    run([&](int number) {
      const text key = random_key(6);
      const bool is_left = random_() % 3 > 0;
      cluster_.send(is_left ? "left" : "right",
                    {key, (is_left ? left_rows : right_rows)[key] = std::to_string(number)});
      if (left_rows.contains(key) && right_rows.contains(key))
        expected_[key].push_back(left_rows[key] + "/" + right_rows[key]);
    });
  }
  /// Each row is a group's name.
  void count_rows() {
    flow_.table<text, text>("left", {.name = "rows"})
        .group_by([](const text& group) { return std::pair(group, group); })
        .count({.name = "sizes"})
        .to_stream()
        .map_values([](std::int64_t size) { return std::to_string(size); })
        .to("out");
  }
  /// Adds the row to the group "open", or removes it.
  void toggle_row(const text& key, std::int64_t timestamp_ms) {
    const bool is_added = !std::exchange(is_open_[key], !is_open_[key]);
    cluster_.send("left", {key, is_added ? std::optional<text>("open") : std::nullopt, timestamp_ms});
    open_rows_ += is_added ? 1 : -1;
    expected_["open"].push_back(std::to_string(open_rows_));
  }

  std::mt19937_64 random_{static_cast<std::uint64_t>(std::get<0>(GetParam()))};
  moldau::testing::sim::simulator world_{random_()};
  streams_world cluster_{world_, 1};
  simulated_instance& first_ = cluster_.add_instance();
  simulated_instance& second_ = cluster_.add_instance();
  builder flow_;
  updates expected_;
  std::map<text, bool> is_open_;
  int open_rows_ = 0;
};

TEST_P(TableUpdates, OfAJoinOfTopics) {
  run_join(flow_.table<text, text>("left", {.name = "left"}), flow_.table<text, text>("right", {.name = "right"}));
}

TEST_P(TableUpdates, OfAJoinWithARepartitionedStream) {
  run_join(flow_.stream<text, text>("left").repartition().to_table({.name = "left"}),
           flow_.table<text, text>("right", {.name = "right"}));
}

TEST_P(TableUpdates, OfARegroupedTable) {
  count_rows();
  run([&](int) { toggle_row(random_key(9), -1); });
}

TEST_P(TableUpdates, KeepTheOrderOfAPartitionWhoseTimesGoBack) {
  count_rows();
  run([&](int) { toggle_row("one", cluster_.wall_ms() - static_cast<std::int64_t>(random_() % 5'000)); });
}

TEST_P(TableUpdates, OfACountReachALaterWindowAtTheirOwnTimes) {
  flow_.stream<text, text>("left")
      .group_by([](const text& user) { return user; })
      .count({.name = "visits"})
      .to_stream()
      .filter([](std::int64_t visits) { return visits == 1; })
      .group_by([](std::int64_t) { return text("new"); })
      .windowed(tumbling(1s).grace(0s))
      .count({.name = "new-users"})
      .to_stream()
      .map([](const windowed<text>& of, std::int64_t users) {
        return std::pair(std::to_string(of.start_ms), std::to_string(users));
      })
      .to("out");
  run([&](int number) {
    const text user = random_key(60);
    const std::int64_t now_ms = cluster_.wall_ms();
    cluster_.send("left", {std::to_string(number), user, now_ms});
    if (std::exchange(is_open_[user], true)) return;
    std::vector<text>& counts = expected_[std::to_string(now_ms / 1'000 * 1'000)];
    counts.push_back(std::to_string(counts.size() + 1));
  });
}

TEST_P(TableUpdates, OfACountOfSessions) {
  flow_.stream<text, text>("left")
      .group_by([](const text& user) { return user; })
      .windowed(sessions(250ms).grace(1s))
      .count({.name = "clicks"})
      .to_stream()
      .filter([](std::optional<std::int64_t> clicks) { return clicks.has_value(); })
      .map([](const session<text>& of, std::int64_t clicks) { return std::pair(of.key, std::to_string(clicks)); })
      .to("out");
  std::map<text, std::pair<std::int64_t, int>> last_clicks;
  run([&](int number) {
    const text user = random_key(2);
    auto& [last_ms, clicks] = last_clicks[user];
    const std::int64_t now_ms = cluster_.wall_ms();
    cluster_.send("left", {std::to_string(number), user, now_ms});
    clicks = now_ms - std::exchange(last_ms, now_ms) > 250 ? 1 : clicks + 1;
    expected_[user].push_back(std::to_string(clicks));
  });
}

INSTANTIATE_TEST_SUITE_P(Seeds, TableUpdates,
                         ::testing::Combine(::testing::Range(1, 3),
                                            ::testing::Values(traffic::live, traffic::backlog, traffic::killed)));

}  // namespace table_updates
}  // namespace
}  // namespace moldau::streams
