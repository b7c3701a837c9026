// Random work runs on a cluster before and during its backups. Each backup is restored over the previous one, and is
// compared with a model that has every acknowledged record and offset.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "server/broker/node.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/image.hpp"
#include "testing/sim/seeds.hpp"
#include "tests/cluster/backup/restore_operator.hpp"

namespace moldau::backup {
namespace {

struct model_partition {
  /// All that were ever committed.
  record_map records;
  /// For each start that the partition has had, its end at that time.
  std::map<std::int64_t, std::int64_t> end_at_start = {{0, 0}};
  std::map<std::string, std::int64_t> group_offsets;

  [[nodiscard]] std::int64_t start() const { return end_at_start.rbegin()->first; }
  [[nodiscard]] std::int64_t end() const { return records.empty() ? 0 : records.rbegin()->first + 1; }
};

struct model_topic {
  std::string name;
  std::vector<model_partition> partitions;
  bool is_deleted = false;

  [[nodiscard]] bool is_compacted() const { return name.starts_with("table"); }
};

using model_topics = std::map<topic_id, model_topic>;

std::map<std::string, std::string> table_of(const record_map& records) {
  std::map<std::string, std::string> out;
  for (const auto& [at, record] : records) {
    out.erase(record.key);
    if (record.value) out[record.key] = *record.value;
  }
  return out;
}

class backup_model {
 public:
  explicit backup_model(testing::sim::simulator& world)
      : rig_(world, 3, authorizer_properties, authorizer_properties), random_(world.random()) {
    for (const char* name : {"orders", "scratch", "table-a", "table-b"}) create(name);
  }

  void run_day() {
    change_acls_and_settings();
    for (int i = 0; i < 20; ++i) work();
    const model_topics before = topics_;
    const catalog made = back_up_during_work();
    operator_.restore(made);
    if (random_.chance(0.3)) operator_.damage_piece(made);
    EXPECT_EQ(rig_.target->acls(), acls_);
    EXPECT_EQ(rig_.target->setting("orders", "flush.ms"), rig_.source->setting("orders", "flush.ms"));
    for (const auto& [id, topic] : before) {
      if (!topics_.at(id).is_deleted) EXPECT_TRUE(made.topics.contains(topic.name)) << topic.name;
    }
    for (const auto& [name, saved] : made.topics) {
      const model_topic& now = topics_.at(saved.id);
      const model_topic then = before.contains(saved.id) ? before.at(saved.id) : model_topic();
      EXPECT_FALSE(then.is_deleted);
      ASSERT_GE(saved.partitions.size(), then.partitions.size());
      for (std::size_t i = 0; i < saved.partitions.size(); ++i) {
        const topic_partition at{name, partition_id(static_cast<std::int32_t>(i))};
        SCOPED_TRACE(name_of(at));
        const model_partition earliest = i < then.partitions.size() ? then.partitions[i] : model_partition();
        check_records(at, now.is_compacted(), earliest, now.partitions.at(i));
        for (const char* group : groups) check_group(group, at, then, earliest, now.partitions.at(i));
      }
    }
  }

 private:
  static constexpr std::array groups{"billing", "audit", "queue"};

  catalog back_up_during_work() {
    int steps_left = 30;
    const double chance = 0.01 * static_cast<double>(random_.between(1, 4));
    rig_.meanwhile = [&] {
      if (steps_left <= 0 || !random_.chance(chance)) return;
      for (auto burst = random_.between(1, 6); burst > 0; --burst, --steps_left) work();
    };
    // Half of the backups are interrupted once, and resumed.
    auto writes_left = random_.chance(0.5) ? random_.between(1, 10) : 0;
    rig_.on_store_request = [&](const object_store::request& what) -> result<void> {
      if (what.what != object_store::operation::put) return {};
      if (writes_left > 0 && --writes_left == 0) return fail(errc::io_error, "interrupted");
      if (random_.chance(0.02)) return fail(errc::network_exception, "slow down");
      return {};
    };
    auto made = rig_.back_up();
    if (!made && made.error().message == "interrupted") made = rig_.back_up();
    rig_.meanwhile = nullptr;
    rig_.on_store_request = nullptr;
    return must(std::move(made));
  }

