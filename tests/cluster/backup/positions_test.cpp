// A backup holds no position of a source connector without the records that it stands for.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>

#include "moldau/client/transaction.hpp"
#include "tests/cluster/backup/rig.hpp"

namespace moldau::backup {
namespace {

using namespace std::chrono_literals;

class BackedUpPositions : public ::testing::Test {
 protected:
  BackedUpPositions() {
    create_compacted(positions_.topic);
    create_compacted(rows_.topic);
  }
  ~BackedUpPositions() override {
    if (producer_) static_cast<void>(rig_.time.wait(producer_->close()));
  }

  void create_compacted(const std::string& topic) {
    rig_.source->create(topic, 1,
                        {{"cleanup.policy", "compact"}, {"segment.ms", "1"}, {"min.cleanable.dirty.ratio", "0"}});
  }
  /// As a connector does: the next row, and then the position after it.
  void copy_row(const topic_partition& to) {
    const std::string number = std::to_string(++rows_written_);
    rig_.source->write(to, {{number, "row"}});
    rig_.source->write(positions_, {{position_key_, number}});
  }
  void open_transaction(const topic_partition& in) {
    producer_.emplace(must(client::producer::make({.client = rig_.source->options(), .transactional_id = "slow"})));
    must(must(rig_.time.wait(producer_->init_transactions().nested())));
    open_.emplace(must(producer_->begin_transaction()));
    must(rig_.time.wait(open_->send({.topic = in.topic, .key = as_bytes("other")})));
  }
  /// Runs `step` around each wait of the backup, until it aborts the open transaction after `delay`.
  void abort_after(rt::duration delay, std::function<void()> step) {
    rig_.meanwhile = [this, at = world_.now() + delay, step = std::move(step)] {
      if (!open_) return;
      step();
      if (world_.now() < at) return;
      must(must(rig_.time.wait(open_->abort().nested())));
      open_.reset();
    };
  }
  void expect_rows_up_to_restored_position() {
    const catalog made = must(rig_.back_up());
    must(rig_.restore());
    std::set<std::string> rows;
    for (const topic_partition& at : partitions_of(made.topics)) {
      for (const auto& [place, record] : rig_.target->read(at)) rows.insert(record.key);
    }
    const record_map positions = rig_.target->read(positions_);
    ASSERT_FALSE(positions.empty());
    const int position = std::stoi(positions.rbegin()->second.value.value());
    for (int row = 1; row <= position; ++row) ASSERT_THAT(rows, ::testing::Contains(std::to_string(row)));
  }

  topic_partition positions_{"state", partition_id(0)};
  std::string position_key_ = R"(["files",{"name":"a.txt"}])";
  const topic_partition rows_{"rows", partition_id(0)};
  testing::sim::simulator world_{1};
  rig rig_{world_, 1, "transaction.abort.timed.out.transaction.cleanup.interval.ms=3600000\n"};
  std::optional<client::producer> producer_;
  std::optional<client::transaction> open_;
  int rows_written_ = 0;
};

TEST_F(BackedUpPositions, AreNotReadAfterTheEndsOfTheirRecords) {
  copy_row(rows_);
  open_transaction(positions_);
  abort_after(4s, [&] { copy_row(rows_); });
  expect_rows_up_to_restored_position();
}

TEST_F(BackedUpPositions, IncludeTheProgressOfARedrive) {
  positions_.topic = "moldau-redrive-progress";
  position_key_ = "workers/0";
  create_compacted(positions_.topic);
  copy_row(rows_);
  open_transaction(positions_);
  abort_after(4s, [&] { copy_row(rows_); });
  expect_rows_up_to_restored_position();
}

// Here a schema takes the row's part, and a record that names its id takes the position's.
TEST_F(BackedUpPositions, IncludeTheSchemaIdsInRecords) {
  const topic_partition schemas{"_schemas", partition_id(0)};
  positions_.topic = "orders";
  position_key_ = "key";
  rig_.source->create(positions_.topic, 1);
  rig_.source->create(schemas.topic, 1, {{"cleanup.policy", "compact"}});
  copy_row(schemas);
  open_transaction(positions_);
  abort_after(4s, [&] { copy_row(schemas); });
  expect_rows_up_to_restored_position();
}

TEST_F(BackedUpPositions, HaveTheirRecordsAlsoInNewTopicsAndPartitions) {
  // Compaction would cause another round, which lists the topics again.
  positions_.topic = "uncleaned-state";
  rig_.source->create(positions_.topic, 1, {{"cleanup.policy", "compact"}});
  copy_row(rows_);
  rig_.meanwhile = [&] {
    if (rows_written_ > 40) return;
    const std::string topic = fmt::format("table-{}", (rows_written_ - 1) / 8);
    const int partition = (rows_written_ - 1) % 8;
    if (partition == 0) rig_.source->create(topic, 1);
    if (partition > 0) rig_.source->all(rig_.source->admin().create_partitions({{topic, {.total = partition + 1}}}));
    copy_row({topic, partition_id(partition)});
  };
  expect_rows_up_to_restored_position();
}

TEST_F(BackedUpPositions, StayBehindTheirRecordsWhileTheyAreCompacted) {
  copy_row(rows_);
  int rounds = 0;
  rig_.on_store_request = [&](const object_store::request& what) {
    if (what.what != object_store::operation::put || !what.key.contains("/rows/") || ++rounds > 4)
      return result<void>();
    for (int i = 0; i < 3; ++i) {
      copy_row(rows_);
      world_.run_for(1s);
    }
    return result<void>();
  };
  expect_rows_up_to_restored_position();
}

TEST_F(BackedUpPositions, WaitForRecordsBehindAnOpenTransaction) {
  open_transaction(rows_);
  copy_row(rows_);
  abort_after(30s, [] {});
  expect_rows_up_to_restored_position();
}

TEST_F(BackedUpPositions, AreRefusedBesideAHangingTransaction) {
  open_transaction(rows_);
  copy_row(rows_);
  const auto made = rig_.back_up();
  ASSERT_FALSE(made);
  EXPECT_THAT(made.error().message, ::testing::HasSubstr("rows-0 at offset 0 of 2"));
  EXPECT_EQ(must(rig_.back_up({.excluded = {"state"}})).topics.size(), 1U);
}

}  // namespace
}  // namespace moldau::backup
