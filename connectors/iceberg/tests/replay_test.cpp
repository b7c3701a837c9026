// A table's stored offsets against topics that were replaced, restored or read again, and against rollbacks.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <random>

#include "fake_lake.hpp"

namespace moldau::connectors::iceberg::test {
namespace {

using testing::Contains;
using testing::HasSubstr;

/// One task on a topic whose records have distinct ids, which are also their timestamps.
class IcebergReplay : public testing::Test {
 protected:
  struct partition_log {
    std::vector<connect::record> records;
    std::int64_t end = 0;
    std::int64_t group_offset = 0;
    std::int64_t position = 0;
  };

  void produce(int count, std::int32_t partition = 0) {
    partition_log& log = logs.at(static_cast<std::size_t>(partition));
    for (; count > 0; --count, ++next_id) {
      log.records.push_back(record_at(partition, log.end++, value::map({{"id", next_id}, {"to", route(next_id)}})));
      log.records.back().timestamp_ms = next_id;
    }
  }
  std::string route(std::int64_t id) const { return "db.t" + std::to_string(id % table_count); }

  void replace_topic(std::string id) {
    topic_id = std::move(id);
    logs = {};
    running.reset();
  }
  /// As a broker whose disk is an old copy: the topic keeps its id.
  void restore(std::int64_t end) {
    std::erase_if(logs[0].records, [&](const connect::record& one) { return one.original_offset >= end; });
    logs[0].end = end;
    logs[0].group_offset = std::min(logs[0].group_offset, end);
    running.reset();
  }
  void rewind(std::int64_t offset) {
    logs[0].group_offset = offset;
    running.reset();
  }

  /// Hands over up to three records of each partition, and commits. Returns whether the task is idle.
  result<bool> poll() {
    if (!running) {
      const connect::properties given = {{"iceberg.tables.dynamic-enabled", "true"},
                                         {"iceberg.tables.upsert-mode-enabled", upserts ? "true" : "false"},
                                         {"iceberg.tables.default-id-columns", upserts ? "id" : ""},
                                         {"iceberg.tables.route-field", "to"},
                                         {"iceberg.tables.auto-create-enabled", "true"},
                                         {"iceberg.control.commit.interval-ms", "1000"}};
      running = std::make_unique<running_task>(lake, read_options(sink_settings(given)).value());
      for (partition_log& log : logs) log.position = log.group_offset;
    }
    std::vector<connect::record> records;
    for (std::int32_t partition = 0; partition_log& log : logs) {
      running->worker.store(topic_lookup::query("topic_id", "t", partition), topic_id);
      running->worker.store(topic_lookup::query("end_offset", "t", partition++), log.end);
      for (int count = 0; const connect::record& one : log.records) {
        if (one.original_offset < log.position || count++ >= 3) continue;
        log.position = one.original_offset + 1;
        if (one.value["id"].integer() != filtered_id) {
          records.push_back(one);
          continue;
        }
        running->worker.store(topic_lookup::record_query("t", one.original_partition, one.original_offset),
                              value::map({{"offset", one.original_offset}, {"timestamp", filtered_id}}));
      }
    }
    if (!records.empty()) MOLDAU_TRY(running->task.put(records));
    follow_seeks();
    lake->now_ms += 1000;
    MOLDAU_TRY_ASSIGN(const auto safe,
                      running->task.pre_commit({{"t", 0, logs[0].position}, {"t", 1, logs[1].position}}));
    for (const connect::topic_offset& one : safe)
      logs.at(static_cast<std::size_t>(one.partition)).group_offset = one.offset;
    follow_seeks();
    return records.empty();
  }
  void follow_seeks() {
    for (const connect::topic_offset& to : std::exchange(running->worker.positions, {})) {
      logs.at(static_cast<std::size_t>(to.partition)).position = to.offset;
    }
  }
  /// Returns the task's failure, or nothing once it has committed everything.
  std::string consume() {
    for (int i = 0; i < 500; ++i) {
      const auto is_idle = poll();
      if (!is_idle) return is_idle.error().message;
      const auto is_committed = [](const partition_log& log) { return log.group_offset == log.position; };
      if (*is_idle && std::ranges::all_of(logs, is_committed)) return "";
    }
    return "The task makes no progress";
  }

