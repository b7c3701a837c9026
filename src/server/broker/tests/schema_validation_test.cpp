// The broker's part of schema validation. tests/registry/test_validation.py has it with the real registry.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/broker_registration_request.hpp"
#include "core/wire/protocol/broker_registration_response.hpp"
#include "server/broker/schema_validator.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/metadata/format.hpp"

namespace moldau::broker {
namespace {
namespace schema_validation_tests {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;
using testing::test_client;
namespace protocol = wire::protocol;

std::string with_id(std::int32_t id) {
  std::string out(5, '\0');
  bytes::store_be(reinterpret_cast<std::byte*>(out.data()) + 1, id);
  return out + "payload";
}

struct test_record {
  std::optional<std::string> key = {};
  std::optional<std::string> value = {};
  std::optional<std::string> id_header = {};
};

class SchemaValidationTest : public testing::broker_fixture {
 protected:
  void start_with_topic(settings configs = {{"moldau.value.schema.validation", "true"}}) {
    start();
    node_->set_schema_lookup([this](std::vector<schema_query> queries, rt::time_point) { return look_up(queries); });
    ASSERT_EQ(create_topic("orders", 1, configs), errc::none);
  }
  shared_bytes batch_of(const std::vector<test_record>& records, wire::codec codec = wire::codec::none) {
    const auto view_of = [](const std::optional<std::string>& text) {
      return text ? std::optional(as_bytes(*text)) : std::nullopt;
    };
    wire::batch_builder builder;
    builder.begin({.compression = wire::compression::of(codec)});
    for (const test_record& one : records) {
      std::vector<header_view> headers;
      if (one.id_header) headers.push_back({"__value_schema_id", view_of(one.id_header)});
      EXPECT_TRUE(builder.append(client_.wall_ms(), view_of(one.key), view_of(one.value), headers));
    }
    wire::codec_context codecs;
    return builder.finish(codecs).value();
  }
  produced send(const std::vector<test_record>& records, wire::codec codec = wire::codec::none) {
    const shared_bytes batch = batch_of(records, codec);
    return produce(produce_request("orders", batch));
  }

  std::set<std::string> registered_{"value 7"};
  bool is_reachable_ = true;
  std::vector<schema_query> asked_;

