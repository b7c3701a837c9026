// Two clusters of three nodes and their mirrors, under load and faults. A run ends with a planned move, or with the
// loss of the source and the way back. The source's own log is the model.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "moldau/client/transaction.hpp"
#include "testing/sim/seeds.hpp"
#include "tests/cluster/mirror/sites.hpp"

namespace moldau::mirror {
namespace {

using namespace std::chrono_literals;
using backup::record_map;

const topic_partition model_input{"orders", partition_id(0)};
const topic_partition model_output{"results", partition_id(0)};
const topic_partition model_table{"table", partition_id(0)};
const topic_partition model_trimmed{"orders", partition_id(1)};

/// Writes transactions and plain records. A transaction's result names its input, and is followed by the group's commit
/// of that input, as in a pipeline.
class model_load {
 public:
  model_load(rt::world& world, client::client_options options) : world_(world), options_(std::move(options)) {}

  rt::task<void> run() {
    client::admin admin = must(client::admin::make(options_));
    for (bool is_clean = false; !is_stopping || !is_clean;) {
      client::producer producer = must(client::producer::make({.client = options_, .transactional_id = "pipeline"}));
      const auto ready = co_await client::await_on(world_, producer.init_transactions().nested());
      is_clean = ready && *ready;
      while (is_clean && !is_stopping) is_clean = co_await write_transaction(producer, admin);
      static_cast<void>(co_await client::await_on(world_, producer.close()));
    }
    has_ended = true;
  }

  bool is_stopping = false;
  bool has_ended = false;

 private:
  rt::task<bool> write_transaction(client::producer& producer, client::admin& admin) {
    auto open = producer.begin_transaction();
    if (!open) co_return false;
    const auto send = [&](const topic_partition& to, const std::string& key, std::optional<std::string> value) {
      client::outgoing_record record{.topic = to.topic, .partition = to.partition, .key = as_bytes(key)};
      if (value) record.value = as_bytes(*value);
      return open->send(record);
    };
    const std::string value = fmt::format("value {}", ++count_);
    const auto input = co_await client::await_on(world_, send(model_input, "order", value));
    if (!input) co_return false;
    static_cast<void>(send(model_output, std::to_string(input->offset.value()), value));
    for (auto left = world_.random() % 4; left > 0; --left) {
      static_cast<void>(send(model_trimmed, "order", value));
      static_cast<void>(send(model_table, fmt::format("key {}", world_.random() % 6),
                             world_.random() % 4 == 0 ? std::nullopt : std::optional(value)));
    }
    co_await world_.sleep_for(std::chrono::milliseconds(world_.random() % 900));
    const bool commits = world_.random() % 4 != 0;
    const auto ended = co_await client::await_on(world_, (commits ? open->commit() : open->abort()).nested());
    if (!ended || !*ended) co_return false;
    if (!commits) co_return true;
    std::map<topic_partition, client::committed_offset> offsets{{model_input, {.offset = input->offset + 1}}};
    static_cast<void>(co_await client::await_on(world_, admin.alter_group_offsets("pipeline", offsets)));
    if (world_.random() % 8 != 0) co_return true;
    std::map<topic_partition, offset> before{{model_trimmed, offset(count_ / 2)}};
    static_cast<void>(co_await client::await_on(world_, admin.delete_records(before)));
    co_return true;
  }

  rt::world& world_;
  client::client_options options_;
  std::int64_t count_ = 0;
};

class mirror_model {
 public:
  explicit mirror_model(testing::sim::simulator& world)
      : sites_(world, 3),
        random_(world.random()),
        east_(*sites_.east.client),
        west_(*sites_.west.client),
        app_(world.add_host("application")),
        load_(app_.core(), {.bootstrap_servers = sites_.east.addresses, .world = moldau::world(app_.core())}) {}
  mirror_model(const mirror_model&) = delete;
  mirror_model& operator=(const mirror_model&) = delete;
  ~mirror_model() { app_.kill(); }

  void run() {
    east_.create("orders", 2);
    east_.create("results", 1);
    east_.create("table", 1,
                 {{"cleanup.policy", "compact"}, {"segment.ms", "1000"}, {"min.cleanable.dirty.ratio", "0"}});
    app_.spawn(load_.run());
    start_mirror();
    sites_.await("the first offsets arrive", [&] { return !west_.offsets_of("pipeline").empty(); });
    for (int i = 0; i < 10; ++i) {
      inject_fault();
      sites_.time.sleep_ms(static_cast<std::int64_t>(random_.between(0, 4000)));
      if (random_.chance(0.6)) heal();
    }
    if (random_.chance(0.5)) return move_as_planned();
    lose_source();
  }

