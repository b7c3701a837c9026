#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

#include "core/wire/reader.hpp"
#include "core/wire/streams/subscription_info_data.hpp"
#include "core/wire/writer.hpp"
#include "streams/runtime/group/group_assignment.hpp"
#include "streams/runtime/group/group_format.hpp"

namespace moldau::streams {
namespace {

using wire::streams::subscription_info_data;

const uuid some_process(std::array<std::byte, 16>{std::byte{7}});

subscription_info full_subscription() {
  return {.process_id = some_process,
          .join_number = -3,
          .stored = {{{0, 1}, 5'000'000'000}, {{2, 300}, 17}},
          .current = {{0, 1}},
          .copies = {{{2, 300}, {copy_role::warmup, copy_progress::caught_up}}},
          .settings = member_settings{"one:8080", 2},
          .outline = {{1, 0xFFFFFFFF}}};
}

assignment_info full_assignment() {
  return {.is_balanced = false,
          .needs_follow_up = true,
          .settings = member_settings{"one:8080", 2},
          .copies = {{{2, 300}, copy_role::incoming}},
          .instances = {{some_process, "one:8080"}, {uuid(), ""}},
          .tasks = {{{0, 1}, {.active = 0, .copies = {1}}}, {{2, 300}, {.copies = {0, 1}}}},
          .partitions = {{"in", 301}},
          .leader_outline = {{1, 2}, {3, 4}},
          .member_outline = {{1, 0xFFFFFFFF}}};
}

TEST(GroupFormat, SubscriptionsAndAssignmentsArriveUnchanged) {
  EXPECT_TRUE(decode_subscription_info(encode_subscription_info(full_subscription())).value() == full_subscription());
  EXPECT_TRUE(decode_assignment_info(encode_assignment_info(full_assignment())).value() == full_assignment());
}

TEST(GroupFormat, ASubscriptionBeginsAsThatOfKafkaStreams) {
  const shared_bytes sent = encode_subscription_info(full_subscription());
  wire::reader in(sent);
  const subscription_info_data said = subscription_info_data::decode(in, 11).value();
  EXPECT_EQ(said.process_id, some_process);
  ASSERT_EQ(said.task_offset_sums.size(), 2);
  EXPECT_EQ(said.task_offset_sums[0].offset_sum, -2);
  EXPECT_EQ(said.task_offset_sums[1].offset_sum, 17);
}

TEST(GroupFormat, ASubscriptionOfKafkaStreamsHasNoSettings) {
  subscription_info_data said{.version = 11, .latest_supported_version = 11, .process_id = some_process};
  said.task_offset_sums.push_back({.partition = partition_id(1), .offset_sum = -2, .named_topology = std::nullopt});
  std::vector<std::byte> sent(said.encoded_size(11));
  wire::writer to(sent);
  said.encode(to, 11);
  const subscription_info info = decode_subscription_info(sent).value();
  EXPECT_FALSE(info.settings.has_value());
  EXPECT_THAT(info.current, ::testing::ElementsAre(task_id{0, 1}));
}

TEST(GroupFormat, AStoredAssignmentOfVersionOneHasNoOutlines) {
  // Version 1, balanced, no follow-up, no settings, and four empty lists.
  const std::string assignment("\2\2\0\0\0\0\0\0", 8);
  EXPECT_TRUE(decode_assignment_info(as_bytes(assignment)).value() == assignment_info());
}

TEST(GroupAssignment, AMemberThatNamesNoTopologyGetsNoTasks) {
  builder flow;
  flow.stream<std::string, std::string>("a").to("out");
  const application_plan plan = plan_application(flow.graph(), "app", {{"a", 4}}).value();
  const subscription_info leader{.settings = member_settings(), .outline = outline_of(plan)};
  const client::group_subscriptions members{
      {"leader", {.topics = {"a"}, .user_data = encode_subscription_info(leader)}},
      {"other", {.topics = {"a"}, .user_data = encode_subscription_info({.process_id = some_process})}}};
  const auto given =
      assign_group(plan, {.application_id = "app"}, {{"a", client::assignable_topic::of(4)}}, members).value();
  EXPECT_EQ(given.at("leader").partitions.size(), 4);
  EXPECT_TRUE(given.at("other").partitions.empty());
}

TEST(GroupFormat, AnAssignmentMayHaveMoreFieldsButNotFewer) {
  const shared_bytes whole = encode_assignment_info(full_assignment());
  const bytes_view bytes = whole;
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(decode_assignment_info(bytes.first(size))) << size;
  std::vector<std::byte> longer(bytes.begin(), bytes.end());
  longer.push_back(std::byte{0xFF});
  EXPECT_TRUE(decode_assignment_info(longer).value() == full_assignment());
}

TEST(GroupFormat, ALayoutThatNamesAnUnknownInstanceIsRefused) {
  assignment_info info = full_assignment();
  info.instances.pop_back();
  EXPECT_FALSE(decode_assignment_info(encode_assignment_info(info)));
}

}  // namespace
}  // namespace moldau::streams
