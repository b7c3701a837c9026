#include <gmock/gmock.h>

#include "../aiven_config.hpp"
#include "common/topic_lookup.hpp"
#include "core/values/iso_time.hpp"
#include "drivers.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::s3::testing {
namespace {

using connect::schema;
using connect::value;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Key;
using ::testing::Pair;

class S3Sink : public ::testing::Test {
 protected:
  void add(value content, std::size_t partition = 0) {
    logs_.resize(std::max(logs_.size(), partition + 1));
    logs_[partition].push_back(
        sink_record(std::ssize(logs_[partition]), std::move(content), static_cast<int>(partition)));
  }
  void add_numbers(std::int64_t from, std::int64_t to) {
    for (; from < to; ++from) add(from);
  }
  /// Starts a new task, as after a kill, and hands it all records. Returns the safe offset of partition 0.
  template <typename Keys = confluent_sink_keys>
  std::int64_t run(connect::properties given, std::int64_t committed = 0) {
    given.insert({{"format.class", "JsonFormat"}, {"flush.size", "2"}});
    driver_ = std::make_unique<sink_driver>(bucket_, now_ms_, options_of<Keys>(given), logs_,
                                            std::vector<std::int64_t>(logs_.size(), committed));
    driver_->worker.store(topic_lookup::query("topic_id", "t", 0), topic_id_);
    driver_->worker.store(topic_lookup::record_query("t", 0, 3), record_at_3_);
    return driver_->put_all()[0];
  }
  void reset_offsets(bool is_new_topic) {
    fake_store store(bucket_);
    const connect::topic_offset partition{"t", 0};
    const auto options = options_of<confluent_sink_keys>({{"format.class", "JsonFormat"}});
    ASSERT_TRUE(reset_commits(store, options, {&partition, 1}, is_new_topic));
  }

