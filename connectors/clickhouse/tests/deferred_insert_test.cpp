// Inserts that are still in flight when `put` returns.
#include <gmock/gmock.h>

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "../stop_grace.hpp"
#include "common/deferred_put.hpp"
#include "common/tests/scripted_server.hpp"
#include "fixture.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using test_support::scripted_server;
using testing::ElementsAre;
using testing::HasSubstr;

/// A table with one column of the type Int8, whose values are letters.
class DeferredInsert : public testing::Test {
 protected:
  DeferredInsert() {
    sink_.worker.store(deferred_put::query("defer"), true);
    // A stream's first insert reads the table, and isn't deferred.
    EXPECT_TRUE(put("a"));
  }
  ~DeferredInsert() override { hold(false); }

  /// A letter's offset is its place in the alphabet. Capitals belong to partition 1.
  result<void> put(std::string_view letters) {
    std::vector<connect::record> records;
    for (const char one : letters) {
      records.push_back(row_at((one & 31) - 1, connect::value::map({{"id", int{one}}})));
      records.back().original_partition = one < 'a' ? 1 : 0;
    }
    return sink_.task.put(records);
  }
  /// While set, the server doesn't respond to inserts.
  void hold(bool is_held) {
    const std::lock_guard locked(mutex_);
    is_held_ = is_held;
    changed_.notify_all();
  }
  /// The next `times` inserts with this letter get the error.
  void refuse(char letter, const std::string& message, int times) {
    const std::lock_guard locked(mutex_);
    refused_letter_ = letter;
    refusal_ = message;
    refusals_left_ = times;
  }
  /// The rows of each insert so far; "!" marks those that were refused.
  std::vector<std::string> inserts() {
    const std::lock_guard locked(mutex_);
    return inserts_;
  }
  std::string token(std::size_t index) {
    const std::lock_guard locked(mutex_);
    return tokens_.at(index);
  }

  scripted_server::response respond(const scripted_server::request& got) {
    if (got.body.contains("system.tables")) return {200, R"(["Memory","Memory","UTC","1"])"};
    if (got.body.contains("system.columns")) return {200, R"(["id","Int8","","0"])"};
    const std::string rows = got.body.substr(got.body.find("Int8") + 4);
    const std::size_t token_at = got.line.find(token_setting);
    std::unique_lock locked(mutex_);
    EXPECT_TRUE(changed_.wait_for(locked, std::chrono::minutes(1), [&] { return !is_held_; }));
    const bool is_refused = rows.contains(refused_letter_) && refusals_left_-- > 0;
    inserts_.push_back(is_refused ? rows + "!" : rows);
    tokens_.push_back(got.line.substr(token_at, got.line.find('&', token_at) - token_at));
    return {is_refused ? 500 : 200, is_refused ? refusal_ : ""};
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_held_ = false;
  char refused_letter_ = 0;
  std::string refusal_;
  int refusals_left_ = 0;
  std::vector<std::string> inserts_;
  std::vector<std::string> tokens_;
  scripted_server peer_{[this](const scripted_server::request& got) { return respond(got); }};
  running_task sink_{settings_for(peer_.url())};
};

TEST_F(DeferredInsert, PutReturnsBeforeTheResponseAndTheNextPutWaitsForIt) {
  hold(true);
  ASSERT_TRUE(put("bc"));
  EXPECT_THAT(inserts(), ElementsAre("a"));
  hold(false);
  ASSERT_TRUE(put("de"));
  ASSERT_TRUE(put(""));
  EXPECT_THAT(inserts(), ElementsAre("a", "bc", "de"));
  EXPECT_EQ((std::set{token(0), token(1), token(2)}).size(), 3U);
}

TEST_F(DeferredInsert, KeepsTheOrderOfEachPartition) {
  for (const char* letters : {"A", "bBcC", "D", "d", "eE", ""}) ASSERT_TRUE(put(letters));
  EXPECT_THAT(inserts(), ElementsAre("a", "A", "bc", "BC", "D", "d", "e", "E"));
}

TEST_F(DeferredInsert, ALateTemporaryErrorRepeatsTheBatchWithItsTokenBeforeLaterRecords) {
  refuse('b', "Code: 252. DB::Exception: Too many parts", 2);
  ASSERT_TRUE(put("bc"));
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto done = put("de");
    ASSERT_FALSE(done);
    EXPECT_TRUE(done.error().retriable());
  }
  ASSERT_TRUE(put("de"));
  EXPECT_THAT(inserts(), ElementsAre("a", "bc!", "bc!", "bc", "de"));
  EXPECT_EQ(token(1), token(3));
}

