#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "server/metadata/changes.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/metadata/snapshots.hpp"
#include "server/metadata/tests/cluster.hpp"

namespace moldau::metadata {
namespace {

class ControllerTiering : public cluster {
 protected:
  void SetUp() override {
    start({{"remote.log.storage.system.enable", "true"}, {"moldau.tiering.url", "s3://bucket"}});
    auto asked = registration(1);
    asked.features.push_back({.name = tiering_feature, .max_supported_version = 1});
    append(controller_->register_broker(asked, now_ms_));
    heartbeat(1);
    ASSERT_EQ(create_tiered("orders").error_code, errc::none);
    id_ = {controller_->latest().find_topic(std::string_view("orders"))->id, partition_id(0)};
    ASSERT_EQ(change({}), errc::none);
  }

  wire::protocol::create_topics_response::creatable_topic_result create_tiered(std::string_view name) {
    auto topic = asked_topic(name);
    topic.configs.push_back({.name = "remote.storage.enable", .value = "true"});
    return create({topic}).topics.at(0);
  }
  errc change(remote_change what, std::int32_t epoch = 0) {
    what.id = id_;
    what.current_epoch = leader_epoch(epoch);
    const shared_bytes record = encode_remote_change(what);
    wire::protocol::alter_partition_request request;
    request.broker_id = broker_id(1);
    request.broker_epoch = controller_->latest().find_broker(broker_id(1))->epoch;
    request.unknown_tags.push_back({.tag = remote_change_tag, .data = record});
    return append(controller_->alter_partition(request, now_ms_)).response.error_code;
  }
  static remote_change upload(std::int64_t number, std::uint64_t attempt = 1) {
    return {.next_number = number + 1,
            .segments =
                {{.number = number, .attempt = attempt, .base = offset(10 * number), .end = offset(10 * number + 10)}},
            .epochs = {{leader_epoch(static_cast<std::int32_t>(number)), offset(10 * number)}}};
  }
  errc set(std::string_view name, std::string_view value) {
    wire::protocol::incremental_alter_configs_request request;
    request.resources.push_back(
        {.resource_type = 2, .resource_name = "orders", .configs = {{.name = name, .value = value}}});
    return append(controller_->incremental_alter_configs(request, now_ms_, arena_)).response.responses.at(0).error_code;
  }
  const remote_log& remote() { return *controller_->latest().find_remote_log(id_); }
  void expect_snapshot_keeps_everything() {
    image loaded;
    for (const shared_bytes& record : image_records(controller_->latest()))
      ASSERT_TRUE(apply_record(loaded, record, nullptr));
    EXPECT_TRUE(loaded.same_contents(controller_->latest()));
  }

  topic_id_partition id_;
};

TEST_F(ControllerTiering, RecordsOneAttemptForEachNumberAndOnlyFromThePresentLeader) {
  EXPECT_EQ(change(upload(0), 1), errc::fenced_leader_epoch);
  EXPECT_EQ(change(upload(1)), errc::invalid_update_version);
  EXPECT_EQ(change(upload(0)), errc::none);
  EXPECT_EQ(change(upload(0)), errc::none);
  EXPECT_TRUE(last_.empty());
  EXPECT_EQ(change(upload(0, 2)), errc::invalid_update_version);
  auto overlapping = upload(1);
  overlapping.segments[0].base = offset(9);
  EXPECT_EQ(change(overlapping), errc::invalid_request);
  EXPECT_EQ(remote().segments, upload(0).segments);
}

TEST_F(ControllerTiering, AnUploadThatEndsAfterADeletionDoesNotBringRecordsBack) {
  ASSERT_EQ(change(upload(0)), errc::none);
  ASSERT_EQ(change({.start = offset(25)}), errc::none);
  ASSERT_EQ(change(upload(1)), errc::none);
  EXPECT_TRUE(remote().segments.empty());
  ASSERT_EQ(change(upload(2)), errc::none);
  EXPECT_EQ(remote().start, offset(25));
  EXPECT_EQ(remote().end(), offset(30));
}

TEST_F(ControllerTiering, ASnapshotKeepsLongListsAndDeletedTopics) {
  for (std::int64_t number = 0; number < 1100; ++number) ASSERT_EQ(change(upload(number)), errc::none);
  ASSERT_EQ(change({.start = offset(15)}), errc::none);
  expect_snapshot_keeps_everything();
  EXPECT_EQ(change({.what = remote_change::kind::forget}), errc::invalid_request);
  wire::protocol::delete_topics_request request;
  request.topic_names.emplace_back("orders");
  append(controller_->delete_topics(request, now_ms_, arena_));
  EXPECT_EQ(controller_->latest().remote_topics->at(id_.topic)->name, "orders");
  expect_snapshot_keeps_everything();
  EXPECT_EQ(change(upload(1100)), errc::unknown_topic_id);
  EXPECT_EQ(change({.what = remote_change::kind::forget}), errc::none);
  EXPECT_TRUE(controller_->latest().remote_topics->empty());
}

TEST_F(ControllerTiering, SwitchingOffNeedsConsentAndFencesTheUploadUnderWay) {
  ASSERT_EQ(change(upload(0)), errc::none);
  EXPECT_EQ(set("remote.storage.enable", "false"), errc::invalid_config);
  EXPECT_EQ(set("cleanup.policy", "compact"), errc::invalid_config);
  EXPECT_EQ(set("local.retention.ms", "-1"), errc::invalid_config);
  ASSERT_EQ(set("remote.log.delete.on.disable", "true"), errc::none);
  ASSERT_EQ(set("remote.storage.enable", "false"), errc::none);
  EXPECT_TRUE(remote().segments.empty());
  // An upload that began after the switch is refused, and its number can be skipped.
  EXPECT_EQ(change(upload(2)), errc::invalid_config);
  EXPECT_EQ(change({.start = offset(99), .next_number = 3}), errc::invalid_config);
  EXPECT_EQ(change({.next_number = 3}), errc::none);
  EXPECT_EQ(remote().next_number, 3);
  ASSERT_EQ(set("remote.storage.enable", "true"), errc::none);
  EXPECT_EQ(change(upload(1)), errc::invalid_update_version);
}

TEST_F(ControllerTiering, RefusesTieredTopicsWhileANodeCannotReadTheRecords) {
  EXPECT_EQ(create_tiered("__consumer_offsets").error_code, errc::invalid_config);
  add_broker(2);
  EXPECT_TRUE(create_tiered("other").error_message.value().starts_with("Node 2 runs without tiered storage"));
}

}  // namespace
}  // namespace moldau::metadata
