#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <string>

#include "moldau/client/producer.hpp"
#include "moldau/streams/application.hpp"
#include "moldau/testing/fake_broker.hpp"

namespace moldau::streams {
namespace {

using std::chrono::milliseconds;
using testing::fake_broker;
using ::testing::HasSubstr;
using counts = std::map<std::string, std::string>;

/// A cluster in memory, and a folder for state.
class Application : public ::testing::Test {
 protected:
  void SetUp() override {
    state_ = std::filesystem::temp_directory_path() /
             ("moldau-streams-" + std::string(::testing::UnitTest::GetInstance()->current_test_info()->name()) + "-" +
              std::to_string(::testing::UnitTest::GetInstance()->random_seed()) + std::to_string(::getpid()));
    cluster_.emplace(fake_broker::start({.topics = {{.name = "lines", .partitions = 2},
                                                    {.name = "counts", .partitions = 2},
                                                    {.name = "names", .partitions = 2},
                                                    {.name = "three", .partitions = 3}}})
                         .value());
    producer_.emplace(client::producer::make({.client = {.bootstrap_servers = cluster_->bootstrap_servers()}}).value());
  }
  void TearDown() override {
    producer_.reset();
    cluster_.reset();
    std::filesystem::remove_all(state_);
  }

  application_options options() const {
    return {.application_id = "app",
            .bootstrap_servers = cluster_->bootstrap_servers(),
            .state_dir = state_,
            .guarantee = guarantee::at_least_once,
            .commit_interval_ms = 100};
  }

  void write(std::string_view topic, std::string_view key, std::string_view value) {
    ASSERT_TRUE(producer_->send({.topic = topic, .key = as_bytes(key), .value = as_bytes(value)}).get());
  }

  /// The last value of each key in `counts`, once it is as expected or the patience has ended.
  counts wait_for(const counts& expected) {
    auto reader = client::consumer::make({.client = {.bootstrap_servers = cluster_->bootstrap_servers()},
                                          .offset_reset = client::offset_reset::earliest})
                      .value();
    reader.assign({{"counts", partition_id(0)}, {"counts", partition_id(1)}}).get().value();
    counts found;
    for (int i = 0; i < 300 && found != expected; ++i) {
      for (const client::record_batch& batch : reader.poll(milliseconds(100)).get().value().batches) {
        for (const record_view& record : batch) {
          found[std::string(as_text(*record.key))] = record.value ? as_text(*record.value) : "-";
        }
      }
    }
    return found;
  }

  static std::shared_ptr<topology> word_count() {
    builder flow;
    flow.stream<std::string, std::string>("lines")
        .group_by([](const std::string& line) { return line; })
        .count({.name = "words"})
        .map_values([](std::int64_t count) { return std::to_string(count); })
        .to_stream()
        .to("counts");
    return flow.graph();
  }