  /// Grants or revokes a right, and sets or removes a setting.
  void change_acls_and_settings() {
    const client::acl_binding acl = read_acl(fmt::format("user-{}", random_.below(2)), "orders");
    if (acls_.erase(acl) > 0) {
      rig_.source->remove_acl(acl);
    } else {
      rig_.source->add_acls({*acls_.insert(acl).first});
    }
    client::config_change change{.name = "flush.ms", .value = std::to_string(random_.between(1000, 9000))};
    if (random_.chance(0.5)) change = {"flush.ms", client::config_change::operation::remove};
    rig_.source->all(rig_.source->admin().alter_configs({{{.name = "orders"}, {change}}}));
  }

  void check_records(const topic_partition& at, bool is_compacted, const model_partition& earliest,
                     const model_partition& latest) {
    const std::int64_t start = rig_.target->start_of(at);
    const std::int64_t end = rig_.target->end_of(at);
    ASSERT_TRUE(latest.end_at_start.contains(start)) << start;
    ASSERT_GE(end, latest.end_at_start.at(start));
    EXPECT_GE(start, earliest.start());
    EXPECT_GE(end, earliest.end());
    const record_map wanted(latest.records.lower_bound(start), latest.records.lower_bound(end));
    const record_map got = rig_.target->read(at);
    if (!is_compacted) {
      EXPECT_EQ(got, wanted);
      return;
    }
    EXPECT_EQ(table_of(got), table_of(wanted));
    for (const auto& [position, record] : got) EXPECT_EQ(record, wanted.at(position));
  }

  void check_group(const std::string& group, const topic_partition& at, const model_topic& then,
                   const model_partition& earliest, const model_partition& latest) {
    SCOPED_TRACE(group);
    const std::int64_t start = rig_.target->start_of(at);
    const auto position_in = [&](const model_partition& of) {
      return std::max(start, of.group_offsets.contains(group) ? of.group_offsets.at(group) : 0);
    };
    const auto restored = rig_.target->offsets_of(group);
    if (!restored.contains(at)) {
      // Without an offset, a member would begin at the end.
      for (const model_partition& one : then.partitions) EXPECT_FALSE(one.group_offsets.contains(group));
      return;
    }
    EXPECT_GE(restored.at(at), position_in(earliest));
    EXPECT_LE(restored.at(at), position_in(latest));
    EXPECT_LE(restored.at(at), rig_.target->end_of(at));
  }

  void create(const std::string& name) {
    std::map<std::string, std::string> settings{{"min.insync.replicas", "2"}};
    if (name.starts_with("table")) {
      settings.insert({{"cleanup.policy", "compact"},
                       {"segment.ms", "1"},
                       {"min.cleanable.dirty.ratio", "0"},
                       {"delete.retention.ms", name == "table-a" ? "200" : "86400000"}});
    }
    live_[name] = rig_.source->create(name, 1, settings);
    topics_[live_[name]] = {.name = name, .partitions = std::vector<model_partition>(1)};
  }

