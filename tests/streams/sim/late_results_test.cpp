// A late record may still count, and yet change a result. The application reports that.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tests/streams/sim/streams_world.hpp"

namespace moldau::streams {
namespace {
namespace late_results {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using text = std::string;

constexpr const char* late_partner = "got 1 record after the partner's window had closed";
constexpr const char* split_session = "one session may have become two";
constexpr const char* later_row = "may not have the row of that time";

class LateResults : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "other", "out"}) cluster_.create(topic, 1);
  }
  /// Gives the application the time to process it.
  void write(const text& topic, const text& key, std::chrono::seconds time) {
    cluster_.write(topic, {{key, topic, start_ms_ + (time / 1ms)}});
    if (app_.is_up()) cluster_.live(30s);
  }
  void start() {
    app_.start(flow_, cluster_.exactly_once_options());
    cluster_.live(30s);
  }
  [[nodiscard]] std::vector<text> results_of(const text& key) {
    std::vector<text> out;
    for (const text_record& each : cluster_.read("out")) {
      if (each.key == key) out.push_back(each.value.value());
    }
    return out;
  }
  void start_left_join() {
    const auto say = [](const text&, const text* payment) { return text(payment == nullptr ? "unpaid" : "paid"); };
    flow_.stream<text, text>("in").left_join(flow_.stream<text, text>("other"), say, within(60s).grace(10s)).to("out");
    start();
  }
  void start_sessions() {
    flow_.stream<text, text>("in")
        .group_by_key()
        .windowed(sessions(60s).grace(10s))
        .emit_on_close()
        .count({.name = "s"})
        .to_stream()
        .map([](const session<text>& of, std::int64_t clicks) { return std::pair(of.key, std::to_string(clicks)); })
        .to("out");
    start();
  }
  void start_table_join() {
    flow_.stream<text, text>("in").join(flow_.table<text, text>("other"), std::plus<text>()).to("out");
    start();
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& app_ = cluster_.add_instance();
  builder flow_;
  std::int64_t start_ms_ = cluster_.wall_ms() - 3'600'000;
};

TEST_F(LateResults, ALeftJoinReportsAPartnerAfterTheResultWithoutIt) {
  start_left_join();
  write("in", "a", 0s);
  write("in", "b", 71s);
  write("other", "a", 1s);
  EXPECT_THAT(results_of("a"), ElementsAre("unpaid", "paid"));
  EXPECT_TRUE(app_.has_warned(late_partner));
}

TEST_F(LateResults, ALeftJoinAcceptsAPartnerWithinItsGrace) {
  start_left_join();
  write("in", "a", 0s);
  write("in", "b", 70s);
  write("other", "a", 1s);
  EXPECT_THAT(results_of("a"), ElementsAre("paid"));
  EXPECT_FALSE(app_.has_warned(late_partner));
}

TEST_F(LateResults, SessionsReportARecordThatMissesAClosedSession) {
  start_sessions();
  for (const auto time : {0s, 30s, 110s, 70s, 400s}) write("in", "u", time);
  EXPECT_THAT(results_of("u"), ElementsAre("2", "2"));
  EXPECT_TRUE(app_.has_warned(split_session));
}

TEST_F(LateResults, SessionsAcceptRecordsWithinTheGraceOrWithinAnOpenSession) {
  start_sessions();
  for (const auto time : {0s, 30s, 100s, 90s, 40s, 400s}) write("in", "u", time);
  EXPECT_THAT(results_of("u"), ElementsAre("5"));
  EXPECT_FALSE(app_.has_warned(split_session));
}

TEST_F(LateResults, ABacklogReportsALaterFirstRowInATableThatWasAlreadyInUse) {
  write("other", "a", 0s);
  write("in", "b", 10s);
  write("other", "b", 13s);
  start_table_join();
  EXPECT_THAT(results_of("b"), ElementsAre("inother"));
  EXPECT_TRUE(app_.has_warned(later_row));
}

TEST_F(LateResults, ABacklogAcceptsASnapshotThatWasTakenAfterIt) {
  write("in", "b", 10s);
  write("other", "a", 12s);
  write("other", "b", 13s);
  start_table_join();
  EXPECT_THAT(results_of("b"), ElementsAre("inother"));
  EXPECT_FALSE(app_.has_warned(later_row));
}

}  // namespace late_results
}  // namespace
}  // namespace moldau::streams
