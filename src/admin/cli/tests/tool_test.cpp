#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <moldau/testing/fake_broker.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <functional>
#include <regex>
#include <string>
#include <vector>

#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_thread.hpp"
#include "admin/cli/run.hpp"

/// The tool as it is called, against a cluster in memory.
namespace moldau::cli {
namespace {

using moldau::testing::api;
using moldau::testing::fake_broker;
using moldau::testing::fault;
using ::testing::HasSubstr;
using ::testing::Not;

const topic_partition first{"t", partition_id(0)};

struct ended {
  int code = -1;
  std::string out;
  std::string err;
};

/// One at a time, as it takes the process's output.
ended run_tool(const fake_broker& with, std::vector<std::string> words) {
  words.insert(words.begin(), {"moldau", "-b", with.bootstrap_servers().front()});
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  const hooks nothing{};
  ::testing::internal::CaptureStdout();
  ::testing::internal::CaptureStderr();
  ended out;
  out.code = run(static_cast<int>(arguments.size()), arguments.data(), nothing);
  out.out = ::testing::internal::GetCapturedStdout();
  out.err = ::testing::internal::GetCapturedStderr();
  return out;
}

/// Looks until it is so; false if that takes too long.
bool wait_until(const std::function<bool()>& so) {
  const std::int64_t end = io::steady_ns() + std::chrono::nanoseconds(std::chrono::seconds(30)).count();
  while (!so()) {
    if (io::steady_ns() >= end) return false;
    io::sleep_until_ns(io::steady_ns() + 1'000'000);
  }
  return true;
}

TEST(Consume, CommitsPastAMarkerThatComesAlone) {
  auto cluster = fake_broker::start({.topics = {{.name = "t"}}}).value();
  const producer_id writer(7);
  cluster
      .append(first,
              {.value = "a", .producer_id = writer, .producer_epoch = producer_epoch(0), .is_transactional = true})
      .value();
  const std::vector<std::string> words = {"consume", "t", "-g", "g", "-e", "-X", "isolation.level=read_uncommitted"};
  EXPECT_EQ(run_tool(cluster, words).out, "a\n");
  EXPECT_EQ(cluster.committed("g").at(first), offset(1));
  cluster.end_transaction(first, writer, true).value();
  EXPECT_EQ(run_tool(cluster, words).out, "");
  EXPECT_EQ(cluster.committed("g").at(first), cluster.end_offset(first));
}

TEST(Consume, PrintsOnlyCommittedRecordsByDefault) {
  auto cluster = fake_broker::start({.topics = {{.name = "t"}}}).value();
  const producer_id writer(7);
  cluster
      .append(
          first,
          {.value = "aborted", .producer_id = writer, .producer_epoch = producer_epoch(0), .is_transactional = true})
      .value();
  cluster.end_transaction(first, writer, false).value();
  cluster.append(first, {.value = "kept"}).value();
  EXPECT_EQ(run_tool(cluster, {"consume", "t", "-e"}).out, "kept\n");
  EXPECT_EQ(run_tool(cluster, {"consume", "t", "-g", "new", "-e"}).out, "kept\n");
}

TEST(Consume, GoesOnFromWhereItsGroupBeganThoughNothingCameThen) {
  auto cluster = fake_broker::start({.topics = {{.name = "t"}}}).value();
  cluster.append(first, {.value = "old"}).value();
  const std::vector<std::string> words = {"consume", "t", "-g", "g", "-o", "end", "-e"};
  EXPECT_EQ(run_tool(cluster, words).out, "");
  cluster.append(first, {.value = "new"}).value();
  EXPECT_EQ(run_tool(cluster, words).out, "new\n");
}

TEST(Consume, GoesOnWhileItsGroupsCoordinatorIsAway) {
  auto cluster = fake_broker::start({.topics = {{.name = "t"}}}).value();
  cluster.append(first, {.value = "a"}).value();
  // More than one commit asks for within its time.
  cluster.inject({.of = api::offset_commit, .times = 7, .code = errc::coordinator_load_in_progress});
  ended done;
  std::atomic<bool> is_over = false;
  {
    const io::background tool([&] {
      done = run_tool(cluster, {"--timeout", "3000", "consume", "t", "-g", "g", "-o", "beginning", "-c", "2"});
      is_over = true;
    });
    EXPECT_TRUE(wait_until([&] { return is_over || !cluster.committed("g").empty(); }));
    cluster.append(first, {.value = "b"}).value();
  }
  EXPECT_EQ(done.code, 0);
  EXPECT_EQ(done.out, "a\nb\n");
  EXPECT_THAT(done.err, HasSubstr("isn't committed yet"));
  EXPECT_EQ(cluster.committed("g").at(first), offset(2));
}

TEST(Consume, AsksForNoMoreThanASlowLineCarriesInTime) {
  constexpr std::int32_t partitions = 8;
  auto cluster = fake_broker::start({.topics = {{.name = "t", .partitions = partitions}}}).value();
  const std::string value(100'000, 'x');
  for (std::int32_t id = 0; id < partitions; ++id) {
    for (int i = 0; i < 10; ++i) cluster.append({"t", partition_id(id)}, {.value = value}).value();
  }
  std::atomic<std::size_t> largest = 0;
  cluster.inject({.what = fault::kind::change, .of = api::fetch, .times = 1'000'000, .change = [&](auto& answer) {
                    largest = std::max(largest.load(), answer.size());
                  }});
  EXPECT_EQ(run_tool(cluster, {"consume", "t", "-e", "-f", "."}).out, std::string(10 * partitions, '.'));
  EXPECT_GT(largest, value.size());
  EXPECT_LT(largest, 5'000'000U) << "in 15 s, the longest that an answer may take";
}

TEST(Produce, ReadsNoMoreThanASlowLineCarriesInTime) {
  auto cluster = fake_broker::start({.topics = {{.name = "t"}}}).value();
  cluster.inject({.what = fault::kind::hang, .of = api::produce, .times = 1'000'000});
  constexpr int lines = 16'000;
  std::string text;
  for (int i = 0; i < lines; ++i) text += std::string(999, 'x') + '\n';
  const std::string path = ::testing::TempDir() + "moldau-produce-lines";
  std::FILE* const file = std::fopen(path.c_str(), "wb");
  ASSERT_NE(file, nullptr);
  EXPECT_EQ(std::fwrite(text.data(), 1, text.size(), file), text.size());
  std::fclose(file);
  const ended done = run_tool(cluster, {"--timeout", "2000", "produce", "t", path});
  std::remove(path.c_str());
  EXPECT_EQ(done.code, 1);
  std::smatch found;
  ASSERT_TRUE(std::regex_search(done.err, found, std::regex("of ([0-9]+) records sent were not delivered")))
      << done.err;
  EXPECT_LT(std::stoi(found[1]), lines / 2);
}

TEST(Consume, ReadsBesideAPartitionWithoutALeaderAndNamesIt) {
  auto cluster = fake_broker::start({.brokers = 4, .topics = {{.name = "t", .partitions = 2}}}).value();
  ASSERT_TRUE(cluster.append(first, {.value = "led"}));
  // The replicas of partition 1.
  for (const int id : {2, 3, 4}) ASSERT_TRUE(cluster.stop_broker(broker_id(id)));
  const ended done = run_tool(cluster, {"consume", "t", "-c", "1"});
  EXPECT_EQ(done.code, 0) << done.err;
  EXPECT_EQ(done.out, "led\n");
  EXPECT_THAT(done.err, HasSubstr("partition 1 of 't' has no leader"));
  const ended to_the_end = run_tool(cluster, {"--timeout", "2000", "consume", "t", "-e"});
  EXPECT_EQ(to_the_end.code, 1);
  EXPECT_EQ(to_the_end.out, "led\n");
  EXPECT_THAT(to_the_end.err, HasSubstr("partition 1 of 't' wasn't read to its end"));
}

TEST(Topic, DescribeAsksForTheConfigurationOfManyAtOnce) {
  std::vector<moldau::testing::fake_topic> topics;
  for (int i = 0; i < 150; ++i) topics.push_back({.name = "t" + std::to_string(i), .configs = {{"retention.ms", "5"}}});
  const auto cluster = fake_broker::start({.topics = std::move(topics)}).value();
  const ended done = run_tool(cluster, {"topic", "describe"});
  EXPECT_EQ(done.code, 0) << done.err;
  EXPECT_THAT(done.out, HasSubstr("t149"));
  EXPECT_THAT(done.out, HasSubstr("  retention.ms=5\n"));
  EXPECT_EQ(cluster.count(api::describe_configs), 2U);
}

TEST(Config, SaysWhichBrokersThereAre) {
  const auto cluster = fake_broker::start({.brokers = 2}).value();
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{"config", "describe", "broker", "7"}, {"cluster", "log-dirs", "7"}}) {
    const ended done = run_tool(cluster, words);
    EXPECT_EQ(done.code, 1);
    EXPECT_THAT(done.err, HasSubstr("broker 7 isn't in the cluster's list: 1, 2\n"));
    EXPECT_THAT(done.err, Not(HasSubstr("is the broker running"))) << "it is the id that is wrong";
  }
}

TEST(Commands, ThatAskEveryBrokerTryAgainToo) {
  for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
           {"config", "describe", "broker", "1"}, {"cluster", "log-dirs"}, {"group", "list"}}) {
    auto cluster = fake_broker::start().value();
    cluster.inject({.what = fault::kind::cut_request, .of = api::api_versions, .times = 2});
    const ended done = run_tool(cluster, words);
    EXPECT_EQ(done.code, 0) << words.front() << ": " << done.err;
    EXPECT_EQ(cluster.faults_left(), 0U);
  }
}