TEST_F(DeferredInsert, ALateRefusalReportsItsRecordAndWritesTheOthersOnce) {
  refuse('c', "Code: 469. DB::Exception: Constraint violated", 100);
  for (const char* letters : {"bcde", "fg", "hi", ""}) ASSERT_TRUE(put(letters));
  std::string written;
  for (const std::string& one : inserts()) written += one.ends_with('!') ? "" : one;
  EXPECT_EQ(written, "abdefghi");
  ASSERT_EQ(sink_.worker.reported.size(), 1U);
  EXPECT_EQ(sink_.worker.reported[0].first.original_offset, 2);
  EXPECT_EQ(sink_.worker.reported[0].first.value["id"].integer(), 'c');
}

// The table has the rows already when a view fails.
TEST_F(DeferredInsert, ALateFatalErrorSendsNothingMore) {
  refuse('b', "Code: 395. DB::Exception: while pushing to view v", 1);
  ASSERT_TRUE(put("bc"));
  const auto done = put("de");
  ASSERT_FALSE(done);
  EXPECT_FALSE(done.error().retriable());
  EXPECT_THAT(done.error().message, HasSubstr("pushing to view"));
  EXPECT_EQ(sink_.task.pre_commit({{"t", 0, 1}}).value().at(0).offset, 1);
  EXPECT_THAT(inserts(), ElementsAre("a", "bc!"));
}

TEST_F(DeferredInsert, ARecordThatDoesNotFitIsReportedAfterTheInsertInFlight) {
  ASSERT_TRUE(put("bc"));
  sink_.worker.tolerates = false;
  ASSERT_FALSE(sink_.task.put(std::vector{row_at(3, connect::value::map({{"id", 1000}}))}));
  EXPECT_THAT(inserts(), ElementsAre("a", "bc"));
  ASSERT_EQ(sink_.worker.reported.size(), 1U);
  EXPECT_EQ(sink_.worker.reported[0].first.original_offset, 3);
}

TEST(StopGrace, CountsFromTheFirstSignOfTheStop) {
  stop_grace grace;
  const std::chrono::steady_clock::time_point stop = std::chrono::steady_clock::time_point() + std::chrono::hours(1);
  EXPECT_FALSE(grace.is_over(false, {}));
  EXPECT_FALSE(grace.is_over(true, stop));
  EXPECT_FALSE(grace.is_over(true, stop + stop_grace::length - std::chrono::milliseconds(1)));
  EXPECT_TRUE(grace.is_over(true, stop + stop_grace::length));
}

TEST_F(DeferredInsert, AStopCancelsAnUnansweredInsertAndLeavesItsOffsetsUnsafe) {
  hold(true);
  ASSERT_TRUE(put("bc"));
  sink_.worker.is_stopping = true;
  EXPECT_FALSE(put(""));
  EXPECT_EQ(sink_.task.pre_commit({{"t", 0, 3}}).value().at(0).offset, 1);
}

TEST_F(DeferredInsert, ClosingAbandonsOnlyTheInsertOfThatPartition) {
  refuse('b', "Code: 252. DB::Exception: Too many parts", 1);
  ASSERT_TRUE(put("bc"));
  sink_.task.close(std::vector<connect::topic_offset>{{"t", 1, -1}});
  EXPECT_FALSE(put(""));
  ASSERT_TRUE(put(""));
  hold(true);
  ASSERT_TRUE(put("de"));
  sink_.task.close(std::vector<connect::topic_offset>{{"t", 0, -1}});
  EXPECT_TRUE(put(""));
  EXPECT_THAT(inserts(), ElementsAre("a", "bc!", "bc"));
}

}  // namespace
}  // namespace moldau::connectors::clickhouse