  std::filesystem::path state_;
  std::optional<fake_broker> cluster_;
  std::optional<client::producer> producer_;
};

TEST_F(Application, RunsUntilASignalOrAFailure) {
  builder flow;
  flow.stream<std::string, std::string>("lines").for_each([](const std::string& line) {
    if (line != "stop") throw std::runtime_error("no such command");
    ::kill(::getpid(), SIGTERM);
  });
  write("lines", "k", "stop");
  EXPECT_TRUE(run_until_signal(flow, options()));
  EXPECT_EQ(std::signal(SIGTERM, SIG_DFL), SIG_DFL);
  write("lines", "k", "other");
  const result<void> failed = application::start(flow, options()).value().run_until_signal();
  ASSERT_FALSE(failed);
  EXPECT_THAT(failed.error().message, HasSubstr("no such command"));
}

TEST_F(Application, ASignalEndsAStartThatFindsNoBroker) {
  builder flow;
  flow.stream<std::string, std::string>("lines").to("counts");
  application_options chosen = options();
  producer_.reset();
  cluster_.reset();
  std::atomic<bool> has_signalled = false;
  chosen.client.api_timeout_ms = 3'600'000;
  chosen.client.log = [&](client::log_severity, std::string_view) {
    if (!has_signalled.exchange(true)) ::kill(::getpid(), SIGINT);
  };
  EXPECT_TRUE(run_until_signal(flow, chosen));
}

TEST_F(Application, CountsGoOnAfterARestart) {
  {
    auto app = application::start(word_count(), options());
    ASSERT_TRUE(app) << app.error().message;
    write("lines", "1", "a");
    write("lines", "2", "b");
    write("lines", "3", "a");
    EXPECT_EQ(wait_for({{"a", "2"}, {"b", "1"}}), (counts{{"a", "2"}, {"b", "1"}}));
    EXPECT_TRUE(app->close());
  }
  std::int64_t read_again = 0;
  application_options again = options();
  again.on_restore = [&](const restore_progress& p) { read_again += p.end - p.from; };
  auto app = application::start(word_count(), again);
  ASSERT_TRUE(app) << app.error().message;
  write("lines", "4", "a");
  EXPECT_EQ(wait_for({{"a", "3"}, {"b", "1"}}), (counts{{"a", "3"}, {"b", "1"}}));
  EXPECT_TRUE(app->close());
  EXPECT_EQ(read_again, 0);
}

TEST_F(Application, TheStateListenerHearsEachChangeInOrderAndCloseInAFunctionDoesNotWait) {
  std::optional<application> app;
  std::vector<errc> refusals;
  builder flow;
  flow.stream<std::string, std::string>("lines").for_each([&](const std::string&) {
    for (const result<void>& each : {app->wait(), app->close()}) refusals.push_back(each.error().code);
  });
  std::vector<application_state> states{application_state::starting};
  application_options with = options();
  with.on_state_change = [&](application_state now, application_state before) {
    EXPECT_EQ(before, states.back());
    states.push_back(now);
    if (now == application_state::stopped) EXPECT_TRUE(app->close());
  };
  app.emplace(application::start(flow, with).value());
  write("lines", "1", "a");
  EXPECT_TRUE(app->wait());
  EXPECT_THAT(refusals, ::testing::ElementsAre(errc::invalid_argument, errc::invalid_argument));
  EXPECT_THAT(states, ::testing::Contains(application_state::running));
  EXPECT_EQ(states.back(), application_state::stopped);
  EXPECT_EQ(app->metrics().records.processed, 1);
}

TEST_F(Application, MayBeDestroyedInOneOfItsFunctions) {
  std::optional<application> app;
  builder flow;
  flow.stream<std::string, std::string>("lines").peek([&](const std::string&) { app.reset(); }).to("counts");
  // The application's last owner destroys the listener, which breaks the promise.
  auto alive = std::make_shared<std::promise<void>>();
  const std::future<void> destroyed = alive->get_future();
  application_options with = options();
  with.on_state_change = [alive = std::move(alive)](application_state, application_state) {};
  app.emplace(application::start(flow, std::move(with)).value());
  write("lines", "1", "a");
  destroyed.wait();
  EXPECT_EQ(wait_for({{"1", "a"}}), (counts{{"1", "a"}}));
}

TEST_F(Application, TwoInstancesShareTheTasksAndOneTakesOverWhatTheOtherCounted) {
  application_options second_options = options();
  second_options.state_dir += "-second";
  auto first = application::start(word_count(), options());
  ASSERT_TRUE(first) << first.error().message;
  write("lines", "1", "a");
  write("lines", "2", "b");
  EXPECT_EQ(wait_for({{"a", "1"}, {"b", "1"}}), (counts{{"a", "1"}, {"b", "1"}}));
  auto second = application::start(word_count(), second_options);
  ASSERT_TRUE(second) << second.error().message;
  write("lines", "1", "a");
  write("lines", "2", "b");
  EXPECT_EQ(wait_for({{"a", "2"}, {"b", "2"}}), (counts{{"a", "2"}, {"b", "2"}}));
  EXPECT_TRUE(first->close());
  write("lines", "1", "a");
  write("lines", "2", "b");
  EXPECT_EQ(wait_for({{"a", "3"}, {"b", "3"}}), (counts{{"a", "3"}, {"b", "3"}}));
  EXPECT_TRUE(second->close());
  std::filesystem::remove_all(second_options.state_dir);
}

/// Everything that the threads of an application share is in use at once, for the thread sanitizer.
TEST_F(Application, ThreadsShareGlobalTablesStorageAndMetricsWhileTasksMove) {
  builder flow;
  flow.stream<std::string, std::string>("three")
      .join(
          flow.global_table<std::string, std::string>("names"),
          [](const std::string&, const std::string& id) { return id; },
          [](const std::string&, const std::string& name) { return name; })
      .map([](const std::string& number, const std::string& name) { return std::pair(name, number); })
      .group_by_key()
      // A bit for each record, since records may be processed twice.
      .aggregate(std::int64_t{0}, [](std::int64_t seen,
                                     const std::string& number) { return seen | std::int64_t{1} << std::stoi(number); })
      .map_values([](std::int64_t seen) { return std::to_string(seen); })
      .to_stream()
      .to("counts");
  const auto start = [&](const char* folder) {
    application_options with = options();
    with.threads = 3;
    with.state_dir += folder;
    with.state_cleanup_delay_ms = 0;
    with.purge_interval_ms = 0;
    with.client_properties["heartbeat.interval.ms"] = "100";
    return application::start(flow, with).value();
  };
  int number = 0;
  std::array<std::int64_t, 2> seen{};
  const auto process_a_round = [&](const std::vector<application*>& running) {
    for (int i = 0; i < 20; ++i, ++number) {
      // The global table is written while it is read, but its rows stay the same.
      write("names", "1", "a");
      write("three", std::to_string(number), i % 2 == 0 ? "1" : "2");
      seen.at(static_cast<std::size_t>(i % 2)) |= std::int64_t{1} << number;
      for (application* each : running) EXPECT_THAT(each->metrics().to_prometheus(), HasSubstr("moldau_streams_state"));
    }
    const counts expected{{"a", std::to_string(seen[0])}, {"b", std::to_string(seen[1])}};
    EXPECT_EQ(wait_for(expected), expected);
  };
  write("names", "1", "a");
  write("names", "2", "b");
  application first = start("/first");
  process_a_round({&first});
  application second = start("/second");
  process_a_round({&first, &second});
  EXPECT_TRUE(first.close(std::chrono::minutes(1)));
  process_a_round({&first, &second});
  EXPECT_TRUE(second.close());
}

TEST_F(Application, AGlobalTableStaysInMemoryIfTheStateFolderCannotBeCreated) {
  builder flow;
  flow.stream<std::string, std::string>("lines")
      .join(
          flow.global_table<std::string, std::string>("names"),
          [](const std::string&, const std::string& id) { return id; },
          [](const std::string&, const std::string& name) { return name; })
      .to("counts");
  write("names", "1", "a");
  write("lines", "x", "1");
  std::ofstream(state_) << "a file in the folder's place";
  std::atomic<bool> has_warned = false;
  application_options with = options();
  with.client.log = [&](client::log_severity severity, std::string_view line) {
    if (severity == client::log_severity::warn && line.contains("global tables are kept in memory")) has_warned = true;
  };
  auto app = application::start(flow, with);
  ASSERT_TRUE(app) << app.error().message;
  EXPECT_EQ(wait_for({{"x", "a"}}), (counts{{"x", "a"}}));
  EXPECT_TRUE(app->close());
  EXPECT_TRUE(has_warned);
}

TEST_F(Application, GoesOnIfItsLogFunctionThrows) {
  application_options chosen = options();
  chosen.client.log = [](client::log_severity, std::string_view) { throw std::runtime_error("no disk"); };
  auto app = application::start(word_count(), std::move(chosen)).value();
  write("lines", "k", "tea");
  const counts expected{{"tea", "1"}};
  EXPECT_EQ(wait_for(expected), expected);
  EXPECT_TRUE(app.close());
}

TEST_F(Application, AMissingTopicStopsTheStartWithASentence) {
  builder flow;
  flow.stream<std::string, std::string>("lnies").to("counts");
  application_options impatient = options();
  impatient.client.api_timeout_ms = 1'000;
  const auto app = application::start(flow, impatient);
  ASSERT_FALSE(app);
  EXPECT_EQ(app.error().message, "the application reads lnies, which doesn't exist: create it before the start");
}

// A broker may learn of a topic some time after its creation was acknowledged.
TEST_F(Application, TheStartWaitsForANewTopic) {
  builder flow;
  flow.stream<std::string, std::string>("new").to("counts");
  application_options with = options();
  with.client.log = [&](client::log_severity, std::string_view line) {
    if (line.contains("waiting up to 10 s for new topics")) EXPECT_TRUE(cluster_->create_topic({.name = "new"}));
  };
  auto app = application::start(flow, with);
  ASSERT_TRUE(app) << app.error().message;
  write("new", "x", "1");
  EXPECT_EQ(wait_for({{"x", "1"}}), (counts{{"x", "1"}}));
  EXPECT_TRUE(app->close());
}

TEST_F(Application, ARecordThatFailsStopsTheApplicationOrIsLeftOut) {
  builder flow;
  flow.stream<std::string, std::string>("lines")
      .peek([](const std::string& line) {
        if (line == "bad") throw std::runtime_error("no such line");
      })
      .to("counts");
  write("lines", "x", "bad");
  write("lines", "x", "good");
  {
    auto failing = application::start(flow, options());
    ASSERT_TRUE(failing) << failing.error().message;
    const auto ended = failing->wait();
    ASSERT_FALSE(ended);
    EXPECT_THAT(ended.error().message, HasSubstr("at offset 0: no such line"));
  }
  application_options skipping = options();
  skipping.on_processing_error = on_error::skip;
  auto app = application::start(flow, skipping);
  ASSERT_TRUE(app) << app.error().message;
  EXPECT_EQ(wait_for({{"x", "good"}}), (counts{{"x", "good"}}));
}

}  // namespace
}  // namespace moldau::streams