  std::multiset<std::int64_t> ids() {
    std::multiset<std::int64_t> out;
    for (std::int64_t table = 0; table < table_count; ++table) {
      for (const std::string& row : lake->rows(route(table))) out.insert(std::stoll(row.substr(3)));
    }
    return out;
  }
  std::multiset<std::int64_t> all_ids() const {
    std::multiset<std::int64_t> out;
    for (std::int64_t id = 0; id < next_id; ++id) out.insert(id);
    return out;
  }
  void expect_each_record_once() {
    EXPECT_EQ(consume(), "");
    EXPECT_EQ(ids(), all_ids());
  }
  /// Leaves the table as a release without topic ids would have written it.
  void remove_details() {
    fake_lake::table& table = lake->tables.at("db.t0");
    const std::string key = progress_details_key(progress_summary_key("sink"));
    ASSERT_EQ(table.properties.erase(key + "@main"), 1U);
    for (value& one : table.snapshots) one = with_member(one, "summary", with_member(one["summary"], key, {}));
  }

  std::shared_ptr<fake_lake> lake = std::make_shared<fake_lake>();
  std::unique_ptr<running_task> running;
  std::array<partition_log, 2> logs;
  std::string topic_id = "first";
  std::int64_t table_count = 1;
  std::int64_t next_id = 0;
  /// A transform drops this record.
  std::int64_t filtered_id = -1;
  bool upserts = false;
};

TEST_F(IcebergReplay, ARewoundGroupSkipsTheHeldRecordsAndLogsIt) {
  produce(10);
  expect_each_record_once();
  rewind(2);
  produce(1);
  ASSERT_TRUE(poll());
  EXPECT_EQ(logs[0].group_offset, 2) << "the skip has no proof yet";
  expect_each_record_once();
  EXPECT_THAT(running->worker.lines, Contains(HasSubstr("up to offset 9; skipping from offset 2")));
}

TEST_F(IcebergReplay, ANewTableWithTheOldOnesPropertiesIsWrittenWhole) {
  produce(10);
  expect_each_record_once();
  fake_lake::table& table = lake->tables.at("db.t0");
  fake_lake::table copy;
  copy.schemas = table.schemas;
  copy.specs = table.specs;
  copy.properties = table.properties;
  copy.last_column_id = table.last_column_id;
  table = std::move(copy);
  rewind(0);
  produce(1);
  expect_each_record_once();
}

TEST_F(IcebergReplay, ASkipSurvivesTheCompactionOfTheLastRecord) {
  produce(10);
  expect_each_record_once();
  logs[0].records.pop_back();
  produce(2);
  rewind(0);
  expect_each_record_once();
}

TEST_F(IcebergReplay, AnotherTopicOfTheSameNameIsWrittenWhole) {
  for (const int count : {10, 15, 15, 4}) {
    replace_topic("topic " + std::to_string(next_id));
    produce(count);
    expect_each_record_once();
  }
  EXPECT_THAT(running->worker.lines, Contains(HasSubstr("another topic with this name")));
}

TEST_F(IcebergReplay, NewRecordsAtOldOffsetsOfARestoredTopicAreWritten) {
  produce(10);
  expect_each_record_once();
  for (const int count : {9, 9, 1}) {
    restore(5);
    produce(count);
    expect_each_record_once();
  }
}

TEST_F(IcebergReplay, ARestoreIsNoticedIfATransformDropsTheRecordAtTheLastOffset) {
  // The dropped record is the partition's last one, or others follow it.
  for (const int count : {5, 7}) {
    lake = std::make_shared<fake_lake>();
    replace_topic("first");
    next_id = 0;
    filtered_id = 14;
    produce(10);
    expect_each_record_once();
    restore(5);
    produce(count);
    EXPECT_EQ(consume(), "");
    std::multiset<std::int64_t> expected = all_ids();
    expected.erase(filtered_id);
    EXPECT_EQ(ids(), expected);
  }
}

TEST_F(IcebergReplay, UpsertsFromBeforeARestoreAreNotRepeated) {
  upserts = true;
  produce(10);
  expect_each_record_once();
  // The partition is shorter than the table's position, and then longer.
  for (const int count : {2, 9}) {
    restore(5);
    produce(count);
    rewind(3);
    EXPECT_THAT(consume(), HasSubstr("offset 3 is no newer than those"));
  }
  rewind(5);
  EXPECT_EQ(consume(), "");
  EXPECT_EQ(ids().size(), 19U);
}

TEST_F(IcebergReplay, ATruncationUnderARunningTaskIsNoticed) {
  produce(10);
  expect_each_record_once();
  auto kept = std::move(running);
  restore(5);
  running = std::move(kept);
  logs[0].position = 5;
  produce(8);
  expect_each_record_once();
}

TEST_F(IcebergReplay, RecordsThatARollbackRemovesAreWrittenAgain) {
  produce(9);
  expect_each_record_once();
  produce(9, 1);
  expect_each_record_once();
  for (const bool restarts : {false, true}) {
    lake->roll_back("db.t0", 0);
    if (restarts) running.reset();
    produce(1);
    produce(1, 1);
    ASSERT_TRUE(poll() && poll());
    // The group's offsets may be ahead of the table's at any time.
    for (partition_log& log : logs) log.group_offset = log.end - 1;
    running.reset();
    expect_each_record_once();
  }
}

TEST_F(IcebergReplay, ARollbackToAnUnknownPositionFailsTheTaskUntilItsOffsetIsSet) {
  produce(3);
  expect_each_record_once();
  lake->maintain("db.t0", true);
  produce(3);
  expect_each_record_once();
  lake->roll_back("db.t0", 0);
  produce(1);
  EXPECT_THAT(consume(), HasSubstr("A rollback has removed records of t-0"));
  const services with = services_of(lake);
  ASSERT_TRUE(reset_progress({with, "sink", "db.t0", "main"}, std::vector<connect::topic_offset>{{"t", 0, 3}}));
  rewind(3);
  expect_each_record_once();
}

TEST_F(IcebergReplay, ATableOfAnEarlierReleaseIsContinued) {
  produce(10);
  expect_each_record_once();
  remove_details();
  rewind(0);
  produce(2);
  expect_each_record_once();
  replace_topic("second");
  produce(15);
  expect_each_record_once();
}

TEST_F(IcebergReplay, ATableOfAnEarlierReleaseNeverHidesRecordsThatAreNewerThanItsCommit) {
  produce(10);
  expect_each_record_once();
  remove_details();
  replace_topic("second");
  next_id = lake->now_ms + 1;
  produce(15);
  EXPECT_THAT(consume(), HasSubstr("newer than that commit"));
}

TEST_F(IcebergReplay, NoSequenceOfOperatorActionsLosesARecordSilently) {
  const char* const wanted = std::getenv("MOLDAU_ICEBERG_SEEDS");
  const std::uint64_t seeds = wanted == nullptr ? 20 : std::stoull(wanted);
  std::uint64_t failed_count = 0;
  for (std::uint64_t seed = 0; seed < seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    const auto below = [&](std::int64_t limit) {
      return static_cast<std::int64_t>(random() % static_cast<std::uint64_t>(limit));
    };
    lake = std::make_shared<fake_lake>();
    replace_topic("first");
    table_count = 1 + below(2);
    bool may_repeat = false;
    for (int step = 0; step < 12; ++step) {
      produce(static_cast<int>(1 + below(6)), static_cast<std::int32_t>(below(2)));
      for (std::int64_t count = below(4); count > 0; --count) static_cast<void>(poll());
      const std::string table = route(below(table_count));
      const std::int64_t action = below(12);
      if (action <= 1) running.reset();
      if (action == 2) rewind(below(logs[0].group_offset + 1));
      if (action == 3) replace_topic("topic " + std::to_string(step));
      if (action == 4) restore(below(logs[0].end + 1));
      if (action == 5) lake->maintain(table, false);
      if (action == 6 && step < 4) lake->maintain(table, true);
      if (action == 7 && step >= 4 && lake->tables.contains(table) && lake->tables[table].snapshots.size() > 3) {
        lake->roll_back(table, lake->tables[table].snapshots.size() - 2 - static_cast<std::size_t>(below(2)));
      }
      // Nothing tells the records before the end of a restored log from new ones.
      may_repeat = may_repeat || action == 4;
    }
    for (const std::int32_t partition : {0, 1}) produce(2, partition);
    if (const std::string failure = consume(); !failure.empty()) {
      EXPECT_THAT(failure, HasSubstr("A rollback has removed"));
      ++failed_count;
      continue;
    }
    const std::multiset<std::int64_t> held = ids();
    for (const partition_log& log : logs) {
      for (const connect::record& one : log.records) {
        const std::size_t count = held.count(one.value["id"].integer());
        EXPECT_TRUE(count == 1 || (count > 1 && may_repeat)) << count << " rows of " << values::to_json(one.value);
      }
    }
  }
  EXPECT_LE(failed_count, seeds / 5);
}

}  // namespace
}  // namespace moldau::connectors::iceberg::test
