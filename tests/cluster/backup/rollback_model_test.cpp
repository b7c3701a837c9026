// An operator puts a broker with a tiered topic back to older metadata, between its backups. Each
// backup that succeeds must have every record of the log, whatever earlier backups it builds on.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <chrono>

#include "testing/sim/seeds.hpp"
#include "tests/cluster/backup/rig.hpp"

namespace moldau::backup {
namespace {

using namespace std::chrono_literals;

class rollback_model {
 public:
  explicit rollback_model(testing::sim::simulator& world, bool is_tiered = true)
      : rig_(world, 1, {},
             "remote.log.storage.system.enable=true\nmoldau.tiering.url=simulated\n"
             "remote.log.manager.task.interval.ms=500\nlog.retention.check.interval.ms=500\n"),
        random_(world.random()) {
    // The rig's only broker with a tiered store is its target, so the two change their roles.
    const client::client_options tiered = rig_.target->options();
    const client::client_options plain = rig_.source->options();
    rig_.source.emplace(rig_.time, tiered);
    rig_.target.emplace(rig_.time, plain);
    rig_.source->create("orders", 1, {{"segment.ms", "1"}, {"local.retention.bytes", "1"}});
    if (is_tiered) enable_tiering();
  }

  /// The older metadata doesn't have the topic as tiered.
  void forget_tiering() {
    const auto older = copy_metadata();
    enable_tiering();
    write_segments(3);
    stop_broker();
    rig_.tiered_store.set_fault(scenarios::memory_store::fault::down);
    start_with_metadata(*older);
    expect_refusal("hasn't searched its object store");
    rig_.tiered_store.set_fault(scenarios::memory_store::fault::none);
    expect_refusal("the object store has records of orders-0");
    EXPECT_TRUE(rig_.back_up({.excluded = {"orders"}, .is_full = true}));
    enable_tiering();
    check_backup(must(rig_.back_up()));
  }

  void forget_damaged_segments() {
    const auto older = copy_metadata();
    write_segments(3);
    stop_broker();
    auto& objects = rig_.tiered_store.objects();
    for (auto& [key, content] : objects) {
      if (key.ends_with(".log")) content = shared_bytes::copy_of(as_bytes(std::string(content.size(), 'x')));
    }
    start_with_metadata(*older);
    expect_refusal("the object store has records of orders-0");
    // Later uploads close the gap between the tiers.
    write_segments(3);
    stop_broker();
    start_broker();
    expect_refusal("the object store has records of orders-0");
  }

  void run_day() {
    write_segments(random_.between(1, 4));
    const auto older = copy_metadata();
    write_segments(random_.between(1, 4));
    if (random_.chance(0.5)) back_up_with_hole();
    stop_broker();
    using fault = scenarios::memory_store::fault;
    rig_.tiered_store.set_fault(
        std::array{fault::none, fault::slow, fault::throttling, fault::down}.at(random_.below(4)));
    start_with_metadata(*older);
    // It may fail while the broker searches for its segments.
    if (const auto made = rig_.back_up()) check_backup(*made);
    rig_.tiered_store.set_fault(fault::none);
    rig_.world.run_for(60s);
    check_backup(must(rig_.back_up()));
    if (const auto done = restore(); !done) {
      EXPECT_TRUE(has_restored_hole_);
      EXPECT_THAT(done.error().message, ::testing::HasSubstr("Delete the topic first"));
      rig_.target->all(rig_.target->admin().delete_topics({"orders"}));
      must(restore());
    }
    has_restored_hole_ = false;
    EXPECT_EQ(rig_.target->read(orders_), written_);
  }

 private:
  result<catalog> restore() {
    return rig_.restore({.settings = {{"remote.storage.enable", "false"}, {"local.retention.bytes", "-2"}}});
  }

  void enable_tiering() {
    rig_.source->all(rig_.source->admin().alter_configs(
        {{{.name = "orders"}, {{.name = "remote.storage.enable", .value = "true"}}}}));
  }

  testing::sim::disk_image::node copy_metadata() {
    stop_broker();
    auto out = copy_tree(*metadata_folder());
    start_broker();
    return out;
  }

  void start_with_metadata(const testing::sim::inode& older) {
    *metadata_folder() = older;
    rig_.target_broker.host().disk().put("/data/accept-older-metadata", {});
    start_broker();
  }

  void expect_refusal(const std::string& cause) {
    const auto made = rig_.back_up();
    EXPECT_THAT(made ? "a backup" : made.error().message, ::testing::HasSubstr(cause));
  }

  void write_segments(std::uint64_t count) {
    for (; count > 0; --count) {
      written_.merge(rig_.source->write(orders_, {{"key", std::string(400, 'x') + std::to_string(written_.size())}}));
      rig_.world.run_for(2s);
    }
  }

  /// Leaves a backup like those from brokers of 0.5, which served forgotten segments as a gap.
  void back_up_with_hole() {
    catalog made = must(rig_.back_up());
    saved_partition& saved = made.partition(orders_);
    saved.pieces.erase(saved.pieces.begin() + static_cast<std::ptrdiff_t>(random_.below(saved.pieces.size() - 1)));
    saved.is_gapless = false;
    must(rig_.open_archive().write_catalog(made));
    if (random_.chance(0.5)) has_restored_hole_ = restore().has_value();
  }

  void check_backup(const catalog& made) {
    std::uint64_t records = 0;
    for (const piece& one : made.pieces()) records += one.records;
    EXPECT_EQ(records, written_.size());
  }

  testing::sim::disk_image::node metadata_folder() {
    return rig_.target_broker.host().disk().image().root()->entries.at("data")->entries.at("__cluster_metadata-0");
  }

  void stop_broker() {
    rig_.target_broker.stop();
    ASSERT_TRUE(rig_.world.run_until([&] { return !rig_.target_broker.host().running(); }));
    rig_.target_broker.host().disk().image().sync_all();
  }

  void start_broker() {
    rig_.target_broker.restart();
    ASSERT_TRUE(rig_.world.run_until([&] { return rig_.target_broker.ready(); }));
  }

  const topic_partition orders_{"orders", partition_id(0)};
  rig rig_;
  testing::sim::random_source& random_;
  record_map written_;
  bool has_restored_hole_ = false;
};

TEST(BackupModel, NoBackupKeepsAHoleAfterARollbackOfTheMetadata) {
  namespace sim = testing::sim;
  sim::for_each_seed({.count = 3,
                      .settings = [](std::uint64_t) { return sim::calm(); },
                      .failed = [] { return ::testing::Test::HasFailure(); },
                      .log_lines = 30},
                     [](sim::simulator& world) {
                       rollback_model model(world);
                       for (int day = 0; day < 2 && !::testing::Test::HasFailure(); ++day) model.run_day();
                     });
}

TEST(BackupAfterRollback, IsRefusedUntilTheTopicIsTieredAgain) {
  testing::sim::simulator world(1);
  rollback_model(world, false).forget_tiering();
}

TEST(BackupAfterRollback, IsRefusedWhileTheStoreHasSegmentsThatCannotBeListed) {
  testing::sim::simulator world(1);
  rollback_model(world).forget_damaged_segments();
}

}  // namespace
}  // namespace moldau::backup
