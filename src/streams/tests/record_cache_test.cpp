#include "streams/runtime/task/record_cache.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <random>

#include "moldau/streams/application.hpp"
#include "streams/tests/one_task.hpp"

namespace moldau::streams {
namespace {
namespace record_caches {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using text = std::string;

text append(const text& all, const text& next) {
  return all + next;
}

grouped_stream<text, text> read_grouped(builder& flow) {
  return flow.stream<text, text>("in").group_by_key();
}

/// The last record of each key that isn't deleted.
std::map<text, sent_record> as_table(const std::vector<sent_record>& records) {
  std::map<text, sent_record> out;
  for (const sent_record& each : records) out[each.topic + each.key] = each;
  std::erase_if(out, [](const auto& each) { return each.second.value == "-"; });
  return out;
}

bool is_subsequence(const std::vector<sent_record>& part, const std::vector<sent_record>& whole) {
  auto next = part.begin();
  for (const sent_record& each : whole) next += next != part.end() && *next == each ? 1 : 0;
  return next == part.end();
}

TEST(RecordCache, ForwardsTheLatestResultOfEachKeyAtACommit) {
  builder flow;
  read_grouped(flow).reduce(append).to_stream().to("out");
  one_task run(flow.graph(), 100'000);
  run.pipe("in", "a", "1", 1);
  run.pipe("in", "b", "2", 2);
  run.pipe("in", "a", "3", 3);
  EXPECT_TRUE(run.sent.empty());
  run.running().before_commit();
  EXPECT_THAT(run.sent, ElementsAre(sent_record{"out", "b", "2", 2}, sent_record{"out", "a", "13", 3}));
  EXPECT_EQ(run.caches.used_bytes, 0);
}

TEST(RecordCache, HoldsNoMoreThanItCanForwardInTimeAtACommit) {
  flush_timer::duration now{};
  builder flow;
  read_grouped(flow).reduce(append).to_stream().peek([&now](const text&) { now += 6ms; }).to("out");
  one_task run(flow.graph(), 10'000'000);
  run.caches.timer = flush_timer(600ms, [&now] { return now; });
  for (int i = 0; i < 3'000; ++i) run.pipe("in", std::to_string(i), "v", 1);
  const flush_timer::duration start = now;
  run.running().before_commit();
  EXPECT_EQ(now - start, 600ms);
  EXPECT_EQ(run.sent.size(), 3'000);
}

TEST(RecordCache, ASlowFlushLimitsTheNextOneHoweverQuickOtherEntriesAre) {
  flush_timer timer(1s, [] { return flush_timer::duration(); });
  timer.add_flush(20s, 2'000);
  for (int i = 0; i < 10'000; ++i) timer.add_sample(1us);
  EXPECT_TRUE(timer.is_over_limit(101));
  for (int i = 0; i < 10; ++i) timer.add_flush(1ms, 100);
  EXPECT_FALSE(timer.is_over_limit(10'000));
}

TEST(RecordCache, OnlyOmitsSupersededUpdatesAndStaysWithinItsBudget) {
  const std::vector<std::function<void(builder&)>> topologies{
      [](builder& flow) { read_grouped(flow).reduce(append).to_stream().to("out"); },
      [](builder& flow) { read_grouped(flow).windowed(hopping(20ms, 10ms)).reduce(append).to_stream().to("out"); },
      [](builder& flow) { read_grouped(flow).windowed(sessions(9ms)).reduce(append).to_stream().to("out"); },
      [](builder& flow) { read_grouped(flow).cogroup<text>(append).aggregate("").to_stream().to("out"); }};
  for (const auto& build : topologies) {
    for (const std::size_t budget_bytes : {1U, 2'000U, 1'000'000U}) {
      builder flow;
      build(flow);
      one_task plain(flow.graph());
      one_task cached(flow.graph(), budget_bytes);
      std::mt19937 random(1);  // NOLINT(cert-msc51-cpp)
      for (int i = 0; i < 300; ++i) {
        const text key(1, static_cast<char>('a' + (random() % 6)));
        const auto time_ms = static_cast<std::int64_t>(random() % 8) + i;
        plain.pipe("in", key, "x", time_ms);
        cached.pipe("in", key, "x", time_ms);
        ASSERT_LE(cached.caches.used_bytes, budget_bytes);
        if (i % 50 != 49) continue;
        cached.running().before_commit();
        ASSERT_EQ(as_table(cached.sent), as_table(plain.sent));
      }
      EXPECT_TRUE(is_subsequence(cached.sent, plain.sent));
      EXPECT_EQ(cached.sent.size() == plain.sent.size(), budget_bytes == 1);
    }
  }
}

TEST(RecordCache, GivesARegroupedTableTheRowBeforeTheFirstUpdate) {
  builder flow;
  std::vector<text> seen;
  static_cast<void>(read_grouped(flow)
                        .reduce(append)
                        .group_by([&](const text& row) { return std::pair(text("all"), seen.emplace_back(row)); })
                        .count());
  one_task run(flow.graph(), 100'000);
  for (const char* value : {"1", "2", "3", "4"}) {
    run.pipe("in", "a", value, 1);
    if (*value == '2' || *value == '4') run.running().before_commit();
  }
  EXPECT_THAT(seen, ElementsAre("12", "12", "1234"));
}

TEST(RecordCache, IsLeftOutWhereItCouldChangeAStore) {
  const std::vector<std::function<void(builder&, const table<text, text>&)>> uses{
      [](builder&, const auto& sums) { static_cast<void>(sums.suppress(until_time_limit(1s))); },
      [](builder& flow, const auto& sums) { static_cast<void>(sums.join(flow.table<text, text>("other"), append)); },
      [](builder& flow, const auto& sums) { static_cast<void>(flow.stream<text, text>("other").join(sums, append)); },
      [](builder&, const auto& sums) { static_cast<void>(sums.to_stream().repartition().group_by_key().count()); }};
  for (const auto& use : uses) {
    builder flow({.watermarks = false});
    const table<text, text> sums = read_grouped(flow).reduce(append);
    sums.to_stream().to("out");
    use(flow, sums);
    one_task run(flow.graph(), 100'000);
    run.pipe("in", "a", "1", 1);
    EXPECT_THAT(run.sent, ::testing::Contains(sent_record{"out", "a", "1", 1}));
  }
}

TEST(RecordCache, AResultThatFailsAtTheCommitIsItsOwnDeadLetter) {
  builder flow;
  read_grouped(flow).reduce(append).to_stream().for_each([](const text&) { throw std::runtime_error("refused"); });
  one_task run(flow.graph(), 100'000);
  run.decision = on_error::dead_letter;
  run.pipe("in", "a", "1", 1);
  run.pipe("in", "a", "2", 2);
  run.running().before_commit();
  EXPECT_THAT(run.sent, ElementsAre(sent_record{"dead", "a", "12", 2}));
}

TEST(RecordCache, IsOffUnlessAPropertySetsIt) {
  const auto bytes_with = [](client::properties more) {
    more.insert({{"application.id", "app"}, {"bootstrap.servers", "localhost:9092"}});
    return application_options::from_properties(more).value().record_cache_bytes;
  };
  EXPECT_EQ(bytes_with({}), 0);
  EXPECT_EQ(bytes_with({{"cache.max.bytes.buffering", "5"}}), 5);
  EXPECT_EQ(bytes_with({{"cache.max.bytes.buffering", "5"}, {"statestore.cache.max.bytes", "0"}}), 0);
  application_options options;
  options.set_record_cache_bytes(7);
  EXPECT_EQ(options.record_cache_bytes, 7);
}

}  // namespace record_caches
}  // namespace
}  // namespace moldau::streams
