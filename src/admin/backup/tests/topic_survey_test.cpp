#include "admin/copy/survey/topic_survey.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

namespace moldau::backup {
namespace {

using copy::topic_survey;

using ::testing::HasSubstr;

class TopicSurvey : public ::testing::Test {
 protected:
  static topic_id id_of(std::uint8_t number) { return topic_id(std::array<std::byte, 16>{std::byte{number}}); }
  [[nodiscard]] std::string check_topic(topic_id id, std::size_t partitions, bool is_chosen = true) const {
    const auto done = survey.confirm_topics({{.name = "orders", .id = id, .partitions = partitions}},
                                            [&](const std::string&) { return result<bool>(is_chosen); });
    return done ? "" : done.error().message;
  }
  [[nodiscard]] std::string check_end(leader_epoch epoch) const {
    const auto done = survey.confirm_ends(
        {{{"orders", partition_id(0)}, client::listed_offset{.offset = offset(7), .leader_epoch = epoch}}});
    return done ? "" : done.error().message;
  }

  /// Broker 2 knows a newer leader and another partition.
  topic_survey survey{
      .topics = {{"orders",
                  {{.broker = broker_id(1), .id = id_of(1), .epochs = {{partition_id(0), leader_epoch(3)}}},
                   {.broker = broker_id(2),
                    .id = id_of(1),
                    .epochs = {{partition_id(0), leader_epoch(4)}, {partition_id(1), leader_epoch(0)}}}}}},
      .silent = {}};
};

TEST_F(TopicSurvey, RefusesAnOlderViewOfAChosenTopic) {
  EXPECT_THAT(check_topic(id_of(1), 1), HasSubstr("'orders' (known to broker 2)"));
  EXPECT_THAT(check_topic(id_of(2), 2), HasSubstr("'orders'"));
  EXPECT_EQ(check_topic(id_of(2), 1, false), "");
}

TEST_F(TopicSurvey, AcceptsTheNewestViewOrALaterOne) {
  EXPECT_EQ(check_topic(id_of(1), 2), "");
  EXPECT_EQ(check_topic(id_of(1), 3), "");
  EXPECT_EQ(check_topic(topic_id(), 2), "");
}

TEST_F(TopicSurvey, RefusesOnlyTheEndOfAFormerLeader) {
  EXPECT_THAT(check_end(leader_epoch(3)), HasSubstr("orders-0 (broker 2"));
  EXPECT_EQ(check_end(leader_epoch(4)), "");
  EXPECT_EQ(check_end(leader_epoch(5)), "");
  EXPECT_EQ(check_end(no_leader_epoch), "");
}

}  // namespace
}  // namespace moldau::backup
