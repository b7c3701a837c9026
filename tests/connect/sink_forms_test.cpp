// Sinks without a converter's settings, and the advice in their errors.

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <sstream>

#include "connect/plain_trace.hpp"
#include "core/values/json.hpp"
#include "worker_fixture.hpp"

namespace moldau::connect::testing {
namespace {

class SinkForms : public ::testing::Test {
 protected:
  void TearDown() override {
    worker_.reset();
    std::filesystem::remove(offsets_);
  }
  void start_worker(properties config = {}) {
    config.emplace("offset.storage.file.filename", offsets_);
    ASSERT_TRUE(worker_.emplace(cluster_, std::move(config)).started());
  }
  void append(const std::string& topic, std::optional<std::string> key, const std::string& content) {
    static_cast<void>(cluster_.create_topic({.name = topic}));
    ::moldau::testing::fake_record one;
    one.key = std::move(key);
    one.value = content;
    ASSERT_TRUE(cluster_.append({topic, partition_id(0)}, std::move(one)));
  }
  void configure_sink(const std::string& topic, properties config = {}) {
    config.insert({{"connector.class", "Memory"}, {"place", topic}, {"topics", topic}});
    const auto [status, body] = worker_->ask(http::method::put, "/connectors/" + topic + "/config", config);
    ASSERT_LT(status, 300) << body.dump();
  }
  std::string await_failure(const std::string& topic) {
    const auto has_failed = [](const json& now) { return now.value("state", "") == "FAILED"; };
    return worker_->wait_for("/connectors/" + topic + "/tasks/0/status", has_failed).value("trace", "");
  }
  /// Waits for the sink to fail, sets each name=value of its error, and returns the first record.
  record follow_advice(const std::string& topic) {
    configure_sink(topic);
    std::istringstream words(await_failure(topic));
    properties advised;
    for (std::string word; words >> word;) {
      if (const auto at = word.find('='); at != std::string::npos)
        advised.emplace(word.substr(0, at), word.substr(at + 1));
    }
    configure_sink(topic, advised);
    return memory::at(topic).wait_for(1).at(0);
  }

  ::moldau::testing::fake_broker cluster_ = ::moldau::testing::fake_broker::start().value();
  std::string offsets_ = fmt::format("{}connect-forms-{}", ::testing::TempDir(), cluster_.bootstrap_servers().front());
  std::optional<test_worker_process> worker_;
};

TEST_F(SinkForms, PlainJsonWithTextKeysNeedsNoSetting) {
  // So many records are converted ahead, on another thread.
  for (int i = 0; i < 1200; ++i) append("forms-plain", "Müller", R"({"price":12.50})");
  start_worker();
  configure_sink("forms-plain");
  const record last = memory::at("forms-plain").wait_for(1200).at(1199);
  EXPECT_EQ(last.key.text(), "Müller");
  EXPECT_EQ(values::to_json(last.value), R"({"price":12.50})");
}

TEST_F(SinkForms, ANullBecomesItsDefaultOnlyOnRequest) {
  for (const char* topic : {"forms-default", "forms-null"}) {
    append(topic, {}, R"({"schema":{"type":"int32","optional":true,"default":7},"payload":null})");
  }
  start_worker();
  configure_sink("forms-default", {{"value.converter", "moldau.connect.AutoConverter"},
                                   {"value.converter.replace.null.with.default", "true"}});
  configure_sink("forms-null");
  EXPECT_EQ(memory::at("forms-default").wait_for(1).at(0).value, value(7));
  EXPECT_TRUE(memory::at("forms-null").wait_for(1).at(0).value.is_null());
}

TEST_F(SinkForms, TextNeedsNoSettingAndTheAdviceForNumbersAndWindowsWorksWordForWord) {
  const std::string seven("\0\0\0\0\0\0\0\7", 8);
  append("forms-text", {}, "a line");
  append("forms-count", "tea", seven);
  append("forms-window", "tea" + seven, "1");
  start_worker();
  configure_sink("forms-text");
  EXPECT_EQ(memory::at("forms-text").wait_for(1).at(0).value.text(), "a line");
  EXPECT_EQ(follow_advice("forms-count").value.integer(), 7);
  EXPECT_EQ(values::to_json(follow_advice("forms-window").key), R"({"key":"tea","window_start":7})");
}

TEST_F(SinkForms, ANamedConverterDetectsNothingAndItsAdviceWorks) {
  append("forms-named", {}, R"({"a":1})");
  start_worker({{"value.converter", "org.apache.kafka.connect.json.JsonConverter"}});
  EXPECT_EQ(follow_advice("forms-named").value["a"].integer(), 1);
}

TEST_F(SinkForms, ASinkSkipsOnlyBadRecordsAndHasDeadLettersOnOneBroker) {
  append("forms-skip", {}, R"({"a":)");
  append("forms-skip", {}, R"({"a":1})");
  append("forms-skip", {}, R"({"schema":null,"payload":{"a":2}})");
  start_worker();
  configure_sink("forms-skip", {{"errors.tolerance", "all"}, {"errors.deadletterqueue.topic.name", "dead"}});
  const std::vector<record> kept = memory::at("forms-skip").wait_for(2);
  EXPECT_EQ(kept.at(0).value["a"].integer(), 1);
  EXPECT_EQ(kept.at(1).value["a"].integer(), 2);
  const topic_partition dead{"dead", partition_id(0)};
  worker_->wait_for("/connectors", [&](const json&) { return !cluster_.records(dead).empty(); });
  EXPECT_EQ(cluster_.records(dead).at(0).value, R"({"a":)");
}

TEST_F(SinkForms, AnErrorNamesItsCauseFieldAndRecord) {
  append("forms-cast", {}, R"({"n":"x"})");
  start_worker();
  configure_sink("forms-cast", {{"transforms", "c"},
                                {"transforms.c.spec", "n:int32"},
                                {"transforms.c.type", "org.apache.kafka.connect.transforms.Cast$Value"}});
  const std::string trace = await_failure("forms-cast");
  EXPECT_THAT(trace, ::testing::StartsWith("org.apache.kafka.connect.errors.ConnectException: "));
  EXPECT_THAT(trace, ::testing::HasSubstr("Tolerance exceeded in error handler"));
  EXPECT_EQ(plain_trace(trace),
            "'x' isn't a whole number, in the field 'n'. The transform Cast$Value refused the record at "
            "offset 0 of partition 0 of topic forms-cast\n");
}

}  // namespace
}  // namespace moldau::connect::testing
