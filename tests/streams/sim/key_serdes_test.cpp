#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include "tests/streams/sim/streams_world.hpp"

/// Joins and cogroups whose inputs have different key serdes, on several partitions.
namespace moldau::streams {
namespace {
namespace key_serdes {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using text = std::string;

/// Keys as JSON strings.
struct quoted_text {
  void write(const text& value, std::vector<std::byte>& out) const { serde<text>().write('"' + value + '"', out); }
  [[nodiscard]] result<text> read(bytes_view from) const { return text(as_text(from).substr(1, from.size() - 2)); }
};

/// Reads keys with and without a leading space.
struct trimmed_text {
  void write(const text& value, std::vector<std::byte>& out) const { serde<text>().write(value, out); }
  [[nodiscard]] result<text> read(bytes_view from) const {
    return text(as_text(from).substr(as_text(from).starts_with(' ') ? 1 : 0));
  }
};

text concatenate(const text& left, const text& right) {
  return left + right;
}

class KeySerdes : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "quoted", "out"}) cluster_.create(topic, 4);
    for (int i = 0; i < 20; ++i) {
      const text key = "c" + std::to_string(i);
      cluster_.send("quoted", {'"' + key + '"', "+", cluster_.wall_ms() - 1'000});
      cluster_.send("in", {"o" + std::to_string(i), key});
      expected_[key] = key + "+";
    }
    cluster_.flush();
  }
  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(60);
  }

  stream<text, text> rekeyed() {
    return flow_.stream<text, text>("in").select_key([](const text& value) { return value; });
  }
  stream<text, text> quoted_stream() { return flow_.stream<text, text>("quoted", quoted_text(), serde<text>()); }
  table<text, text> quoted_table() { return flow_.table<text, text>("quoted", quoted_text(), serde<text>()); }

  void expect_every_partner_met(const stream<text, text>& results) {
    results.to("out", serde<text>(), serde<text>());
    instance_.start(flow_, cluster_.options());
    static_cast<void>(cluster_.await([&] { return cluster_.read_table("out") == expected_; }, 30s));
    EXPECT_EQ(cluster_.read_table("out"), expected_);
  }
  text failure() {
    instance_.start(flow_, cluster_.options());
    return cluster_.await([&] { return instance_.has_ended(); }, 30s) ? instance_.failure() : "";
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& instance_ = cluster_.add_instance();
  builder flow_{{.watermarks = false}};
  std::map<text, text> expected_;
};

TEST_F(KeySerdes, ARekeyedStreamMeetsAStream) {
  expect_every_partner_met(rekeyed().join(quoted_stream(), concatenate, within(1h).grace(0s)));
}

TEST_F(KeySerdes, AStreamMeetsARekeyedStream) {
  expect_every_partner_met(quoted_stream().join(
      rekeyed(), [](const text& left, const text& right) { return right + left; }, within(1h).grace(0s)));
}

TEST_F(KeySerdes, ARekeyedStreamMeetsATable) {
  expect_every_partner_met(rekeyed().join(quoted_table(), concatenate));
}

TEST_F(KeySerdes, ARekeyedStreamMeetsTheOtherInputOfACogroup) {
  expect_every_partner_met(
      rekeyed()
          .group_by_key()
          .cogroup<text>([](text& sum, const text& value) { sum.insert(0, value); })
          .cogroup(quoted_stream().group_by_key(), [](text& sum, const text& value) { sum += value; })
          .aggregate("")
          .to_stream());
}

TEST_F(KeySerdes, AGroupingWithNamedSerdesMeetsATable) {
  const auto latest = rekeyed().group_by_key(quoted_text(), serde<text>()).reduce(concatenate);
  expect_every_partner_met(latest.join(quoted_table(), concatenate).to_stream());
}

TEST_F(KeySerdes, NamingAnotherKeySerdeRepartitionsAStream) {
  expect_every_partner_met(
      rekeyed().repartition().serialized_with(quoted_text(), serde<text>()).join(quoted_table(), concatenate));
}

TEST_F(KeySerdes, InputsWhoseKeyBytesDifferStopTheApplication) {
  rekeyed().repartition("by-customer").join(quoted_table(), concatenate).to("out");
  EXPECT_THAT(failure(), HasSubstr("the key serdes of by-customer-repartition and quoted write different bytes"));
}

TEST_F(KeySerdes, TablesWhoseKeyBytesDifferStopTheApplication) {
  flow_.table<text, text>("in").join(quoted_table(), concatenate).to_stream().to("out");
  EXPECT_THAT(failure(), HasSubstr("the key serdes of in and quoted write different bytes"));
}

TEST_F(KeySerdes, AStreamThatIsGivenWindowedKeysMeetsAWindowedTable) {
  const auto in_window = [](const text& key) { return windowed<text>{key, 0, unlimited_windows::size_ms}; };
  const auto rows = quoted_stream().group_by_key().windowed(unlimited()).reduce(concatenate);
  expect_every_partner_met(
      flow_.stream<text, text>("in")
          .select_key(in_window)
          .serialized_with(serde<windowed<text>>{.size_ms = unlimited_windows::size_ms}, serde<text>())
          .join(rows, concatenate)
          .select_key([](const windowed<text>& of, const text&) { return of.key; }));
}

TEST_F(KeySerdes, WindowedTablesWhoseKeyBytesDifferStopTheApplication) {
  const auto in_windows = [](const stream<text, text>& from) {
    return from.group_by_key().windowed(tumbling(1h).grace(0s)).reduce(concatenate);
  };
  in_windows(flow_.stream<text, text>("in")).join(in_windows(quoted_stream()), concatenate).to_stream().to("out");
  EXPECT_THAT(failure(), HasSubstr("the key serdes of in and quoted write different bytes"));
}

TEST_F(KeySerdes, AnAggregateRefusesAKeyThatOtherBytesHavePutIntoAnotherPartitionAlsoAfterARestart) {
  flow_.stream<text, text>("in", trimmed_text(), serde<text>())
      .group_by_key()
      .count({.name = "c"})
      .to_stream()
      .to("out");
  cluster_.send("in", {" key", "1"}, partition_id(0));
  cluster_.send("in", {" key", "2"}, partition_id(0));
  cluster_.send("in", {"key", "3"}, partition_id(0));
  cluster_.send("in", {"other", "1"}, partition_id(1));
  cluster_.flush();
  ASSERT_EQ(failure(), "");
  cluster_.send("in", {" other", "2"}, partition_id(2));
  ASSERT_TRUE(cluster_.await([&] { return instance_.has_ended(); }));
  EXPECT_THAT(instance_.failure(), HasSubstr("c would get two rows for equal keys"));
  EXPECT_THAT(failure(), HasSubstr("call repartition()"));
  EXPECT_EQ(cluster_.read("out").size(), expected_.size() + 4);
}

}  // namespace key_serdes
}  // namespace
}  // namespace moldau::streams