 private:
  void start_mirror() { mirror_ = &sites_.start_mirror(sites_.east, sites_.west); }

  /// As a service manager does.
  void keep_mirror_running() {
    if (!mirror_->outcome && mirror_->host->running()) return;
    if (mirror_->outcome) EXPECT_FALSE(mirror_->outcome->has_value());
    start_mirror();
  }

  testing::sim::host& any_broker(simulated_site& of) { return of.brokers[random_.between(0, 2)]->host(); }

  void inject_fault() {
    keep_mirror_running();
    simulated_site& site = random_.chance(0.5) ? sites_.east : sites_.west;
    const rt::duration pause = std::chrono::milliseconds(random_.between(100, 20'000));
    switch (random_.between(0, 7)) {
      case 0:
        return any_broker(site).kill();
      case 1:
        return any_broker(site).crash();
      case 2:
        return any_broker(site).pause(pause);
      case 3:
        return mirror_->host->kill();
      case 4:
        // The paused one comes back beside its successor.
        mirror_->host->pause(pause);
        return start_mirror();
      case 5:
        return sites_.world.net().partition(*mirror_->host, any_broker(site));
      case 6:
        return sites_.world.net().isolate(any_broker(site));
      default:
        return sites_.world.net().cut_all();
    }
  }

  void heal() {
    sites_.world.net().heal_all();
    sites_.revive(sites_.east);
    sites_.revive(sites_.west);
    keep_mirror_running();
  }

  void stop_load() {
    load_.is_stopping = true;
    sites_.await("the load ends", [&] { return load_.has_ended; });
  }

  void await_caught_up(simulated_site& from, simulated_site& to, const std::function<void()>& meanwhile = [] {}) {
    sites_.await("the mirror catches up", [&] {
      meanwhile();
      const status now = sites_.status_of(to);
      return now.topics.size() == 3 && std::ranges::all_of(partitions_, [&](const topic_partition& one) {
               const auto& reported = now.topics.at(one.topic).partitions;
               return !reported.empty() && reported.at(static_cast<std::size_t>(one.partition.value())).end.value() ==
                                               from.client->end_of(one);
             });
    });
  }

  void expect_equal_sites() {
    // A pause can outlast the promotion. The resumed broker serves its old log until it learns of its successor.
    sites_.await("all brokers have the same metadata",
                 [&] { return sites_.east.has_one_metadata_version() && sites_.west.has_one_metadata_version(); });
    for (const topic_partition& one : partitions_) {
      SCOPED_TRACE(backup::name_of(one));
      EXPECT_EQ(east_.end_of(one), west_.end_of(one));
      const record_map original = east_.read(one);
      record_map copy = west_.read(one);
      if (one != model_table) {
        // A rejoin doesn't bring back the records that the primary had deleted.
        EXPECT_EQ(east_.start_of(one), std::max(west_.start_of(one), one == model_trimmed ? kept_start_ : 0));
        copy.erase(copy.begin(), copy.lower_bound(east_.start_of(one)));
        EXPECT_EQ(original, copy);
      }
      EXPECT_EQ(last_values(original), last_values(copy));
      for (const auto& [at, record] : copy) EXPECT_TRUE(!original.contains(at) || original.at(at) == record) << at;
    }
    EXPECT_EQ(east_.offsets_of("pipeline"), west_.offsets_of("pipeline"));
    EXPECT_FALSE(sites_.has_noted("is stopped"));
    EXPECT_FALSE(sites_.has_noted("keeps its own offsets"));
  }

  void move_as_planned() {
    heal();
    stop_load();
    await_caught_up(sites_.east, sites_.west, [&] { keep_mirror_running(); });
    if (random_.chance(0.3)) any_broker(sites_.west).kill();
    EXPECT_EQ(must(sites_.promote(&sites_.east, sites_.west)).topics.size(), 3U);
    heal_brokers();
    expect_equal_sites();
    const std::int64_t end = west_.end_of(model_input);
    EXPECT_EQ(west_.write(model_input, {{"order", "new"}}).begin()->first, end);
    EXPECT_EQ(must(sites_.rejoin(sites_.west, sites_.east, false)).kept.size(), 3U);
    go_back();
  }

  void heal_brokers() {
    sites_.revive(sites_.east);
    sites_.revive(sites_.west);
  }

  void lose_source() {
    mirror_->host->pause(std::chrono::milliseconds(random_.between(0, 60'000)));
    for (const auto& one : sites_.east.brokers) one->host().crash();
    sites_.world.net().heal_all();
    sites_.revive(sites_.west);
    const promotion_report report = must(sites_.promote(nullptr, sites_.west));
    std::map<topic_partition, std::int64_t> ends;
    for (const topic_partition& one : partitions_) {
      ends[one] = west_.end_of(one);
      EXPECT_EQ(report.topics.at(one.topic).at(static_cast<std::size_t>(one.partition.value())).end.value(), ends[one]);
    }
    const std::int64_t position = west_.offsets_of("pipeline").at(model_input);
    EXPECT_LE(position, ends.at(model_input));
    const auto results = last_values(west_.read(model_output));
    for (const auto& [at, order] : west_.read(model_input))
      EXPECT_TRUE(at >= position || results.contains(std::to_string(at))) << "the result of " << at << " is lost";
    west_.write(model_output, {{"own", "record"}});
    ++ends.at(model_output);

    // The source and the mirrors come back.
    heal_brokers();
    const mirror_process& restarted = sites_.start_mirror(sites_.east, sites_.west);
    sites_.time.sleep_ms(5000);
    stop_load();
    sites_.await("the mirrors end",
                 [&] { return restarted.outcome && (mirror_->outcome || !mirror_->host->running()); });
    EXPECT_TRUE(restarted.outcome->has_value());
    for (const topic_partition& one : partitions_) EXPECT_EQ(west_.end_of(one), ends.at(one));
    EXPECT_EQ(west_.offsets_of("pipeline").at(model_input), position);
    record_map prefix = east_.read(model_input);
    prefix.erase(prefix.lower_bound(ends.at(model_input)), prefix.end());
    EXPECT_EQ(west_.read(model_input), prefix);

    // The crash may have undone a deletion that the mirror had seen, before it was acknowledged.
    const record_map copied = west_.read(model_trimmed);
    const std::int64_t copy_start = west_.start_of(model_trimmed);
    const std::int64_t skipped = std::ranges::count_if(east_.read(model_trimmed), [&](const auto& one) {
      return one.first >= copy_start && one.first < ends.at(model_trimmed) && !copied.contains(one.first);
    });
    EXPECT_TRUE(skipped == 0 || sites_.has_noted("before they were copied"));
    const bool has_tail = skipped > 0 || east_.end_of(model_input) > ends.at(model_input) ||
                          east_.end_of(model_trimmed) > ends.at(model_trimmed);
    if (!has_tail) kept_start_ = east_.start_of(model_trimmed);
    --ends.at(model_output);
    // The cleaner must not remove records between the two counts.
    const client::config_change keep_all{.name = "min.compaction.lag.ms", .value = "86400000"};
    east_.all(east_.admin().alter_configs({{{.name = "table"}, {keep_all}}}));
    sites_.time.sleep_ms(2000);
    std::int64_t lost_records = skipped;
    for (const topic_partition& one : partitions_) {
      const record_map records = east_.read(one);
      lost_records += std::distance(records.lower_bound(ends.at(one)), records.end());
    }
    const rejoin_plan plan = must(sites_.rejoin(sites_.west, sites_.east, true));
    EXPECT_EQ(plan.discarded.contains("orders"), has_tail);
    EXPECT_EQ(plan.lost_records, lost_records) << ::testing::PrintToString(plan.discarded);
    go_back();
  }

  void go_back() {
    mirror_ = &sites_.start_mirror(sites_.west, sites_.east);
    west_.write(model_table, {{"key 0", std::nullopt}, {"key 9", "west"}}, backup::cluster_client::writing::committed);
    west_.commit("pipeline", model_input, west_.end_of(model_input));
    must(sites_.promote(&sites_.west, sites_.east));
    expect_equal_sites();
    east_.write(model_input, {{"order", "home"}});
  }

  const std::array<topic_partition, 4> partitions_{model_input, model_trimmed, model_output, model_table};
  two_sites sites_;
  testing::sim::random_source& random_;
  backup::cluster_client& east_;
  backup::cluster_client& west_;
  testing::sim::host& app_;
  model_load load_;
  mirror_process* mirror_ = nullptr;
  /// The start of `model_trimmed` at the primary, if a rejoin has kept it.
  std::int64_t kept_start_ = 0;
};

TEST(MirrorModel, APromotedCopyHasTheSourcesRecordsAtTheirOffsets) {
  namespace sim = testing::sim;
  sim::for_each_seed({.count = 2,
                      .settings = [](std::uint64_t) { return sim::calm(); },
                      .failed = [] { return ::testing::Test::HasFailure(); },
                      .log_lines = 15},
                     [](sim::simulator& world) { mirror_model(world).run(); });
}

}  // namespace
}  // namespace moldau::mirror
