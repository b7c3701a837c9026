#include <gtest/gtest.h>

#include <array>
#include <cstdlib>
#include <random>

#include "fake_lake.hpp"

namespace moldau::connectors::iceberg::test {
namespace {

constexpr std::int32_t model_partitions = 2;
constexpr std::array<const char*, 2> model_tables = {"db.a", "db.b"};

/// Tasks under a model of the worker, with zombies, kills, other writers and a catalog whose updates arrive late or
/// lose their responses. Tasks also run between the calls of other tasks.
class sink_model {
 public:
  sink_model(std::uint64_t seed, bool upserts) : random_(seed), upserts_(upserts) {
    options_ = read_options(sink_settings({{"iceberg.tables", "db.a,db.b"},
                                           {"iceberg.tables.route-field", "to"},
                                           {"iceberg.table.db.a.route-regex", "a|both"},
                                           {"iceberg.table.db.b.route-regex", "b|both"},
                                           {"iceberg.table.db.a.partition-by", "truncate(v, 20)"},
                                           {"iceberg.table.db.b.partition-by", seed % 3 == 0 ? "" : "bucket(id, 2)"},
                                           {"iceberg.tables.auto-create-enabled", "true"},
                                           {"iceberg.tables.evolve-schema-enabled", "true"},
                                           {"iceberg.tables.upsert-mode-enabled", upserts ? "true" : "false"},
                                           {"iceberg.tables.default-id-columns", upserts ? "id" : ""},
                                           {"iceberg.control.commit.interval-ms", "100"},
                                           {"iceberg.buffer.bytes", seed % 2 == 0 ? "12000" : "1000000"}}))
                   .value();
    lake_->before_call = [this]() -> result<void> {
      if (has_faults_ && chance(4) && depth_ < 3) step();
      return has_faults_ && chance(3) ? connect::retriable("no connection") : result<void>();
    };
    lake_->deliver = [this](const std::function<result<void>()>& apply) -> result<void> {
      if (!has_faults_ || !chance(25)) return apply();
      if (chance(40)) {
        late_.push_back(apply);
        return connect::retriable("timeout");
      }
      static_cast<void>(apply());
      // A proxy may send the request twice.
      return chance(50) ? apply() : connect::retriable("504");
    };
    rebalance();
  }

  void run() {
    for (int i = 0; i < 150; ++i) step();
    has_faults_ = false;
    std::erase_if(tasks_, [](const auto& one) { return one->is_zombie; });
    for (int i = 0; i < 300 && !is_finished(); ++i) {
      lake_->now_ms += 100;
      for (const auto& one : tasks_) {
        poll(*one);
        commit(*one);
      }
    }
    ASSERT_TRUE(is_finished());
    for (const auto& apply : late_) static_cast<void>(apply());
    for (const char* const name : model_tables) EXPECT_EQ(lake_->rows(name), expected(name)) << name;
  }

 private:
  struct member : running_task {
    using running_task::running_task;
    /// The next offset to hand over, and the last safe one.
    std::map<std::int32_t, std::int64_t> position;
    std::map<std::int32_t, std::int64_t> safe;
    bool is_zombie = false;
    bool is_busy = false;
  };

  bool chance(std::uint64_t percent) { return random_() % 100 < percent; }
  std::int64_t below(std::size_t limit) { return static_cast<std::int64_t>(random_() % limit); }
  std::vector<connect::record>& log(std::int32_t partition) { return logs_.at(static_cast<std::size_t>(partition)); }
  bool is_finished() { return group_[0] == std::ssize(log(0)) && group_[1] == std::ssize(log(1)); }

  void produce() {
    const std::int64_t id = upserts_ ? below(12) : sent_;
    const auto partition = static_cast<std::int32_t>(id % model_partitions);
    const char* const to = std::array{"a", "b", "both"}.at(static_cast<std::size_t>(id % 3));
    // An int64 without a schema would get a column of doubles, which the fake lake doesn't store.
    std::vector<value::entry> row = {{"id", id}, {"to", to}, {"v", static_cast<std::int32_t>(sent_++)}};
    if (chance(5)) row.emplace_back("x" + std::to_string(below(3)), "y");
    const value content = upserts_ && chance(25) ? value() : value::map(row);
    log(partition).push_back(
        record_at(partition, std::ssize(log(partition)), content, value::map({{"id", id}, {"to", to}})));
  }

  std::multiset<std::string> expected(std::string_view table) {
    std::map<std::int64_t, std::string> rows;
    for (const auto& records : logs_) {
      for (const connect::record& one : records) {
        if (one.key["to"].text() != "both" && one.key["to"].text() != table.substr(3)) continue;
        std::string& text = rows[one.key["id"].integer()] = "";
        for (std::size_t i = 0; i < one.value.map_size(); ++i) {
          text += (i == 0 ? "" : " ") + std::string(one.value.map_key(i).text()) + "=" +
                  values::to_json(one.value.map_value(i));
        }
        std::erase(text, '"');
      }
    }
    std::multiset<std::string> out;
    for (const auto& [id, text] : rows) {
      if (!text.empty()) out.insert(text);
    }
    return out;
  }