TEST(Group, DescribeShowsTheOffsetsOfOneOfTheNewerProtocol) {
  auto cluster = fake_broker::start({.topics = {{.name = "t"}}}).value();
  cluster.append(first, {.value = "a"}).value();
  ASSERT_EQ(run_tool(cluster, {"consume", "t", "-g", "g", "-o", "beginning", "-e"}).out, "a\n");
  // What Apache Kafka says of them.
  cluster.inject({.of = api::describe_groups, .code = errc::group_id_not_found});
  cluster.inject({.what = fault::kind::change, .of = api::list_groups, .change = [](std::vector<std::byte>& answer) {
                    std::string text(as_text(answer));
                    const std::size_t at = text.find(
                        "\x08"
                        "classic");
                    ASSERT_NE(at, std::string::npos);
                    text.replace(at, 8,
                                 "\x09"
                                 "consumer");
                    // The frame's length.
                    ++text[3];
                    const bytes_view changed = as_bytes(text);
                    answer.assign(changed.begin(), changed.end());
                  }});
  const ended done = run_tool(cluster, {"group", "describe", "g"});
  EXPECT_EQ(done.code, 0);
  EXPECT_THAT(done.out, HasSubstr("g  Empty\n"));
  EXPECT_THAT(done.out, ::testing::ContainsRegex("t +0 +1 +1 +0"));
  EXPECT_THAT(done.err, Not(HasSubstr("there is no group")));
}

}  // namespace
}  // namespace moldau::cli
