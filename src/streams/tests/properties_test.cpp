#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "moldau/streams/application.hpp"
#include "streams/runtime/services/client_settings.hpp"

namespace moldau::streams {
namespace {

TEST(StreamsProperties, KafkasNamesBecomeOptions) {
  const auto read = application_options::from_properties(
      {{"application.id", "app"},
       {"bootstrap.servers", "localhost:9092"},
       {"num.stream.threads", "3"},
       {"commit.interval.ms", "250"},
       {"topic.min.insync.replicas", "2"},
       {"processing.exception.handler", "org.apache.kafka.streams.errors.LogAndContinueProcessingExceptionHandler"},
       {"client.tag.zone", "a"},
       {"schema.registry.url", "http://localhost:8081"},
       {"default.key.serde", "org.apache.kafka.common.serialization.Serdes$StringSerde"}});
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(read->application_id, "app");
  EXPECT_EQ(read->threads, 3);
  EXPECT_EQ(read->commit_interval_ms, 250);
  EXPECT_EQ(read->topic_settings.at("min.insync.replicas"), "2");
  EXPECT_EQ(read->on_processing_error({}), on_error::skip);
  EXPECT_EQ(read->client.bootstrap_servers, std::vector<std::string>{"localhost:9092"});
  EXPECT_THAT(read->client.ignored_properties,
              ::testing::UnorderedElementsAre("client.tag.zone", "schema.registry.url", "default.key.serde"));
}

TEST(StreamsProperties, EveryMistakeIsTold) {
  const auto read = application_options::from_properties({{"bootstrap.servers", "localhost:9092"},
                                                          {"num.stream.threads", "none"},
                                                          {"processing.guarantee", "exactly_once"}});
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().message,
            "application.id is missing\n"
            "num.stream.threads must be a number from 1\n"
            "processing.guarantee must be at_least_once or exactly_once_v2");
}

TEST(StreamsProperties, ExactlyOnceHasItsOwnDefaultsAndRefusesSettingsThatBreakIt) {
  const auto read = [](client::properties more) {
    more.insert({{"application.id", "app"}, {"processing.guarantee", "exactly_once_v2"}});
    return application_options::from_properties(more);
  };
  const application_options usual = read({}).value();
  EXPECT_EQ(commit_interval_of(usual), 100);
  EXPECT_EQ(commit_interval_of({}), 100);
  const client_settings clients = settle_clients(usual).value();
  EXPECT_EQ(clients.producer.transaction_timeout_ms, 10'000);
  for (const auto* each : {&clients.main_consumer, &clients.restore_consumer, &clients.global_consumer}) {
    EXPECT_EQ(each->isolation, client::isolation::read_committed);
  }
  const auto longer = read({{"commit.interval.ms", "30000"}, {"transaction.timeout.ms", "60000"}});
  EXPECT_THAT(settle_clients(longer.value())->ignored, ::testing::IsEmpty());
  EXPECT_FALSE(read({{"restore.consumer.isolation.level", "read_uncommitted"}}));
  EXPECT_FALSE(settle_clients(read({{"producer.transactional.id", "mine"}}).value())->producer.transactional_id);
}

TEST(StreamsProperties, TheCommitIntervalFollowsAGuaranteeThatIsChosenLater) {
  application_options read = application_options::from_properties({{"application.id", "app"}}).value();
  EXPECT_EQ(read.guarantee, guarantee::exactly_once);
  read.guarantee = guarantee::at_least_once;
  EXPECT_EQ(commit_interval_of(read), 30'000);
}

TEST(StreamsProperties, ClientPropertiesReachTheirClientsAndTheLongestPrefixWins) {
  auto read = application_options::from_properties({{"application.id", "app"},
                                                    {"compression.type", "lz4"},
                                                    {"producer.linger.ms", "50"},
                                                    {"max.poll.records", "1"},
                                                    {"consumer.max.poll.records", "2"},
                                                    {"main.consumer.max.poll.records", "3"},
                                                    {"consumer.auto.offset.reset", "latest"},
                                                    {"request.timeout.ms", "7000"},
                                                    {"admin.request.timeout.ms", "9000"},
                                                    {"enable.auto.commit", "true"}});
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(read->client.request_timeout_ms, 7'000);
  read->client.request_timeout_ms = 8'000;
  const client_settings clients = settle_clients(*read).value();
  EXPECT_EQ(clients.producer.codec, client::codec::lz4);
  EXPECT_EQ(clients.producer.linger_ms, 50);
  EXPECT_EQ(clients.main_consumer.poll_records_max, 3);
  EXPECT_EQ(clients.restore_consumer.poll_records_max, 2);
  EXPECT_EQ(clients.main_consumer.offset_reset, client::offset_reset::latest);
  EXPECT_EQ(clients.restore_consumer.offset_reset, client::offset_reset::none);
  EXPECT_EQ(clients.producer.client.request_timeout_ms, 8'000);
  EXPECT_EQ(clients.admin.request_timeout_ms, 9'000);
  EXPECT_FALSE(clients.main_consumer.auto_commit);
  EXPECT_THAT(clients.ignored, ::testing::ElementsAre("enable.auto.commit"));
}

TEST(StreamsProperties, StandbysAndWarmUpsAreConfiguredByKafkasNames) {
  const application_options read = application_options::from_properties({{"application.id", "app"},
                                                                         {"num.standby.replicas", "2"},
                                                                         {"acceptable.recovery.lag", "0"},
                                                                         {"max.warmup.replicas", "5"},
                                                                         {"probing.rebalance.interval.ms", "60000"},
                                                                         {"application.server", "one:8080"}})
                                       .value();
  EXPECT_EQ(read.standby_replicas, 2);
  EXPECT_EQ(read.acceptable_recovery_lag, 0);
  EXPECT_EQ(read.warmup_replicas_max, 5);
  EXPECT_EQ(read.probing_rebalance_interval_ms, 60'000);
  EXPECT_EQ(read.application_server, "one:8080");
  EXPECT_THAT(read.client.ignored_properties, ::testing::IsEmpty());
}

TEST(StreamsProperties, SettingsThatCannotBeHonouredAreRefused) {
  for (const auto& [name, value] : client::properties{{"producer.acks", "0"},
                                                      {"producer.lingr.ms", "5"},
                                                      {"consumer.session.timeout.ms", "soon"},
                                                      {"replication.factor", "65539"},
                                                      {"isolation.level", "committed"},
                                                      {"partitioner.class", "com.example.ByRegion"},
                                                      {"lingr.ms", "5"},
                                                      {"default.timestamp.extractor", "WallclockTimestampExtractor"}}) {
    EXPECT_FALSE(application_options::from_properties({{"application.id", "app"}, {name, value}})) << name;
  }
}

TEST(StreamsProperties, AnInvalidValueIsRefusedWithItsPropertysName) {
  const client::properties invalid{{"num.standby.replicas", "-1"},
                                   {"acceptable.recovery.lag", "none"},
                                   {"max.warmup.replicas", "0"},
                                   {"probing.rebalance.interval.ms", "59999"},
                                   {"application.server", "no port"},
                                   {"poll.ms", "-1"},
                                   {"buffered.records.per.partition", "many"},
                                   {"repartition.purge.interval.ms", ""},
                                   {"state.cleanup.delay.ms", "10m"},
                                   {"state.cleanup.dir.max.age.ms", "-2"},
                                   {"windowstore.changelog.additional.retention.ms", "1d"},
                                   {"compression.type", "brotli"},
                                   {"group.instance.id", ""},
                                   {"max.poll.records", "all"}};
  for (const auto& [name, value] : invalid) {
    const auto read = application_options::from_properties({{"application.id", "app"}, {name, value}});
    ASSERT_FALSE(read) << name;
    EXPECT_THAT(read.error().message, ::testing::HasSubstr(name));
  }
}

TEST(StreamsProperties, ClientPropertiesInConflictAreRefused) {
  const auto is_accepted = [](client::properties given) {
    given.insert({"application.id", "app"});
    return application_options::from_properties(given).has_value();
  };
  EXPECT_FALSE(is_accepted({{"acks", "1"}, {"enable.idempotence", "true"}}));
  EXPECT_FALSE(is_accepted({{"session.timeout.ms", "1000"}}));
  EXPECT_TRUE(is_accepted({{"heartbeat.interval.ms", "60000"}, {"session.timeout.ms", "90000"}}));
}

TEST(StreamsProperties, AreReadFromAFileAsEditorsSaveIt) {
  const std::string path = std::filesystem::temp_directory_path() / ("moldau-streams-" + std::to_string(::getpid()));
  std::ofstream(path) << "\xEF\xBB\xBF# orders\r\napplication.id = app \r\nnum.stream.threads: 2\r\npoll.ms=5\r\n";
  const auto read = application_options::from_file(path, {{"poll.ms", "7"}});
  std::filesystem::remove(path);
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(read->application_id, "app");
  EXPECT_EQ(read->threads, 2);
  EXPECT_EQ(read->poll_ms, 7);
  EXPECT_THAT(application_options::from_file(path).error().message, ::testing::HasSubstr(path));
}

}  // namespace
}  // namespace moldau::streams