  static void apply_seeks(member& of) {
    for (const connect::topic_offset& to : std::exchange(of.worker.positions, {})) {
      if (!of.position.contains(to.partition)) continue;
      of.position[to.partition] = to.offset;
      of.safe[to.partition] = std::min(of.safe[to.partition], to.offset);
    }
  }

  void poll(member& of) {
    // The worker may deliver one more poll before a seek takes effect.
    if (chance(50)) apply_seeks(of);
    std::vector<connect::record> records;
    auto next = of.position;
    for (auto& [partition, offset] : next) {
      for (std::int64_t count = below(8); count > 0 && offset < std::ssize(log(partition)); --count) {
        records.push_back(log(partition)[static_cast<std::size_t>(offset++)]);
      }
    }
    const result<void> done = records.empty() ? result<void>() : of.task.put(records);
    ASSERT_TRUE(done || done.error().retriable()) << done.error().message;
    ASSERT_TRUE(of.worker.reported.empty()) << of.worker.reported[0].second.message;
    if (done) of.position = next;
    apply_seeks(of);
  }

  void commit(member& of) {
    std::vector<connect::topic_offset> handed_over;
    for (const auto& [partition, offset] : of.position) handed_over.push_back({"t", partition, offset});
    const auto safe = of.task.pre_commit(handed_over);
    if (!safe) {
      ASSERT_TRUE(safe.error().retriable()) << safe.error().message;
      of.position = of.safe;
      return;
    }
    for (const connect::topic_offset& one : *safe) {
      of.safe[one.partition] = one.offset;
      if (!of.is_zombie && (!has_faults_ || chance(50))) group_[one.partition] = one.offset;
    }
  }

  /// Moves one partition, or both at first. The former owner closes it, or never learns of its loss.
  void rebalance() {
    const auto moved = static_cast<std::int32_t>(below(model_partitions));
    for (const auto& one : tasks_) {
      if (one->is_zombie || !one->position.contains(moved)) continue;
      one->is_zombie = one->is_busy || chance(50);
      if (one->is_zombie) continue;
      one->task.close(std::vector<connect::topic_offset>{{"t", moved}});
      one->position.erase(moved);
      one->safe.erase(moved);
    }
    for (std::int32_t partition = 0; partition < model_partitions; ++partition) {
      const auto owns = [&](const auto& one) { return !one->is_zombie && one->position.contains(partition); };
      if (std::ranges::any_of(tasks_, owns)) continue;
      if (tasks_.empty() || tasks_.back()->is_zombie || tasks_.back()->is_busy || chance(50)) {
        tasks_.push_back(std::make_shared<member>(lake_, options_));
      }
      member& to = *tasks_.back();
      to.position[partition] = to.safe[partition] = chance(10) ? 0 : group_[partition];
      ASSERT_TRUE(to.task.open(std::vector<connect::topic_offset>{{"t", partition}}));
    }
    std::erase_if(tasks_, [&](const auto& one) { return one->position.empty() || (one->is_zombie && chance(40)); });
  }

  void step() {
    ++depth_;
    lake_->now_ms += below(40);
    if (chance(40)) produce();
    if (chance(6)) rebalance();
    if (chance(8)) lake_->maintain(model_tables.at(static_cast<std::size_t>(below(2))), chance(50));
    if (!late_.empty() && chance(20)) {
      static_cast<void>(late_.back()());
      late_.pop_back();
    }
    const std::shared_ptr<member> chosen = tasks_[static_cast<std::size_t>(below(tasks_.size()))];
    if (!std::exchange(chosen->is_busy, true)) {
      chance(65) ? poll(*chosen) : commit(*chosen);
      chosen->is_busy = false;
    }
    --depth_;
  }

  std::mt19937_64 random_;
  bool upserts_;
  bool has_faults_ = true;
  int depth_ = 0;
  std::int64_t sent_ = 0;
  std::shared_ptr<fake_lake> lake_ = std::make_shared<fake_lake>();
  sink_options options_;
  std::array<std::vector<connect::record>, model_partitions> logs_;
  std::map<std::int32_t, std::int64_t> group_;
  std::vector<std::shared_ptr<member>> tasks_;
  std::vector<std::function<result<void>()>> late_;
};

void run_model_seeds(bool upserts) {
  const char* const wanted = std::getenv("MOLDAU_ICEBERG_SEEDS");
  const std::uint64_t count = wanted == nullptr ? 20 : std::stoull(wanted);
  for (std::uint64_t seed = 0; seed < count && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    sink_model(seed, upserts).run();
  }
}

TEST(IcebergModel, EachRecordIsAppendedOnceToEachOfItsTables) {
  run_model_seeds(false);
}

TEST(IcebergModel, EachKeyEndsWithItsLastChange) {
  run_model_seeds(true);
}

}  // namespace
}  // namespace moldau::connectors::iceberg::test
