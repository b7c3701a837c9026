#include "moldau/streams/queries.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <future>
#include <thread>

#include "moldau/client/producer.hpp"
#include "moldau/testing/fake_broker.hpp"

/// Queries on real threads, and global tables on a real disk.
namespace moldau::streams {
namespace {

class Queries : public ::testing::Test {
 protected:
  using text = std::string;
  using text_reader = key_value_reader<text, text>;

  void TearDown() override { std::filesystem::remove_all(state_); }

  application_options options() const {
    return {.application_id = "app",
            .bootstrap_servers = cluster_.bootstrap_servers(),
            .state_dir = state_,
            .guarantee = guarantee::at_least_once};
  }
  void write(std::string_view topic, std::string_view key, std::string_view value) {
    ASSERT_TRUE(producer_.send({.topic = topic, .key = as_bytes(key), .value = as_bytes(value)}).get());
  }
  /// Whether the key gets the value within a minute.
  static bool reaches(const text_reader& reader, const text& key, const text& value) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    while (reader.find(key).get().value_or(std::nullopt) != value) {
      if (std::chrono::steady_clock::now() > end) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return true;
  }

  std::filesystem::path state_ =
      std::filesystem::temp_directory_path() /
      fmt::format("moldau-queries-{}-{}", ::testing::UnitTest::GetInstance()->current_test_info()->name(), ::getpid());
  testing::fake_broker cluster_ =
      testing::fake_broker::start({.topics = {{.name = "in", .partitions = 4}, {.name = "table", .partitions = 2}}})
          .value();
  client::producer producer_ =
      client::producer::make({.client = {.bootstrap_servers = cluster_.bootstrap_servers()}}).value();
};

TEST_F(Queries, ManyThreadsReadWhileTheApplicationProcessesAndIsDestroyed) {
  builder flow;
  static_cast<void>(flow.table<text, text>("in", {.name = "s"}));
  application_options with = options();
  with.threads = 2;
  std::optional<application> app = application::start(flow, with).value();
  const text_reader reader = text_reader::open(*app, "s").value();
  for (const char* key : {"a", "b", "c", "d"}) {
    write("in", key, "0");
    ASSERT_TRUE(reaches(reader, key, "0"));
  }

  std::atomic<int> pages = 0;
  const auto read_until_closed = [&] {
    int highest = 0;
    while (true) {
      const auto found = reader.all().get();
      if (!found && found.error().code == query_errc::try_again) continue;
      if (!found) return found.error().code;
      EXPECT_EQ(found->rows.size(), 4);
      const int value = std::stoi(found->rows.at(0).value);
      EXPECT_GE(value, std::exchange(highest, value));
      ++pages;
    }
  };
  std::vector<std::future<errc>> threads;
  threads.reserve(3);
  for (int i = 0; i < 3; ++i) threads.push_back(std::async(std::launch::async, read_until_closed));
  for (int i = 1; i <= 20; ++i) write("in", "a", std::to_string(i));
  EXPECT_TRUE(reaches(reader, "a", "20"));
  app.reset();
  for (std::future<errc>& each : threads) EXPECT_EQ(each.get(), errc::closed);
  EXPECT_GT(pages, 0);
}

TEST_F(Queries, NeitherAProcessorNorACallbackCanWaitForOneAndABlockedThreadTimesOut) {
  std::optional<text_reader> reader;
  std::promise<errc> waited;
  std::promise<result<std::optional<text>>> called_back;
  std::promise<void> released;
  builder flow;
  static_cast<void>(flow.table<text, text>("in", {.name = "s"}).to_stream().peek([&](const text& value) {
    if (value != "block") return;
    const auto found = reader->find("k").get();
    reader->find("k").then([&](result<std::optional<text>> later) { called_back.set_value(std::move(later)); });
    waited.set_value(found ? errc::none : found.error().code);
    released.get_future().wait();
  }));
  application app = application::start(flow, options()).value();
  reader = text_reader::open(app, "s", {.timeout_ms = 60'000}).value();
  write("in", "k", "first");
  ASSERT_TRUE(reaches(*reader, "k", "first"));
  write("in", "k", "block");
  EXPECT_EQ(waited.get_future().get(), errc::invalid_argument);

  EXPECT_EQ(text_reader::open(app, "s", {.timeout_ms = 20})->find("k").get().error().code, query_errc::try_again);
  EXPECT_EQ(reader->find("k").within(std::chrono::milliseconds(20)).get().error().code, errc::timed_out);
  std::promise<errc> nested;
  reader->find("k").then([&](const result<std::optional<text>>&) {
    const auto found = reader->find("k").get();
    nested.set_value(found ? errc::none : found.error().code);
  });
  released.set_value();
  EXPECT_EQ(called_back.get_future().get().value(), "block");
  EXPECT_EQ(nested.get_future().get(), errc::invalid_argument);
}

TEST_F(Queries, AGlobalTableLargerThanTheStatesMemoryIsJoinedPagedAndResumed) {
  constexpr std::size_t rows = 160;
  const auto value_of_row = [](std::size_t number) { return std::to_string(number) + text(100'000, 'x'); };
  for (std::size_t i = 0; i < rows; ++i) write("table", fmt::format("{:03}", i), value_of_row(i));
  builder flow;
  static_cast<void>(flow.stream<text, text>("in")
                        .join(
                            flow.global_table<text, text>("table", {.name = "global"}),
                            [](const text&, const text& id) { return id; },
                            [](const text&, const text& row) { return row; })
                        .to_table({.name = "joined"}));
  application_options with = options();
  with.state_memory_bytes = std::size_t{8} << 20U;
  const auto check_pages = [&](const application& app) {
    const text_reader reader = text_reader::open(app, "global").value();
    std::size_t seen = 0;
    page_request paging;
    do {
      const page<text_reader::row> found = reader.all(paging).get().value();
      EXPECT_LT(found.rows.size(), 50);
      for (const text_reader::row& each : found.rows) EXPECT_TRUE(each.value == value_of_row(seen++)) << each.key;
      paging.after = found.next;
    } while (!paging.after.empty());
    EXPECT_EQ(seen, rows);
  };
  {
    const application app = application::start(flow, with).value();
    check_pages(app);
    write("in", "k", "007");
    EXPECT_TRUE(reaches(text_reader::open(app, "joined").value(), "k", value_of_row(7)));
  }

  // With a serde that refuses every value, the start fails if it reads a record again.
  builder strict;
  static_cast<void>(strict.global_table<text, std::int64_t>("table", {.name = "global"}));
  const result<application> resumed = application::start(strict, with);
  ASSERT_TRUE(resumed) << resumed.error().message;
  check_pages(*resumed);

  // A second instance in the same folder has a database of its own.
  EXPECT_THAT(application::start(strict, with).error().message, ::testing::HasSubstr("the value can't be read"));
  EXPECT_TRUE(std::filesystem::exists(state_ / "app" / "global_1"));
}

}  // namespace
}  // namespace moldau::streams