 private:
  rt::task<result<std::vector<std::string>>> look_up(std::vector<schema_query> queries) {
    co_await broker_.core().sleep_for(5ms);
    if (!is_reachable_) co_return fail(errc::timed_out, "No leader.");
    std::vector<std::string> out;
    for (const schema_query& one : queries) {
      asked_.push_back(one);
      const std::string guid = one.schema.guid_text();
      const std::string name = fmt::format("{} {}", one.schema.is_key ? "key" : "value",
                                           guid.empty() ? std::to_string(one.schema.id) : guid);
      out.emplace_back(registered_.contains(name) ? "" : "isn't registered");
    }
    co_return out;
  }
};

TEST_F(SchemaValidationTest, RefusesTheBatchAndNamesItsBadRecordsWithEveryCodec) {
  start_with_topic();
  using enum wire::codec;
  offset end(0);
  for (const wire::codec codec : {none, gzip, snappy, lz4, zstd}) {
    const auto refused = send({{.value = with_id(7)}, {.value = with_id(8)}, {.value = "{}"}, {.value = ""}}, codec);
    EXPECT_EQ(refused.error, errc::invalid_record);
    EXPECT_THAT(refused.message, HasSubstr("Record 1 of the batch"));
    EXPECT_THAT(refused.record_errors,
                ElementsAre(Pair(1, "The value's schema id 8 isn't registered."), Pair(2, HasSubstr("no schema id")),
                            Pair(3, HasSubstr("no schema id"))));
    const auto taken = send({{.key = "plain", .value = with_id(7)}, {.key = "a tombstone"}}, codec);
    EXPECT_EQ(taken.error, errc::none);
    EXPECT_EQ(taken.base, end) << "nothing of the refused batch was written";
    end = end + 2;
  }
}

TEST_F(SchemaValidationTest, ChecksKeysUnderOtherVendorsNamesAndBeforeRecompression) {
  start_with_topic({{"confluent.key.schema.validation", "true"},
                    {"redpanda.key.subject.name.strategy", "io.confluent.kafka.serializers.subject.RecordNameStrategy"},
                    {"compression.type", "zstd"}});
  EXPECT_EQ(send({{.key = with_id(7)}}, wire::codec::gzip).error, errc::invalid_record);
  EXPECT_EQ(asked_.at(0).strategy, config::subject_strategy::record_name);
  registered_.insert("key 7");
  EXPECT_EQ(send({{.key = with_id(7), .value = "anything"}, {.value = "no key"}}).error, errc::none);
  EXPECT_EQ(set_topic_config("orders", "moldau.key.schema.validation", "false"), errc::invalid_config);
  EXPECT_EQ(set_topic_config("orders", "moldau.value.subject.name.strategy", "com.shop.Own"), errc::invalid_config);
  ASSERT_EQ(set_topic_config("orders", "confluent.key.schema.validation", "false"), errc::none);
  EXPECT_EQ(send({{.key = "anything"}}).error, errc::none);
}

TEST_F(SchemaValidationTest, AHeaderOverridesTheIdInTheData) {
  start_with_topic();
  const std::string guid = "\1" + std::string(16, '\xab');
  EXPECT_EQ(send({{.value = with_id(7), .id_header = guid}}).error, errc::invalid_record);
  registered_.insert("value abababab-abab-abab-abab-abababababab");
  EXPECT_EQ(send({{.value = "no prefix", .id_header = guid}}).error, errc::none);
  EXPECT_EQ(send({{.value = with_id(7), .id_header = guid.substr(0, 16)}}).error, errc::invalid_record);
}

TEST_F(SchemaValidationTest, RemembersAcceptedIdsBrieflyAndRefusalsNever) {
  start_with_topic();
  for (int i = 0; i < 10; ++i) ASSERT_EQ(send({{.value = with_id(7)}}).error, errc::none);
  EXPECT_EQ(asked_.size(), 2U) << "once for each core";
  EXPECT_EQ(send({{.value = with_id(8)}}).error, errc::invalid_record);
  registered_ = {"value 8"};
  for (int i = 0; i < 2; ++i) EXPECT_EQ(send({{.value = with_id(8)}}).error, errc::none);
  world_.run_for(5s);
  EXPECT_EQ(send({{.value = with_id(7)}}).error, errc::invalid_record);
}

TEST_F(SchemaValidationTest, AnUnavailableRegistryGivesARetriableErrorAndKeepsTheOrder) {
  start_with_topic();
  test_client producer = on_client(test_client::connect(client_.core(), {"broker", 9092})).value();
  const auto send_over_it = [&](std::int32_t id) {
    const shared_bytes batch = batch_of({{.value = with_id(id)}});
    return outcome_of(
        on_client(producer.call<protocol::produce_response>(produce_request("orders", batch), 9)).value().message);
  };
  ASSERT_EQ(send_over_it(7).error, errc::none);
  is_reachable_ = false;
  const produced failed = send_over_it(8);
  EXPECT_EQ(failed.error, errc::not_enough_replicas);
  EXPECT_EQ(failed.message, "The schema ids can't be validated now. No leader.");
  EXPECT_EQ(send_over_it(7).error, errc::not_enough_replicas) << "it would overtake the failed batch";
  is_reachable_ = true;
  registered_.insert("value 8");
  world_.run_for(500ms);
  EXPECT_EQ(send_over_it(8).error, errc::none);

  node_->set_schema_lookup(nullptr);
  EXPECT_THAT(send({{.value = with_id(9)}}).message, HasSubstr("hasn't loaded the schema registry"));
}

TEST_F(SchemaValidationTest, BoundsItsWorkAndItsResponseForGarbage) {
  start_with_topic();
  std::vector<test_record> records;
  for (std::int32_t id = 1'000; id < 2'000; ++id) records.push_back({.value = with_id(id)});
  EXPECT_EQ(send(records).record_errors.size(), wire::record_errors_max);
  records.push_back({.value = with_id(7)});
  asked_.clear();
  EXPECT_THAT(send(records).message, HasSubstr("more than 1000 different schema ids"));
  EXPECT_TRUE(asked_.empty());
}

TEST_F(SchemaValidationTest, IsRefusedForInternalTopicsAndWhileANodeWouldIgnoreIt) {
  start_with_topic({});
  EXPECT_EQ(send({{.value = "anything"}}).error, errc::none);
  EXPECT_TRUE(asked_.empty());
  EXPECT_EQ(create_topic("_schemas", 1, {{"moldau.key.schema.validation", "true"}}), errc::invalid_config);

  protocol::broker_registration_request older;
  older.broker_id = broker_id(2);
  older.cluster_id = node_->cluster_id();
  older.listeners.push_back({.name = "PLAINTEXT", .host = "older", .port = 9092});
  for (const auto& [name, range] : metadata::supported_features()) {
    older.features.push_back({.name = name, .min_supported_version = range.min, .max_supported_version = range.max});
  }
  std::array<std::byte, 16> directory{};
  directory.fill(std::byte{7});
  older.incarnation_id = uuid(directory);
  older.log_dirs.push_back(uuid(directory));
  ASSERT_EQ(ask<protocol::broker_registration_response>(older, 3, 9093).message.error_code, errc::none);
  EXPECT_EQ(set_topic_config("orders", "moldau.value.schema.validation", "true"), errc::invalid_config);
  EXPECT_EQ(create_topic("new", 1, {{"redpanda.value.schema.id.validation", "true"}}), errc::invalid_config);
  EXPECT_EQ(set_topic_config("orders", "moldau.value.schema.validation", "false"), errc::none);
}

}  // namespace schema_validation_tests
}  // namespace
}  // namespace moldau::broker
