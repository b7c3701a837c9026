#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/streams/application.hpp"
#include "moldau/streams_testing/topology_driver.hpp"
#include "moldau/testing/fake_broker.hpp"
#include "tests/streams/upgrade/scenario.hpp"

/// Today's library goes on from the state folders and internal topics that the release e22d06f has written. Its results
/// must be those of a run without an upgrade. record.cpp describes the recordings.
namespace moldau::streams::upgrade {
namespace {

namespace fs = std::filesystem;
using streams_testing::topic_record;
using results = std::map<std::string, std::vector<topic_record>>;

std::optional<std::string> read_bytes(std::istream& from) {
  std::string word;
  from >> word;
  if (word == "-") return std::nullopt;
  std::string out;
  for (std::size_t at = 1; at < word.size(); at += 2) out += static_cast<char>(std::stoi(word.substr(at, 2), {}, 16));
  return out;
}

/// The results of the input records from `first` on.
results results_without_upgrade(std::size_t first) {
  streams_testing::topology_driver driver(make_topology(builder({.watermarks = false})));
  results out;
  for (std::size_t i = 0; i < records_in_all; ++i) {
    const input_record in = input_at(i);
    driver.send(in.topic, in.key, in.value, in.timestamp_ms);
    if (i + 1 != first && i + 1 != records_in_all) continue;
    for (const std::string& topic : output_topics()) out[topic] = driver.take_bytes(topic);
  }
  return out;
}

class StreamsUpgrade : public ::testing::Test {
 protected:
  void TearDown() override { fs::remove_all(state_); }

  static fs::path recording(const char* name) { return fs::path(__FILE__).parent_path() / name; }

  void load_folder(const char* name) {
    fs::create_directories(state_);
    fs::copy(recording(name) / application_id, state_ / application_id, fs::copy_options::recursive);
  }

  void load_topic(const std::string& name, std::istream& words) {
    std::int64_t start = 0;
    words >> start;
    testing::fake_topic topic{.name = name};
    for (std::string setting; words >> setting;) words >> topic.configs[setting];
    cluster_.create_topic(topic).value();
    for (std::int64_t i = 0; i < start; ++i) cluster_.append({name, partition_id(0)}, {}).value();
    cluster_.delete_records({name, partition_id(0)}, offset(start)).value();
  }

  void load_topics(const char* name) {
    for (const auto& names : {input_topics(), output_topics()}) {
      for (const std::string& topic : names) cluster_.create_topic({.name = topic}).value();
    }
    for (std::size_t i = 0; i < records_in_all; ++i) {
      const input_record in = input_at(i);
      cluster_.append({in.topic, partition_id(0)}, {.timestamp_ms = in.timestamp_ms, .key = in.key, .value = in.value})
          .value();
    }
    std::map<topic_partition, client::committed_offset> commits;
    std::ifstream file(recording(name) / "topics.txt");
    for (std::string line; std::getline(file, line);) {
      std::istringstream words(line);
      std::string kind;
      std::string topic;
      words >> kind >> topic;
      if (kind == "topic") {
        load_topic(topic, words);
        continue;
      }
      std::int64_t number = 0;
      words >> number;
      if (kind == "commit") {
        client::committed_offset& commit = commits[{topic, partition_id(0)}] = {.offset = offset(number)};
        words >> commit.metadata;
        continue;
      }
      testing::fake_record record{.timestamp_ms = number, .key = read_bytes(words), .value = read_bytes(words)};
      for (std::string header; words >> header;) record.headers.emplace_back(header, read_bytes(words));
      cluster_.append({topic, partition_id(0)}, record).value();
    }
    ASSERT_EQ(commits.size(), 4);
    const auto altered = admin_.alter_group_offsets(application_id, commits).get().value();
    for (const auto& [partition, outcome] : altered) ASSERT_TRUE(outcome) << outcome.error().message;
  }

  void await_results(const results& expected) {
    await_results(expected, [&](const auto& each) {
      return cluster_.end_offset({each.first, partition_id(0)}).value() >= std::ssize(each.second);
    });
  }
  /// `is_complete` takes an entry of `expected`.
  template <typename Condition>
  void await_results(const results& expected, const Condition& is_complete) {
    auto reader = client::consumer::make({.client = {.bootstrap_servers = cluster_.bootstrap_servers()}}).value();
    std::map<topic_partition, offset> starts;
    for (const auto& [topic, records] : expected) starts[{topic, partition_id(0)}] = offset(0);
    reader.assign(starts).get().value();
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(2);
    while (!std::ranges::all_of(expected, is_complete) && std::chrono::steady_clock::now() < deadline) {
      reader.poll(std::chrono::milliseconds(100)).get().value();
    }
  }

