#include <gtest/gtest.h>

#include "worker_fixture.hpp"

namespace moldau::connect::testing {
namespace {

/// A distributed worker whose internal topics exist, on a cluster that refuses to create topics.
class SourceTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* topic : {"connect-configs", "connect-offsets", "connect-status", "own"}) {
      ASSERT_TRUE(cluster_.create_topic({topic, 1, {{"cleanup.policy", "compact"}}}));
    }
    ASSERT_TRUE(cluster_.create_topic({"numbers", 1, {}}));
    refuse(cluster_, ::moldau::testing::api::create_topics, errc::topic_authorization_failed);
    worker_.emplace(cluster_, properties(), std::vector<connector_file>(), true);
    ASSERT_TRUE(worker_->started()) << worker_->started().error().message;
  }

  static void refuse(::moldau::testing::fake_broker& cluster, ::moldau::testing::api request, errc code) {
    ::moldau::testing::fault refusal;
    refusal.of = request;
    refusal.times = 1'000'000;
    refusal.code = code;
    cluster.inject(std::move(refusal));
  }
  void put(properties config) {
    config.insert({{"connector.class", "NumbersSource"}, {"topic", "numbers"}});
    const auto [status, body] = worker_->ask(http::method::put, "/connectors/n/config", config);
    ASSERT_LT(status, 300) << body.dump();
  }
  void await_offset(std::int64_t wanted) {
    worker_->wait_for("/connectors/n/offsets", [&](const json& now) {
      return now.contains("offsets") && now["offsets"].size() == 1 && now["offsets"][0]["offset"]["n"] == wanted;
    });
  }
  json await_trace() {
    return worker_->wait_for("/connectors/n/tasks/0/status", [](const json& now) { return now.contains("trace"); });
  }
  [[nodiscard]] auto records_of(const std::string& topic) const { return cluster_.records({topic, partition_id(0)}); }

  ::moldau::testing::fake_broker cluster_ = ::moldau::testing::fake_broker::start().value();
  /// For records only, so that its faults leave the worker's own topics alone.
  ::moldau::testing::fake_broker other_ =
      ::moldau::testing::fake_broker::start({.topics = {{"numbers", 1, {}}}}).value();
  std::optional<test_worker_process> worker_;
};

TEST_F(SourceTest, ExistingTopicsNeedNoRightToCreateTopics) {
  put({{"count", "3"}, {"topic.creation.default.partitions", "1"}, {"topic.creation.default.replication.factor", "1"}});
  await_offset(3);
  EXPECT_EQ(cluster_.count(::moldau::testing::api::create_topics), 0U);
}

TEST_F(SourceTest, TheStatusNamesRecordsThatAreOlderThanTheRetention) {
  ASSERT_TRUE(cluster_.create_topic({"daily", 1, {{"retention.ms", "86400000"}, {"cleanup.policy", "delete"}}}));
  put({{"topic", "daily"}, {"timestamp", "1000"}});
  const auto has_note = [](const json& now) { return now.value("trace", "").starts_with("Note:"); };
  const json status = worker_->wait_for("/connectors/n/tasks/0/status", has_note);
  EXPECT_TRUE(status.value("trace", "").contains("daily were already older than its retention.ms")) << status.dump();
}

TEST_F(SourceTest, ItsOwnOffsetsTopicWinsAndIsWrittenAndReset) {
  ::moldau::testing::fake_record stored;
  stored.key = R"(["n",{"source":"numbers"}])";
  stored.value = R"({"n":4})";
  ASSERT_TRUE(cluster_.append({"own", partition_id(0)}, stored));
  stored.value = R"({"n":1})";
  ASSERT_TRUE(cluster_.append({"connect-offsets", partition_id(0)}, stored));
  put({{"count", "6"}, {"offsets.storage.topic", "own"}});
  await_offset(6);
  EXPECT_EQ(records_of("numbers").size(), 2U);
  for (const char* topic : {"own", "connect-offsets"}) EXPECT_EQ(records_of(topic).back().value, R"({"n":6})") << topic;

  EXPECT_EQ(worker_->ask(http::method::put, "/connectors/n/stop").first, 204);
  worker_->wait_for("/connectors/n", [](const json& now) { return now["tasks"].empty(); });
  EXPECT_EQ(worker_->ask(http::method::del, "/connectors/n/offsets").first, 200);
  for (const char* topic : {"own", "connect-offsets"}) EXPECT_EQ(records_of(topic).back().value, std::nullopt) << topic;
}

TEST_F(SourceTest, GoesOnFromTheWorkersOffsetsWhenItGetsATopicOfItsOwn) {
  put({{"count", "3"}});
  await_offset(3);
  put({{"count", "5"}, {"offsets.storage.topic", "own"}});
  await_offset(5);
  EXPECT_EQ(records_of("numbers").size(), 5U);
}

TEST_F(SourceTest, AnOffsetsTopicThatIsNotCompactedFailsTheTask) {
  ASSERT_TRUE(cluster_.create_topic({"plain", 1, {{"cleanup.policy", "delete"}}}));
  put({{"offsets.storage.topic", "plain"}});
  const json status = await_trace();
  EXPECT_EQ(status["state"], "FAILED");
  EXPECT_TRUE(status.value("trace", "").contains("offsets.storage.topic=plain")) << status.dump();
}

TEST_F(SourceTest, AMissingRightIsNoBadRecord) {
  refuse(other_, ::moldau::testing::api::produce, errc::topic_authorization_failed);
  put({{"errors.tolerance", "all"}, {"producer.override.bootstrap.servers", other_.bootstrap_servers().front()}});
  EXPECT_EQ(await_trace()["state"], "FAILED");
  EXPECT_EQ(records_of("connect-offsets").size(), 1U) << "only the connector's kept settings";
}

TEST_F(SourceTest, SaysSoWhileTheBrokersTakeNoRecords) {
  ASSERT_TRUE(other_.set_disk_full(broker_id(1), true));
  put({{"count", "3"}, {"producer.override.bootstrap.servers", other_.bootstrap_servers().front()}});
  const json status = await_trace();
  EXPECT_EQ(status["state"], "RUNNING");
  EXPECT_TRUE(status.value("trace", "").contains("waiting for the brokers")) << status.dump();
  ASSERT_TRUE(other_.set_disk_full(broker_id(1), false));
  await_offset(3);
  worker_->wait_for("/connectors/n/tasks/0/status", [](const json& now) { return !now.contains("trace"); });
}

}  // namespace
}  // namespace moldau::connect::testing