  void work() {
    model_topic& topic = topics_.at(std::next(live_.begin(), static_cast<int>(random_.below(live_.size())))->second);
    const std::size_t index = random_.below(topic.partitions.size());
    const topic_partition at{topic.name, partition_id(static_cast<std::int32_t>(index))};
    model_partition& partition = topic.partitions[index];
    cluster_client& source = *rig_.source;
    const std::uint64_t choice = random_.below(100);
    if (choice < 55) {
      for (auto count = random_.between(1, 3); count > 0; --count) write(at, partition);
      // The cleaner gets its turn.
      if (topic.is_compacted()) rig_.time.sleep_ms(static_cast<std::int64_t>(random_.below(700)));
    } else if (choice < 75) {
      const std::string group = groups.at(random_.below(groups.size()));
      std::int64_t& position = partition.group_offsets[group];
      position = pick(std::max(position, partition.start()), partition.end());
      source.commit(group, at, position);
    } else if (choice < 87) {
      if (topic.is_compacted()) return;
      const std::int64_t start = pick(partition.start(), partition.end());
      source.all(source.admin().delete_records({{at, offset(start)}}));
      partition.end_at_start.emplace(start, partition.end());
    } else if (choice < 90) {
      if (topic.partitions.size() == 3) return;
      topic.partitions.emplace_back();
      source.all(
          source.admin().create_partitions({{topic.name, {.total = static_cast<int>(topic.partitions.size())}}}));
    } else if (choice < 94) {
      replace_scratch_topic();
    } else if (choice < 98) {
      move_replicas(at);
    } else {
      rig_.source_brokers.at(random_.below(3)).restart();
      await_replicas();
    }
  }

  std::int64_t pick(std::int64_t least, std::int64_t most) {
    return static_cast<std::int64_t>(
        random_.between(static_cast<std::uint64_t>(least), static_cast<std::uint64_t>(most)));
  }

  void write(const topic_partition& to, model_partition& partition) {
    std::vector<plain_record> records(random_.between(1, 3));
    for (plain_record& one : records) {
      one.key = fmt::format("key-{}", random_.below(6));
      if (!random_.chance(0.25)) one.value = fmt::format("value-{}", ++values_);
    }
    using writing = cluster_client::writing;
    const writing how = random_.chance(0.8)   ? writing::plain
                        : random_.chance(0.7) ? writing::committed
                                              : writing::aborted;
    partition.records.merge(rig_.source->write(to, records, how));
  }

  void replace_scratch_topic() {
    if (const auto old = live_.extract("scratch")) {
      rig_.source->all(rig_.source->admin().delete_topics({"scratch"}));
      topics_.at(old.mapped()).is_deleted = true;
      // The coordinators remove its offsets.
      await_replicas();
      if (random_.chance(0.5)) return;
    }
    create("scratch");
  }

  void move_replicas(const topic_partition& at) {
    std::vector<broker_id> replicas{broker_id(1), broker_id(2), broker_id(3)};
    std::ranges::rotate(replicas, replicas.begin() + static_cast<int>(random_.below(3)));
    replicas.resize(random_.between(2, 3));
    rig_.source->all(rig_.source->admin().alter_reassignments({{at, replicas}}));
    // It is refused if that broker leads already, or is still copying.
    must(rig_.time.wait(rig_.source->admin().elect_leaders(client::election::preferred, std::vector{at})));
  }

  void await_replicas() {
    scenarios::broker_group& brokers = rig_.source_brokers;
    ASSERT_TRUE(brokers.all_ready());
    ASSERT_TRUE(brokers.live_until([&] { return brokers.find_gap().empty(); }, std::chrono::minutes(2)));
  }

  rig rig_;
  testing::sim::random_source& random_;
  /// Also the deleted ones.
  model_topics topics_;
  std::map<std::string, topic_id> live_;
  std::set<client::acl_binding> acls_;
  restore_operator operator_{rig_};
  int values_ = 0;
};

TEST(BackupModel, ARestoreHasAStateThatTheClusterHadDuringTheBackup) {
  namespace sim = testing::sim;
  sim::for_each_seed({.count = 3,
                      .settings = [](std::uint64_t) { return sim::calm(); },
                      .failed = [] { return ::testing::Test::HasFailure(); },
                      .log_lines = 30},
                     [](sim::simulator& world) {
                       backup_model model(world);
                       for (int day = 0; day < 3 && !::testing::Test::HasFailure(); ++day) model.run_day();
                     });
}

}  // namespace
}  // namespace moldau::backup
