// The settings and replicas that the planner gives the mirrors' topics.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/copy/applier.hpp"
#include "admin/copy/planner.hpp"

namespace moldau::copy {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Key;
using ::testing::Not;
using ::testing::Pair;

class CopyTopics : public ::testing::Test {
 protected:
  [[nodiscard]] plan make(mode how) const {
    return make_plan({.source = source, .destination = destination, .before = before, .how = how}).value();
  }
  static setting_values settings_of(const plan& made) {
    setting_values out;
    for (const client::config_change& one : made.topics.at("orders").settings) out[one.name] = one.value;
    return out;
  }

  description source{.parts = {part::topics}, .topics = {{"orders", {.partitions = 1, .replicas = 1}}}, .brokers = 1};
  description destination{.parts = {part::topics}, .brokers = 3};
  ledger before;
  topic_facts& orders = source.topics.at("orders");
};

TEST_F(CopyTopics, AMirrorLeavesOutAndNamesTheSettingsThatTheDestinationCannotTake) {
  orders.settings = {{"message.format.version", {"2.8", true}},
                     {"segment.bytes", {"1024", true}},
                     {"remote.storage.enable", {"true", true}},
                     {"min.insync.replicas", {"2", true}},
                     {"retention.ms", {"5000", false}}};
  destination.brokers = 1;
  destination.topics["orders"] = {.partitions = 1, .replicas = 1, .settings = {{"retention.ms", {"9", false}}}};
  const plan made = make(mode::follow);
  EXPECT_THAT(settings_of(made), ElementsAre(Pair("retention.ms", "5000"))) << "the copy inherits a minimum of 1";
  EXPECT_THAT(made.reports, ElementsAre(AllOf(HasSubstr("message.format.version"), HasSubstr("segment.bytes"),
                                              HasSubstr("remote.storage.enable"))));
}

TEST_F(CopyTopics, ACopyKeepsTheMinimumThatItsControllerChose) {
  destination.topics["orders"] = {.partitions = 1, .replicas = 3, .settings = {{"min.insync.replicas", {"2", true}}}};
  EXPECT_THAT(make(mode::follow).topics, IsEmpty());
}

TEST_F(CopyTopics, ACopyGetsUpToThreeReplicasIfItsSourceHadOneOnEveryBroker) {
  for (const mode how : {mode::follow, mode::plain}) {
    const auto replicas = [&](std::size_t source_brokers, std::size_t destination_brokers) {
      source.brokers = source_brokers;
      destination.brokers = destination_brokers;
      return make(how).topics.at("orders").replicas;
    };
    EXPECT_EQ(replicas(1, 1), 1U);
    EXPECT_EQ(replicas(1, 2), 2U);
    EXPECT_EQ(replicas(1, 5), 3U);
    EXPECT_EQ(replicas(3, 5), 1U) << "somebody chose one replica";
  }
}

TEST_F(CopyTopics, ACopyOfASmallSourceGetsTheReplicasFromBeforeARejoin) {
  before.layouts["orders"] = {.replicas = 2};
  EXPECT_EQ(make(mode::follow).topics.at("orders").replicas, 2U);
}

TEST_F(CopyTopics, APlainCopyGetsTheSourcesOwnSettingsButForThoseThatWouldBeRefused) {
  orders.settings = {{"retention.ms", {"-1", true}},
                     {"message.format.version", {"2.3", true}},
                     {"message.timestamp.type", {"LogAppendTime", true}},
                     {"segment.bytes", {"1048576", false}},
                     {"max.message.bytes", {"5000000", false}}};
  const plan made = make(mode::plain);
  EXPECT_EQ(settings_of(made), (setting_values{{"message.timestamp.type", "CreateTime"},
                                               {"message.timestamp.before.max.ms", "9223372036854775807"},
                                               {"message.timestamp.after.max.ms", "9223372036854775807"},
                                               {"max.message.bytes", "5000000"},
                                               {"retention.ms", "-1"}}));
  EXPECT_THAT(made.reports, ElementsAre(HasSubstr("the copy of 'orders' is created without message.format.version")));
  orders.settings.at("max.message.bytes").is_default = true;
  EXPECT_THAT(settings_of(make(mode::plain)), Not(Contains(Key("max.message.bytes"))));
}

TEST_F(CopyTopics, InheritedSettingsOnlyLengthenAPlainCopysRetention) {
  const setting_values fixed = settings_of(make(mode::plain));
  orders.settings = {{"retention.ms", {"-1"}},
                     {"retention.bytes", {"1000"}},
                     {"cleanup.policy", {"compact"}},
                     {"segment.bytes", {"-1"}}};
  const auto added_for = [&](setting_values preview) {
    destination.previews["orders"] = std::move(preview);
    setting_values out = settings_of(make(mode::plain));
    std::erase_if(out, [&](const auto& one) { return fixed.contains(one.first); });
    return out;
  };
  EXPECT_THAT(added_for({}), ElementsAre(Pair("cleanup.policy", "compact"), Pair("retention.ms", "-1")));
  EXPECT_THAT(added_for({{"retention.ms", "-1"}, {"retention.bytes", "999"}, {"cleanup.policy", "compact"}}),
              ElementsAre(Pair("retention.bytes", "1000")));
}

TEST_F(CopyTopics, APlainMirrorNamesTheShorterRetentionOfAnExistingTopicOnce) {
  orders.settings = {{"retention.ms", {"-1"}}};
  destination.topics["orders"] = {.partitions = 1, .settings = {{"retention.ms", {"9"}}}};
  EXPECT_FALSE(make(mode::plain).has_changes());
  EXPECT_THAT(make(mode::plain).reports, ElementsAre(HasSubstr("may delete records")));
  before.copies = {"orders"};
  EXPECT_THAT(make(mode::plain).reports, IsEmpty());
}

TEST(CopyApplier, LeavesOutOnlyASettingThatIsUnknown) {
  const setting_values asked{{"retention.ms", "1"}, {"local.retention.ms", "1"}};
  EXPECT_EQ(find_unknown_setting({errc::invalid_config, "Unknown topic config name: local.retention.ms"}, asked),
            "local.retention.ms");
  EXPECT_EQ(find_unknown_setting({errc::invalid_config, "Invalid value 1 for configuration retention.ms"}, asked),
            std::nullopt);
}

}  // namespace
}  // namespace moldau::copy