  /// Processes the input from record `first` on. Returns the number of restored records for each store on disk.
  std::map<std::string, std::int64_t> expect_right_results_from(std::size_t first) {
    const results expected = results_without_upgrade(first);
    const std::size_t topics_before = admin_.list_topics().get().value().size();
    std::map<std::string, std::int64_t> restored;
    application_options options{
        .application_id = application_id, .bootstrap_servers = cluster_.bootstrap_servers(), .state_dir = state_};
    options.guarantee = guarantee::at_least_once;
    options.on_restore = [&](const restore_progress& each) {
      if (!each.store.contains("SUPPRESS")) restored[each.store] = each.end - each.from;
    };
    auto app = application::start(make_topology(builder({.watermarks = false})), options).value();
    await_results(expected);
    const result<void> closed = app.close();
    EXPECT_TRUE(closed) << closed.error().message;
    for (const auto& [topic, records] : expected) {
      std::vector<topic_record> found;
      for (const testing::fake_record& each : cluster_.records({topic, partition_id(0)})) {
        found.push_back({each.key, each.value, each.timestamp_ms, each.headers});
      }
      EXPECT_FALSE(records.empty()) << topic;
      EXPECT_EQ(found, records) << topic;
    }
    EXPECT_EQ(admin_.list_topics().get().value().size(), topics_before) << "an internal topic has a new name";
    EXPECT_EQ(restored.size(), 10);
    return restored;
  }

  fs::path state_ = fs::temp_directory_path() / ("moldau-streams-upgrade-" + std::to_string(::getpid()));
  testing::fake_broker cluster_ = testing::fake_broker::start().value();
  client::admin admin_ = client::admin::make({.bootstrap_servers = cluster_.bootstrap_servers()}).value();
};

using ::testing::_;
using ::testing::Each;
using ::testing::Gt;
using ::testing::Pair;

TEST_F(StreamsUpgrade, UsesTheFolderOfACleanClose) {
  load_folder("closed");
  load_topics("closed");
  EXPECT_THAT(expect_right_results_from(records_until_close), Each(Pair(_, 0)));
}

TEST_F(StreamsUpgrade, UsesTheFolderOfAKilledProgram) {
  load_folder("killed");
  load_topics("killed");
  EXPECT_THAT(expect_right_results_from(records_until_kill), Each(Pair(_, 0)));
}

TEST_F(StreamsUpgrade, CompletesAFolderThatIsBehindItsChangelogs) {
  load_folder("closed");
  load_topics("killed");
  const std::int64_t changes = cluster_.end_offset({"app-named-changelog", partition_id(0)}).value();
  const auto restored = expect_right_results_from(records_until_kill);
  EXPECT_THAT(restored, Each(Pair(_, Gt(0))));
  EXPECT_LT(restored.at("named"), changes);
}

/// Watermarks change the order of results, and the number of a table's updates.
TEST_F(StreamsUpgrade, GoesOnWithTodaysDefaultsFromItsOwnStoresAndTopics) {
  load_folder("killed");
  load_topics("killed");
  // Each row's last update, or all of the join's records.
  const auto last_results = [](const std::string& topic, const auto& records) {
    std::multimap<std::string, std::string> rows;
    for (const auto& each : records) {
      if (topic != "joined") rows.erase(each.key.value());
      rows.emplace(each.key.value(),
                   each.value.value() + "@" + std::to_string(topic == "joined" ? each.timestamp_ms : 0));
    }
    std::vector<std::pair<std::string, std::string>> out(rows.begin(), rows.end());
    std::ranges::sort(out);
    return out;
  };
  results expected = results_without_upgrade(records_until_kill);
  // This record has no partner, and its window ends a second before the input. The reference still holds its result.
  const input_record unmatched = input_at(113);
  expected["joined"].push_back({unmatched.key, unmatched.value + "-", unmatched.timestamp_ms, {}});
  application_options options{
      .application_id = application_id, .bootstrap_servers = cluster_.bootstrap_servers(), .state_dir = state_};
  std::atomic<std::int64_t> restored = 0;
  options.on_restore = [&](const restore_progress& each) {
    if (!each.store.contains("SUPPRESS")) restored += each.end - each.from;
  };
  auto app = application::start(make_topology(), options).value();
  await_results(
      {{"counts", expected.at("counts")}, {"windows", expected.at("windows")}, {"joined", expected.at("joined")}},
      // Offsets count the markers of transactions too.
      [&](const auto& each) {
        return std::ranges::includes(last_results(each.first, cluster_.records({each.first, partition_id(0)})),
                                     last_results(each.first, each.second));
      });
  const result<void> closed = app.close();
  EXPECT_TRUE(closed) << closed.error().message;
  for (const char* topic : {"counts", "windows", "joined"})
    EXPECT_THAT(last_results(topic, cluster_.records({topic, partition_id(0)})),
                ::testing::ContainerEq(last_results(topic, expected.at(topic))))
        << topic;
  EXPECT_EQ(restored, 0);
  const auto topics = admin_.list_topics().get().value();
  for (const client::listed_topic& topic : topics) EXPECT_FALSE(topic.name.contains("-input-")) << topic.name;
}

TEST_F(StreamsUpgrade, RestoresFromTheChangelogsWithoutAFolder) {
  load_topics("killed");
  EXPECT_THAT(expect_right_results_from(records_until_kill), Each(Pair(_, Gt(0))));
}

}  // namespace
}  // namespace moldau::streams::upgrade
