// A compacted source is restored, grows past its copy's end in the same leader epoch, and compacts its log, while the
// mirror is away. The records that were written in each history are the model.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "testing/sim/seeds.hpp"
#include "tests/cluster/mirror/sites.hpp"

namespace moldau::mirror {
namespace {

class restore_model {
 public:
  explicit restore_model(testing::sim::simulator& world)
      : sites_(world, 1),
        random_(world.random()),
        east_(*sites_.east.client),
        west_(*sites_.west.client),
        is_restored_(random_.chance(0.8)),
        is_strict_(random_.chance(0.4)),
        expires_tombstones_(random_.chance(0.3)) {}

  void run() {
    east_.create("table", partition_count,
                 {{"cleanup.policy", "compact"},
                  {"segment.ms", "1"},
                  {"min.cleanable.dirty.ratio", "0"},
                  {"delete.retention.ms", expires_tombstones_ ? "500" : "86400000"}});
    for (partition_id i(0); i < partition_id(partition_count); ++i) partitions_.push_back({.name = {"table", i}});
    write_rounds("shared", random_.between(0, 3));
    const std::vector<model_partition> at_snapshot = partitions_;
    const auto restore = sites_.snapshot(sites_.east);
    start_mirror();
    write_rounds("old", random_.between(1, 3));
    await_settled();

    const bool is_killed = random_.chance(0.5);
    is_killed ? mirror_->host->kill() : sites_.world.net().isolate(*mirror_->host);
    if (is_restored_) {
      restore();
      partitions_ = at_snapshot;
    }
    for (model_partition& one : partitions_) one.copied_end = west_.end_of(one.name);
    write_rounds("new", random_.between(4, 9));
    // The restored source must pass every copy's end, or its end alone would show the restore.
    while (std::ranges::any_of(partitions_, [&](const auto& one) { return east_.end_of(one.name) <= one.copied_end; }))
      write_rounds("new", 1);
    sites_.time.sleep_ms(static_cast<std::int64_t>(random_.between(500, 5000)));

    sites_.world.net().heal_all();
    if (is_killed) start_mirror();
    for (auto left = random_.between(0, 2); left > 0; --left) {
      sites_.time.sleep_ms(static_cast<std::int64_t>(random_.between(0, 1500)));
      mirror_->host->kill();
      write_rounds("new", random_.between(0, 1));
      for (const model_partition& one : partitions_) expect_one_history(one);
      start_mirror();
    }
    const std::vector<partition_progress> reported = await_settled();
    for (std::size_t i = 0; i < partitions_.size(); ++i) expect_outcome(partitions_[i], reported[i]);
  }

 private:
  static constexpr std::int32_t partition_count = 6;

  struct model_partition {
    topic_partition name;
    /// All committed records of the source's present history.
    backup::record_map history = {};
    /// The copy's end when the mirror lost the source.
    std::int64_t copied_end = INT64_MAX;
  };

  void start_mirror() { mirror_ = &sites_.start_mirror(sites_.east, sites_.west, {.has_strict_history = is_strict_}); }

  void write_rounds(const std::string& label, std::uint64_t rounds) {
    using writing = backup::cluster_client::writing;
    for (; rounds > 0; --rounds) {
      for (model_partition& one : partitions_) {
        std::vector<backup::plain_record> records(random_.between(1, 3));
        for (backup::plain_record& record : records) {
          record.key = fmt::format("key {}", random_.between(0, random_.chance(0.8) ? 1 : 9));
          if (random_.chance(0.8)) record.value = fmt::format("{} {}", label, ++written_);
        }
        const writing transaction = random_.chance(0.6) ? writing::committed : writing::aborted;
        one.history.merge(east_.write(one.name, records, random_.chance(0.8) ? writing::plain : transaction));
      }
      sites_.time.sleep_ms(100);
    }
  }

  /// Waits until each partition is stopped or has caught up.
  std::vector<partition_progress> await_settled() {
    std::vector<partition_progress> reported;
    sites_.await("each partition stops or catches up", [&] {
      for (const model_partition& one : partitions_) expect_one_history(one);
      const status now = sites_.status_of(sites_.west);
      if (!now.topics.contains("table")) return false;
      reported = now.topics.at("table").partitions;
      return std::ranges::equal(reported, partitions_, [&](const partition_progress& at, const model_partition& one) {
        return at.is_stopped || (at.end.value() == east_.end_of(one.name) && !at.needs_key_check);
      });
    });
    return reported;
  }

  /// A copy that has grown has no record of the lost history. Without strictness it may have those that no log can tell
  /// from compacted ones: the source has nothing at their offsets, and they decide no key's value.
  void expect_one_history(const model_partition& one) {
    if (one.copied_end == INT64_MAX || west_.end_of(one.name) == one.copied_end) return;
    const backup::record_map copy = west_.read(one.name);
    const backup::record_map original = east_.read(one.name);
    for (const auto& [at, record] : copy) {
      if (one.history.contains(at) && one.history.at(at) == record) continue;
      const auto is_replaced_in = [&](const backup::record_map& log) {
        return std::any_of(log.upper_bound(at), log.end(),
                           [&](const auto& later) { return later.second.key == record.key; });
      };
      const bool is_obsolete = is_replaced_in(one.history) || is_replaced_in(copy) ||
                               (!record.value && !last_values(one.history).contains(record.key));
      EXPECT_TRUE(!is_strict_ && is_obsolete && !original.contains(at))
          << backup::name_of(one.name) << " has two histories at offset " << at;
    }
  }

  void expect_outcome(const model_partition& one, const partition_progress& reported) {
    SCOPED_TRACE(backup::name_of(one.name) + " " + reported.problem);
    expect_one_history(one);
    if (!reported.is_stopped) {
      EXPECT_EQ(last_values(west_.read(one.name)), last_values(one.history));
    } else if (!expires_tombstones_) {
      EXPECT_TRUE(is_restored_ || (is_strict_ && reported.is_unconfirmed));
      // A strict mirror may also stop later, after a kill during its catch-up.
      EXPECT_TRUE(reported.is_unconfirmed || west_.end_of(one.name) == one.copied_end);
    }
  }

  two_sites sites_;
  testing::sim::random_source& random_;
  backup::cluster_client& east_;
  backup::cluster_client& west_;
  bool is_restored_;
  bool is_strict_;
  bool expires_tombstones_;
  std::vector<model_partition> partitions_;
  mirror_process* mirror_ = nullptr;
  std::int64_t written_ = 0;
};

TEST(MirrorModel, ACopyDoesNotContinueWithTheHistoryOfARestoredSource) {
  namespace sim = testing::sim;
  sim::for_each_seed({.count = 2,
                      .settings = [](std::uint64_t) { return sim::calm(); },
                      .failed = [] { return ::testing::Test::HasFailure(); },
                      .log_lines = 15},
                     [](sim::simulator& world) { restore_model(world).run(); });
}

}  // namespace
}  // namespace moldau::mirror