  fake_bucket bucket_;
  std::int64_t now_ms_ = 0;
  std::string topic_id_;
  /// The worker's response to a lookup of that offset.
  connect::value record_at_3_;
  sink_driver::partition_logs logs_;
  std::unique_ptr<sink_driver> driver_;
};

TEST_F(S3Sink, NamesObjectsAsConfluentDoesAndCommitsOnlyVisibleRecords) {
  add_numbers(0, 5);
  EXPECT_EQ(run({{"s3.object.tagging", "true"}, {"s3.object.tagging.key.value.pairs", "a:b"}}), 4);
  EXPECT_THAT(bucket_.data(), ElementsAre(Pair("topics/t/partition=0/t+0+0000000000.json", "0\n1\n"),
                                          Pair("topics/t/partition=0/t+0+0000000002.json", "2\n3\n")));
  EXPECT_THAT(bucket_.tags["topics/t/partition=0/t+0+0000000002.json"],
              ElementsAre(Pair("startOffset", "2"), Pair("endOffset", "3"), Pair("recordCount", "2"), Pair("a", "b")));
}

TEST_F(S3Sink, ADeletionWithoutThePartitionersFieldGoesToTheFolderOfTombstones) {
  add(value::map({{"id", 1}, {"__deleted", true}}));
  for (const connect::properties& given :
       {connect::properties{{"partitioner.class", "FieldPartitioner"}, {"partition.field.name", "id,shop"}},
        connect::properties{
            {"partitioner.class", "DailyPartitioner"}, {"timezone", "UTC"}, {"timestamp.extractor", "RecordField"}}}) {
    fake_bucket bucket;
    connect::properties all = {{"format.class", "JsonFormat"}, {"flush.size", "1"}};
    all.insert(given.begin(), given.end());
    sink_driver(bucket, now_ms_, options_of<confluent_sink_keys>(all), logs_, {0}).put_all();
    EXPECT_THAT(bucket.data(),
                ElementsAre(Pair("topics/t/tombstone/t+0+0000000000.json", "{\"id\":1,\"__deleted\":true}\n")));
  }
}

TEST_F(S3Sink, FieldValuesStayOneFolderAndBadRecordsAreReported) {
  for (const value& shop : {value("../a/b%"), value(), value(1.5), value(std::string(300, 'x')), value(true)}) {
    add(value::map({{"at", value::map({{"shop", shop}})}}));
  }
  add(value::map({{"other", 1}}));
  add(value());
  EXPECT_EQ(run({{"partitioner.class", "FieldPartitioner"}, {"partition.field.name", "at.shop"}, {"flush.size", "3"}}),
            7);
  EXPECT_THAT(bucket_.data(), ElementsAre(Key("topics/t/at.shop=..%2Fa%2Fb%25/t+0+0000000000.json"),
                                          Key("topics/t/at.shop=null/t+0+0000000001.json"),
                                          Key("topics/t/at.shop=true/t+0+0000000004.json")));
  ASSERT_EQ(driver_->worker.reported.size(), 4U);
  EXPECT_THAT(driver_->worker.reported[2].second.message, HasSubstr("t-0 offset 5: The record has no field at.shop"));
}

TEST_F(S3Sink, TimeFoldersFollowTheZoneAndJodasYear) {
  for (const char* const time : {"2024-12-30T22:59:59.999Z", "2024-12-31T00:00+01:00", "1719792000000", "2024-02-30"}) {
    add(value::map({{"timestamp", time}}));
  }
  run({{"partitioner.class", "HourlyPartitioner"},
       {"timezone", "Europe/Berlin"},
       {"timestamp.extractor", "RecordField"},
       {"flush.size", "1"}});
  EXPECT_THAT(bucket_.data(), ElementsAre(Key("topics/t/year=2024/month=07/day=01/hour=02/t+0+0000000002.json"),
                                          Key("topics/t/year=2024/month=12/day=30/hour=23/t+0+0000000000.json"),
                                          Key("topics/t/year=2024/month=12/day=31/hour=00/t+0+0000000001.json")));
  EXPECT_EQ(driver_->worker.reported.size(), 1U);
  EXPECT_EQ(joda_pattern::compile("'o''clock'=H xxxx-'W'ww-e MMM yy DDD")
                ->format(values::parse_iso_time("2024-12-30 07:00")->ms),
            "o'clock=7 2025-W01-1 Dec 24 365");
}

TEST_F(S3Sink, RotatesByRecordTimeAndCommitsAQuietPartitionByTheClock) {
  add_numbers(0, 4);
  EXPECT_EQ(run({{"flush.size", "100"}, {"rotate.interval.ms", "3000"}, {"timestamp.extractor", "Record"}}), 3);
  const int timer_requests = driver_->worker.commits;
  now_ms_ = 2999;
  EXPECT_EQ(driver_->pre_commit()[0], 3);
  EXPECT_GT(driver_->worker.commits, timer_requests);
  now_ms_ = 3000;
  EXPECT_EQ(driver_->pre_commit()[0], 4);
  EXPECT_EQ(bucket_.data().size(), 2U);
}

TEST_F(S3Sink, ASchemaChangeStartsAnObjectAndDecimalsFollowTheSetting) {
  const schema first = schema::structure("a").field("price", schema::decimal(2));
  add(value::structure(first, {*connect::parse_decimal("12.50")}));
  add(value::structure(first.field("n", schema::int32().optional().with_default(1)),
                       {*connect::parse_decimal("0.01")}));
  add(*values::parse_json("123456789012345678901234567890"));
  run({});
  EXPECT_THAT(bucket_.data(), ElementsAre(Pair(HasSubstr("0.json"), "{\"price\":\"BOI=\"}\n"),
                                          Pair(HasSubstr("1.json"), "{\"price\":\"AQ==\",\"n\":null}\n")));
  bucket_.objects.clear();
  run({{"json.decimal.format", "NUMERIC"}});
  EXPECT_EQ(bucket_.data().begin()->second, "{\"price\":12.50}\n");
}

TEST_F(S3Sink, MemoryStaysBoundedWithManyPartitionsAndFolders) {
  for (std::int64_t i = 0; i < 3000; ++i) {
    add(value::map({{"shop", i % 97}, {"text", std::string(900, 'x')}}), static_cast<std::size_t>(i % 50));
  }
  std::size_t most = 0;
  bucket_.inject = [&](std::string_view) {
    most = std::max(most, driver_->task.held_bytes());
    return fault::none;
  };
  run({{"partitioner.class", "FieldPartitioner"},
       {"partition.field.name", "shop"},
       {"flush.size", "100000"},
       {"rotate.interval.ms", "1000"},
       {"s3.buffer.bytes", "1048576"}});
  now_ms_ = 1000;
  EXPECT_THAT(driver_->pre_commit(), ::testing::Each(60));
  EXPECT_LT(most, 1'060'000U);
  EXPECT_EQ(driver_->task.held_bytes(), 0U);
  EXPECT_THAT(driver_->worker.lines, Contains(HasSubstr("Raise s3.buffer.bytes")));
}

TEST_F(S3Sink, AbortsItsOwnAbandonedUploadsOnly) {
  for (const char* const name : {"t+0+0000000007.json", "t+1+0000000007.json", "t+0+0000000007.bin", "other"}) {
    bucket_.uploads[name] = {std::string("topics/t/partition=0/") + name};
  }
  for (int i = 0; i < 6; ++i) add(std::string(1U << 20U, 'x'));
  run({{"flush.size", "100"}, {"s3.part.size", "5242880"}});
  EXPECT_EQ(bucket_.uploads.size(), 4U);
  driver_->task.stop();
  EXPECT_THAT(bucket_.uploads, ElementsAre(Key("other"), Key("t+0+0000000007.bin"), Key("t+1+0000000007.json")));
}

TEST_F(S3Sink, LeavesTheUploadsInOtherConnectorsFolders) {
  const std::pair<std::string, connect::properties> layouts[] = {
      {"t/partition=0", {}},
      {"t/a=1/b=x", {{"partitioner.class", "FieldPartitioner"}, {"partition.field.name", "a,b"}}},
      {"t/year=2026/month=03/day=01", {{"partitioner.class", "DailyPartitioner"}, {"timezone", "UTC"}}},
      {"t/year=2026/month=03/day=01/hour=12", {{"partitioner.class", "HourlyPartitioner"}, {"timezone", "UTC"}}},
      {"t/Mar/2026112",
       {{"partitioner.class", "TimeBasedPartitioner"},
        {"timezone", "UTC"},
        {"path.format", "MMM/YYYYdHH"},
        {"partition.duration.ms", "1"}}}};
  add(value::map({{"a", 1}, {"b", 2}}));
  for (const auto& [own, given] : layouts) {
    bucket_.uploads.clear();
    for (const auto& layout : layouts) {
      for (const std::string outer : {"", "other/", "t/"}) {
        bucket_.uploads[outer + layout.first] = {"topics/" + outer + layout.first + "/t+0+0000000007.json"};
      }
    }
    run(given);
    EXPECT_FALSE(bucket_.uploads.contains(own)) << own;
    EXPECT_EQ(bucket_.uploads.size(), 3 * std::size(layouts) - 1) << own;
  }
}

TEST_F(S3Sink, ARecreatedTopicOverwritesNothingWhetherOrNotTheWorkerNoticesIt) {
  add_numbers(0, 4);
  run({});
  // The new topic is shorter, then longer with other timestamps, and then the worker reports it.
  for (const std::int64_t size : {2, 6, 6}) {
    const auto before = bucket_.data();
    const std::int64_t first = std::ssize(before) * 100;
    logs_.clear();
    add_numbers(first, first + size);
    for (connect::record& one : logs_[0]) one.timestamp_ms = 1 + std::min<std::int64_t>(first, 300);
    if (before.size() == 6) reset_offsets(true);
    EXPECT_EQ(run({}), size);
    EXPECT_EQ(std::ssize(bucket_.data()), std::ssize(before) + size / 2);
    EXPECT_THAT(bucket_.data(), ::testing::IsSupersetOf(before));
  }
  EXPECT_THAT(bucket_.data(), Contains(Pair("topics/t/partition=0/t+0+r001+0000000000.json", "200\n201\n")));
}

TEST_F(S3Sink, ANewTopicOverwritesNothingAfterAResetOrUnderAnotherConnector) {
  std::int64_t next = 0;
  for (const char* const connector : {"test", "test", "second", "test", "second"}) {
    const auto before = bucket_.data();
    logs_.clear();
    add_numbers(next, next + 2);
    for (connect::record& one : logs_[0]) one.timestamp_ms = next++;
    topic_id_ = std::to_string(next);
    reset_offsets(false);
    EXPECT_EQ(run({{"name", connector}}), 2);
    EXPECT_EQ(bucket_.data().size(), before.size() + 1);
    EXPECT_THAT(bucket_.data(), ::testing::IsSupersetOf(before));
  }
  const auto all = bucket_.data();
  run({{"name", "third"}});
  EXPECT_EQ(bucket_.data(), all) << "the same topic keeps its names";
}

TEST_F(S3Sink, ACommitRecordProvesNothingForAnotherFolder) {
  add_numbers(0, 2);
  run({{"s3.commits.dir", "state"}});
  run({{"s3.commits.dir", "state"}, {"topics.dir", "new"}});
  for (connect::record& one : logs_[0]) one.topic = "u";
  run({{"s3.commits.dir", "state"}, {"topics.dir", "new"}});
  EXPECT_THAT(bucket_.data(),
              ElementsAre(Key("new/t/partition=0/t+0+0000000000.json"), Key("new/u/partition=0/t+0+0000000000.json"),
                          Key("topics/t/partition=0/t+0+0000000000.json")));
}

TEST_F(S3Sink, WithoutTheLastWrittenRecordTheTopicIdDecides) {
  topic_id_ = "first";
  add_numbers(0, 4);
  run({});
  logs_.clear();
  add_numbers(100, 104);
  logs_[0].back().original_offset = 4;
  topic_id_ = "second";
  run({});
  EXPECT_THAT(bucket_.data(), Contains(Pair("topics/t/partition=0/t+0+r001+0000000000.json", "100\n101\n")));
}

TEST_F(S3Sink, ARestoreIsNoticedIfATransactionsMarkerHasTheLastOffset) {
  add_numbers(0, 4);
  run({});
  logs_.clear();
  add_numbers(100, 104);
  logs_[0].back().original_offset = 4;
  record_at_3_ = connect::value::map({{"offset", 4}, {"timestamp", 3000}, {"may_be_removed", false}});
  run({});
  EXPECT_THAT(bucket_.data(), Contains(Pair("topics/t/partition=0/t+0+r001+0000000000.json", "100\n101\n")));
}

TEST_F(S3Sink, WritesAgainAfterAResetOrIfTheObjectsWereRemoved) {
  add_numbers(0, 6);
  run({});
  const auto all = bucket_.data();
  const std::int64_t uploads = bucket_.upload_count;
  EXPECT_EQ(run({}), 6);
  EXPECT_EQ(bucket_.upload_count, uploads);
  reset_offsets(false);
  EXPECT_EQ(run({}, 2), 6);
  EXPECT_EQ(bucket_.upload_count, uploads + 2);
  for (const auto& [key, body] : all) bucket_.objects.erase(key);
  EXPECT_EQ(run({}), 6);
  EXPECT_EQ(bucket_.data(), all);
}

TEST_F(S3Sink, ALostBatchKeepsItsFolderWhileTheWallClockMovesOn) {
  const connect::properties hourly = {{"format.class", "JsonFormat"},
                                      {"flush.size", "2"},
                                      {"partitioner.class", "HourlyPartitioner"},
                                      {"timezone", "UTC"}};
  add_numbers(0, 2);
  run(hourly);
  bucket_.objects.erase(bucket_.data().begin()->first);
  sink_driver next(bucket_, now_ms_, options_of<confluent_sink_keys>(hourly), logs_, {0});
  do {
    now_ms_ += 3'600'000;
  } while (next.put(1));
  EXPECT_THAT(bucket_.data(), ElementsAre(Pair(HasSubstr("hour=00"), "0\n1\n")));
}

TEST_F(S3Sink, TheSourceReadsBackValuesKeysAndHeaders) {
  for (std::int64_t i = 0; i < 8; ++i) add(i == 0 ? value() : value::array({i, "two\nlines"}), i % 2 == 0 ? 0 : 1);
  for (auto& log : logs_) {
    for (connect::record& one : log) {
      one.key = value::bytes(as_bytes("key " + std::to_string(one.offset)));
      one.headers = {{.name = "h", .value = one.offset}};
    }
  }
  const connect::properties stores = {
      {"format.class", "JsonFormat"}, {"store.kafka.keys", "true"}, {"store.kafka.headers", "true"}};
  connect::properties sink = {{"keys.format.class", "ByteArrayFormat"},
                              {"headers.format.class", "JsonFormat"},
                              {"behavior.on.null.values", "write"},
                              {"s3.compression.type", "gzip"}};
  sink.insert(stores.begin(), stores.end());
  EXPECT_EQ(run(sink), 4);
  EXPECT_THAT(bucket_.data(), Contains(Key("topics/t/tombstone/t+0+0000000000.keys.bin.gz")));

  source_options options = options_of<confluent_source_keys>(stores);
  options.batch_records = 1;
  source_driver source(bucket_, options);
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(source.poll());
    source.restart();
  }
  ASSERT_EQ(source.records.size(), 7U);
  for (std::size_t i = 0; i < 7; ++i) {
    const connect::record& read = source.records[i];
    const connect::record& written = logs_[(i + 1) / 4][(i + 1) % 4];
    EXPECT_TRUE(read.topic == "t" && read.partition == written.partition && read.key == written.key &&
                read.value == written.value && read.headers == written.headers)
        << i;
  }
  EXPECT_THAT(source.worker.lines, Contains(HasSubstr("aren't restored")));
}

TEST_F(S3Sink, AivensKeysGiveAivensNamesAndContents) {
  add("a");
  add("b");
  logs_[0][0].key = "k";
  const connect::properties common = {
      {"aws.s3.bucket.name", "bucket"}, {"file.max.records", "2"}, {"file.compression.type", "none"}};
  run<aiven_sink_keys>(common);
  connect::properties json = {
      {"format.output.type", "jsonl"},
      {"format.output.fields", "key,value,offset"},
      {"file.name.template", "out/{{topic}}-{{partition}}-{{start_offset:padding=true}}.jsonl"}};
  json.insert(common.begin(), common.end());
  run<aiven_sink_keys>(json);
  EXPECT_THAT(bucket_.data(), ElementsAre(Pair("out/t-0-00000000000000000000.jsonl",
                                               "{\"key\":\"k\",\"value\":\"a\",\"offset\":0}\n"
                                               "{\"key\":null,\"value\":\"b\",\"offset\":1}\n"),
                                          Pair("t-0-0", "YQ==\nYg==\n")));
}

}  // namespace
}  // namespace moldau::connectors::s3::testing
