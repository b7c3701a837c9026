// Records with equal timestamps keep the order in which they were written.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "moldau/streams/record_processor.hpp"
#include "tests/streams/sim/streams_world.hpp"

namespace moldau::streams {
namespace {

using namespace std::chrono_literals;
using text = std::string;

/// The parameters are the seed, and whether the application runs while the records are written.
class EqualTimes : public ::testing::TestWithParam<std::tuple<int, bool>> {
 protected:
  static constexpr int users = 6;
  static constexpr int visits = 12;

  void SetUp() override {
    for (const char* topic : {"views", "clicks", "products"}) cluster_.create(topic, 3);
    cluster_.create("out", 1);
    for (int i = 0; i < visits; ++i) cluster_.write("products", {{product(i), "row", cluster_.wall_ms() - 5'000}});
  }

  static text product(int visit) { return std::to_string(visit + 10); }
  /// Its time is the whole second in which a record was written.
  stream<text, text> read_by_second(const text& topic) {
    const auto second = [](const record_view& record, std::int64_t) { return record.timestamp_ms / 1'000 * 1'000; };
    return flow_.stream<text, text>(topic, {.timestamp_of = second});
  }
  /// A value is the user's digit, and then the product.
  stream<text, text> join_products(const stream<text, text>& views) {
    return views.select_key([](const text& view) { return view.substr(1); })
        .join(flow_.table<text, text>("products", {.name = "products"}),
              [](const text& view, const text&) { return view; });
  }
  void collect_paths(const stream<text, text>& views) {
    collect(views.group_by([](const text& view) { return view.substr(0, 1); }));
  }
  void collect(const grouped_stream<text, text>& views) {
    views.aggregate(text(), [](text& path, const text& view) { path += view.substr(1); }, {.name = "paths"})
        .to_stream()
        .to("out");
  }

  /// Each user visits the products in one order. The visits go to the topics in turn.
  void expect_paths_in_order(const std::vector<text>& topics, rt::duration pause) {
    const bool is_live = std::get<1>(GetParam());
    if (is_live) start();
    std::map<text, text> expected;
    for (int visit = 0; visit < visits; ++visit) {
      for (int user = 0; user < users; ++user) {
        const text key = std::to_string(user);
        cluster_.send(topics[static_cast<std::size_t>(visit) % topics.size()], {key, key + product(visit)});
        expected[key] += product(visit);
      }
      if (pause > 0s) cluster_.live(pause);
    }
    cluster_.flush();
    if (!is_live) start();
    cluster_.live(60s);
    EXPECT_EQ(cluster_.read_table("out"), expected);
  }
  void start() {
    for (int i = 0; i < 2; ++i) cluster_.add_instance().start(flow_, cluster_.exactly_once_options());
    cluster_.live(30s);
  }

  moldau::testing::sim::simulator world_{static_cast<std::uint64_t>(std::get<0>(GetParam()))};
  streams_world cluster_{world_, 1};
  builder flow_;
};

TEST_P(EqualTimes, OfABurstKeepTheirOrderThroughAJoin) {
  collect_paths(join_products(flow_.stream<text, text>("views")));
  expect_paths_in_order({"views"}, 0s);
}

TEST_P(EqualTimes, OfABurstKeepTheirOrderThroughAProcessor) {
  class forwarder final : public record_processor<text, text> {
    void on_record(const record<text, text>& in) override { forward(in.key, in.value); }
  };
  flow_.add_store(make_key_value_store("seen"));
  const auto by_product = flow_.stream<text, text>("views").select_key([](const text& view) { return view.substr(1); });
  collect_paths(by_product.repartition().process<forwarder>({"seen"}));
  expect_paths_in_order({"views"}, 0s);
}

TEST_P(EqualTimes, OfWholeSecondsKeepTheirOrderThroughAJoin) {
  collect_paths(join_products(read_by_second("views")));
  expect_paths_in_order({"views"}, 300ms);
}

TEST_P(EqualTimes, KeepTheirOrderThroughAMergeAndAnotherKey) {
  collect_paths(read_by_second("clicks").merge(read_by_second("views")));
  expect_paths_in_order({"views", "clicks"}, 300ms);
}

TEST_P(EqualTimes, KeepTheirOrderThroughAMerge) {
  collect(read_by_second("clicks").merge(read_by_second("views")).group_by_key());
  expect_paths_in_order({"views", "clicks"}, 300ms);
}

INSTANTIATE_TEST_SUITE_P(LiveOrBacklog, EqualTimes, ::testing::Combine(::testing::Range(1, 4), ::testing::Bool()));

}  // namespace
}  // namespace moldau::streams
