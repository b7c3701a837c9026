#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <cmath>
#include <cstring>

#include "connect/tasks/exactly_once.hpp"
#include "worker_fixture.hpp"

/// Exactly-once sources (KIP-618), on the fake broker.
namespace moldau::connect::testing {
namespace {

using ::moldau::testing::api;
using ::moldau::testing::fake_broker;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using enum http::method;

/// The lines that the source "Script" reads, and what it is told.
struct source_script {
  std::mutex mutex;
  /// "commit" and "abort" end a transaction behind the line before them; "nan" has an offset that JSON can't hold.
  std::vector<std::string> lines;
  /// "line@offset", and "commit N" with the stored offset at that time.
  std::vector<std::string> heard;
  std::atomic<int> starts = 0;
  /// At the last start.
  std::atomic<bool> has_typed_values = false;
  /// While it is set, a poll of task 1 hangs, and ignores the request to stop.
  std::atomic<bool> hangs = false;
  std::atomic<bool> is_hanging = false;
  std::atomic<int> stops = 0;
};
source_script* current_script = nullptr;

class script_connector final : public connector {
 public:
  static config_definition definition() { return {{.name = "able", .default_value = "true"}, {.name = "number"}}; }
  static bool supports_exactly_once(const settings& with) { return with.flag("able"); }
  static bool defines_transactions(const settings& with) { return with.flag("able"); }
  result<std::vector<properties>> task_configs(std::int32_t most) override {
    std::vector<properties> out(static_cast<std::size_t>(most), given_);
    for (std::size_t i = 0; i < out.size(); ++i) out[i]["number"] = std::to_string(i);
    return out;
  }
};

/// Every task reads all lines, into the topic "t<number>".
class script_task final : public source_task {
 public:
  result<void> start(const settings& with, source_context& context) override {
    context_ = &context;
    number_ = with.text("number");
    partition_ = value::map({{"task", number_}});
    next_ = static_cast<std::size_t>(context.stored_offset(partition_)["next"].integer());
    {
      // An "abort" right behind the stored offset belongs to the records before it, and has been carried out.
      const std::lock_guard held(script_.mutex);
      if (next_ > 0 && next_ < script_.lines.size() && script_.lines[next_] == "abort") ++next_;
    }
    script_.has_typed_values = with.text("moldau.typed.values") != "false";
    ++script_.starts;
    return {};
  }
  result<std::vector<record>> poll() override {
    static_cast<void>(context_->wait_ms(5));
    if (number_ == "1" && script_.hangs) {
      script_.is_hanging = true;
      script_.hangs.wait(true);
    }
    const std::lock_guard held(script_.mutex);
    std::vector<record> out;
    while (next_ < script_.lines.size()) {
      const std::string& line = script_.lines[next_++];
      if (line == "commit") {
        out.empty() ? context_->commit_transaction() : context_->commit_transaction_after(out.size() - 1);
      } else if (line == "abort") {
        out.empty() ? context_->abort_transaction() : context_->abort_transaction_after(out.size() - 1);
      } else {
        const value position = line == "nan" ? value(std::nan("")) : value(static_cast<std::int64_t>(next_));
        out.push_back({.topic = "t" + number_,
                       .value = line == "null" ? value() : value(line),
                       .source_partition = partition_,
                       .source_offset = value::map({{"next", position}})});
      }
    }
    return out;
  }
  void delivered(const record& which, std::int32_t, std::int64_t offset) override {
    const std::lock_guard held(script_.mutex);
    script_.heard.push_back(fmt::format("{}@{}", which.value.text(), offset));
  }
  result<void> commit() override {
    const std::lock_guard held(script_.mutex);
    script_.heard.push_back(fmt::format("commit {}", context_->stored_offset(partition_)["next"].integer()));
    return {};
  }
  void stop() override { ++script_.stops; }

 private:
  source_script& script_ = *current_script;
  source_context* context_ = nullptr;
  std::string number_;
  value partition_;
  std::size_t next_ = 0;
};

const abi::library* script_library() {
  static library all = library().source<script_task, script_connector>({.class_name = "org.example.Script"});
  static const abi::library* const raw = all.raw();
  return raw;
}

library_loader loader_of(const abi::library* raw) {
  return {.list = [](const std::string& path) { return std::vector{path}; },
          .open = [raw](const std::string&) -> result<const abi::library*> { return raw; }};
}

class ExactlyOnceSource : public ::testing::Test {
 protected:
  ExactlyOnceSource() { current_script = &script_; }

  std::unique_ptr<test_worker_process> start_worker(properties more = {}) {
    more.insert({{"group.id", "g"},
                 {"exactly.once.source.support", "enabled"},
                 {"value.converter", "StringConverter"},
                 {"config.storage.replication.factor", "1"},
                 {"offset.storage.replication.factor", "1"},
                 {"status.storage.replication.factor", "1"},
                 {"offset.storage.partitions", "1"},
                 {"status.storage.partitions", "1"},
                 {"scheduled.rebalance.max.delay.ms", "0"},
                 {"heartbeat.interval.ms", "100"}});
    auto out = std::make_unique<test_worker_process>(cluster_, std::move(more), std::vector<connector_file>(), true,
                                                     loader_of(script_library()));
    EXPECT_TRUE(out->started()) << out->started().error().message;
    return out;
  }
  void create(json more = json::object()) {
    if (!worker_) worker_ = start_worker();
    more["connector.class"] = "Script";
    const auto [status, body] = worker_->ask(put, "/connectors/c/config", std::move(more));
    ASSERT_EQ(status / 100, 2) << body.dump();
  }
  void add(std::initializer_list<std::string> lines) {
    const std::lock_guard held(script_.mutex);
    script_.lines.insert(script_.lines.end(), lines);
  }
  std::vector<std::string> heard() {
    const std::lock_guard held(script_.mutex);
    return script_.heard;
  }
  static topic_partition first_of(const std::string& topic) { return {topic, partition_id(0)}; }
  [[nodiscard]] std::vector<std::string> committed(const std::string& topic = "t0") const {
    std::vector<std::string> out;
    for (const auto& one : cluster_.committed_records(first_of(topic))) {
      if (!one.key.value_or("").contains("__moldau_settings")) out.push_back(one.value.value_or("null"));
    }
    return out;
  }
  [[nodiscard]] std::size_t written(const std::string& topic = "t0") const {
    return cluster_.records(first_of(topic)).size();
  }
  [[nodiscard]] bool eventually(const std::function<bool()>& holds) const {
    bool has_held = false;
    worker_->wait_for("/", [&](const json&) { return has_held = holds(); });
    return has_held;
  }
  [[nodiscard]] bool has_committed(std::size_t count, const std::string& topic = "t0") const {
    return eventually([&] { return committed(topic).size() >= count; });
  }
  std::string wait_for_task(const std::string& state) {
    const json status = worker_->wait_for("/connectors/c/tasks/0/status",
                                          [&](const json& one) { return one.value("state", "") == state; });
    return status.value("trace", "");
  }
  void restart_task() {
    const int before = script_.starts;
    ASSERT_EQ(worker_->ask(post, "/connectors/c/tasks/0/restart").first, 204);
    ASSERT_TRUE(eventually([&] { return script_.starts > before; }));
  }
  /// Takes an id over, as a successor would.
  void fence(const std::string& id) {
    auto admin = client::admin::make({.bootstrap_servers = cluster_.bootstrap_servers()}).value();
    ASSERT_TRUE(admin.fence_producers({id}).get().value().at(id));
  }
  [[nodiscard]] std::vector<std::string> task_counts() const {
    std::vector<std::string> out;
    for (const auto& one : cluster_.committed_records(first_of("connect-configs"))) {
      if (one.key == "tasks-fencing-c") out.push_back(*one.value);
    }
    return out;
  }

  source_script script_;
  fake_broker cluster_ =
      fake_broker::start({.topics = {{.name = "t0", .configs = {{"max.message.bytes", "1000"}}}, {.name = "t1"}}})
          .value();
  std::unique_ptr<test_worker_process> worker_;
};

TEST_F(ExactlyOnceSource, APollsRecordsAndOffsetCommitTogetherAndTheTaskHearsAfterwards) {
  create({{"exactly.once.support", "required"}});
  wait_for_task("RUNNING");
  cluster_.inject({.of = api::end_txn, .times = 100'000, .code = errc::coordinator_not_available});
  add({"a", "b"});
  // The first record has the connector's kept settings.
  ASSERT_TRUE(eventually([&] { return written("connect-offsets") == 2 && cluster_.faults_left() < 99'999; }));
  EXPECT_THAT(committed(), IsEmpty());
  EXPECT_THAT(heard(), IsEmpty());
  cluster_.clear_faults();
  ASSERT_TRUE(eventually([&] { return heard().size() == 3; }));
  EXPECT_THAT(heard(), ElementsAre("a@0", "b@1", "commit 2"));
  EXPECT_THAT(committed("connect-offsets"), ElementsAre(R"({"next":2})"));
  EXPECT_EQ(cluster_.records(first_of("connect-offsets"))[1].producer_id, cluster_.transaction("g-c-0").producer_id);
}

TEST_F(ExactlyOnceSource, TheTaskEndsTransactionsWithTheBoundaryConnector) {
  add({"a", "commit", "b", "c", "abort", "d"});
  create({{"transaction.boundary", "connector"}});
  ASSERT_TRUE(eventually([&] { return cluster_.records(first_of("t0")).size() >= 2 && heard().size() == 4; }));
  EXPECT_THAT(heard(), ElementsAre("a@0", "b@-1", "c@-1", "commit 4"));
  EXPECT_THAT(committed(), ElementsAre("a"));
  // The open transaction is aborted, and only its record is read again.
  restart_task();
  add({"commit"});
  ASSERT_TRUE(has_committed(2));
  EXPECT_THAT(committed(), ElementsAre("a", "d"));
}

TEST_F(ExactlyOnceSource, APauseLeavesNoTransactionOpen) {
  add({"a"});
  create({{"transaction.boundary", "connector"}});
  ASSERT_TRUE(eventually([&] { return written() == 1; }));
  worker_->ask(put, "/connectors/c/pause");
  wait_for_task("PAUSED");
  EXPECT_EQ(cluster_.last_stable_offset(first_of("t0")), cluster_.end_offset(first_of("t0")));
  add({"b", "commit"});
  worker_->ask(put, "/connectors/c/resume");
  ASSERT_TRUE(has_committed(2));
  EXPECT_THAT(committed(), ElementsAre("a", "b"));
}

TEST_F(ExactlyOnceSource, AnIntervalSpansPollsAndEndsAtAStop) {
  create({{"transaction.boundary", "interval"}, {"transaction.boundary.interval.ms", "600000"}});
  for (std::size_t count = 1; count <= 2; ++count) {
    add({std::to_string(count)});
    ASSERT_TRUE(eventually([&] { return written() == count; }));
  }
  EXPECT_THAT(committed(), IsEmpty());
  create({{"transaction.boundary", "interval"}, {"transaction.boundary.interval.ms", "20"}});
  ASSERT_TRUE(eventually([&] { return script_.starts == 2; }));
  add({"3"});
  ASSERT_TRUE(has_committed(3));
  EXPECT_THAT(committed(), ElementsAre("1", "2", "3"));
  EXPECT_EQ(written(), 3U);
}

TEST_F(ExactlyOnceSource, ATransactionThatTimedOutIsReadAgain) {
  add({"a", "commit", "b"});
  create({{"transaction.boundary", "connector"}});
  ASSERT_TRUE(eventually([&] { return written() == 2; }));
  cluster_.expire_transaction("g-c-0").value();
  add({"c", "commit"});
  ASSERT_TRUE(has_committed(3));
  EXPECT_THAT(committed(), ElementsAre("a", "b", "c"));
}

TEST_F(ExactlyOnceSource, AnIdleTaskContinuesAfterItsTransactionalIdHasExpired) {
  add({"a"});
  create();
  ASSERT_TRUE(eventually([&] { return heard().size() == 2; }));
  cluster_.inject({.of = api::end_txn, .code = errc::invalid_producer_id_mapping});
  cluster_.inject({.of = api::describe_transactions, .code = errc::transactional_id_not_found});
  add({"b"});
  ASSERT_TRUE(has_committed(2));
  EXPECT_THAT(committed(), ElementsAre("a", "b"));
  EXPECT_EQ(script_.starts, 2);
}

TEST_F(ExactlyOnceSource, ATaskFailsIfItsTransactionalIdHasAnotherProducerId) {
  create();
  wait_for_task("RUNNING");
  cluster_.inject({.of = api::end_txn, .code = errc::invalid_producer_id_mapping});
  add({"a"});
  EXPECT_THAT(wait_for_task("FAILED"), HasSubstr("the transaction has failed"));
  EXPECT_THAT(committed(), IsEmpty());
  EXPECT_EQ(script_.starts, 1);
}

TEST_F(ExactlyOnceSource, AFencedTaskFailsAndDoesNotFenceItsSuccessor) {
  create();
  wait_for_task("RUNNING");
  fence("g-c-0");
  const auto successor = cluster_.transaction("g-c-0").producer_epoch;
  add({"a"});
  EXPECT_THAT(wait_for_task("FAILED"), HasSubstr("fenced"));
  EXPECT_THAT(committed(), IsEmpty());
  EXPECT_EQ(cluster_.transaction("g-c-0").producer_epoch, successor);
}

TEST_F(ExactlyOnceSource, NothingCommitsWithARefusedRecordOrAnOffsetThatCanNotBeStored) {
  add({"a", "nan"});
  create({{"errors.tolerance", "all"}});
  EXPECT_THAT(wait_for_task("FAILED"), HasSubstr("can't be stored unchanged"));
  {
    const std::lock_guard held(script_.mutex);
    script_.lines = {"a", std::string(2'000, 'x')};
  }
  restart_task();
  worker_->wait_for("/connectors/c/tasks/0/status",
                    [](const json& one) { return one.value("trace", "").contains("the transaction has failed"); });
  EXPECT_THAT(committed(), IsEmpty());
  EXPECT_THAT(committed("connect-offsets"), IsEmpty());
}

TEST_F(ExactlyOnceSource, FilteredRecordsMoveTheOffsetInEveryMode) {
  std::size_t lines = 0;
  for (const char* mode : {"disabled", "preparing", "enabled"}) {
    worker_.reset();
    worker_ = start_worker({{"exactly.once.source.support", mode}});
    add({"null"});
    create({{"transforms", "f"},
            {"transforms.f.type", "Filter"},
            {"transforms.f.predicate", "p"},
            {"predicates", "p"},
            {"predicates.p.type", "RecordIsTombstone"}});
    const std::string wanted = fmt::format(R"({{"next":{}}})", ++lines);
    ASSERT_TRUE(eventually([&] { return std::ranges::count(committed("connect-offsets"), wanted) > 0; })) << mode;
    EXPECT_EQ(cluster_.transaction("connect-cluster-g").state == "Dead", lines == 1) << mode;
    EXPECT_EQ(cluster_.transaction("g-c-0").state == "Dead", lines < 3) << mode;
  }
  EXPECT_EQ(written(), 0U);
}

TEST_F(ExactlyOnceSource, EveryEarlierTaskIsFencedWhenTheTaskCountFalls) {
  worker_ = start_worker({{"task.shutdown.graceful.timeout.ms", "300"}});
  add({"a"});
  create({{"tasks.max", "2"}, {"transaction.boundary", "connector"}});
  ASSERT_TRUE(eventually([&] { return written("t0") == 1 && written("t1") == 1; }));
  script_.hangs = true;
  ASSERT_TRUE(eventually([&] { return script_.is_hanging.load(); }));
  const auto epoch = cluster_.transaction("g-c-1").producer_epoch;
  create({{"tasks.max", "1"}, {"transaction.boundary", "connector"}});
  EXPECT_TRUE(eventually([&] { return script_.starts == 3; }));
  // Task 1 hangs with its transaction open, and no successor takes its id.
  EXPECT_GT(cluster_.transaction("g-c-1").producer_epoch, epoch);
  EXPECT_EQ(cluster_.last_stable_offset(first_of("t1")), cluster_.end_offset(first_of("t1")));
  EXPECT_THAT(task_counts(), ElementsAre(R"({"task-count":2})", R"({"task-count":1})"));
  add({"commit"});
  script_.hangs = false;
  script_.hangs.notify_all();
  ASSERT_TRUE(has_committed(1) && eventually([&] { return script_.stops == 2; }));
  EXPECT_THAT(committed("t1"), IsEmpty());
}

TEST_F(ExactlyOnceSource, AFollowerHasTheLeaderFenceWithASignedRequest) {
  worker_ = start_worker();
  const auto follower = start_worker();
  add({"a"});
  create({{"tasks.max", "2"}});
  ASSERT_TRUE(has_committed(1, "t0") && has_committed(1, "t1"));
  EXPECT_THAT(task_counts(), ElementsAre(R"({"task-count":2})"));
  EXPECT_EQ(follower->ask(put, "/connectors/c/fence").first, 400);
  EXPECT_THAT(committed("t1"), ElementsAre("a"));
}

TEST_F(ExactlyOnceSource, AFencedLeaderWritesAgainOnlyAfterARebalance) {
  create();
  wait_for_task("RUNNING");
  const std::int32_t generation = cluster_.group("g").generation;
  fence("connect-cluster-g");
  const json other = {{"connector.class", "Script"}};
  EXPECT_EQ(worker_->ask(put, "/connectors/d/config", other).first, 409);
  EXPECT_EQ(worker_->ask(get, "/connectors/d").first, 404);
  ASSERT_TRUE(eventually([&] { return worker_->ask(put, "/connectors/d/config", other).first == 201; }));
  EXPECT_GT(cluster_.group("g").generation, generation);
}

TEST_F(ExactlyOnceSource, ALeaderWhoseTransactionalIdHasExpiredAsksForARetry) {
  create();
  wait_for_task("RUNNING");
  cluster_.inject({.of = api::end_txn, .code = errc::invalid_producer_id_mapping});
  const json other = {{"connector.class", "Script"}};
  EXPECT_EQ(worker_->ask(put, "/connectors/d/config", other).first, 409);
  EXPECT_TRUE(eventually([&] { return worker_->ask(put, "/connectors/d/config", other).first == 201; }));
}

TEST_F(ExactlyOnceSource, ATaskWaitsForOffsetsBehindAnOpenTransaction) {
  worker_ = start_worker();
  const topic_partition offsets = first_of("connect-offsets");
  const std::string key = R"(["c",{"task":"0"}])";
  const producer_id other(777);
  cluster_
      .append(offsets, {.key = key,
                        .value = R"({"next":3})",
                        .producer_id = other,
                        .producer_epoch = producer_epoch(0),
                        .is_transactional = true})
      .value();
  cluster_.append(offsets, {.key = key, .value = R"({"next":1})"}).value();
  add({"a", "b", "c"});
  create();
  worker_->wait_for("/connectors/c/tasks/0/status",
                    [](const json& one) { return one.value("trace", "").contains("open transactions"); });
  EXPECT_EQ(script_.starts, 0);
  cluster_.end_transaction(offsets, other, false).value();
  ASSERT_TRUE(has_committed(2));
  EXPECT_THAT(committed(), ElementsAre("b", "c"));
}

TEST_F(ExactlyOnceSource, ATaskFencesItsPredecessorBeforeItWaitsForOffsets) {
  add({"a"});
  create();
  ASSERT_TRUE(has_committed(1));
  create({{"able", "true"}});
  ASSERT_TRUE(eventually([&] { return script_.starts == 2; }));

  const topic_partition offsets = first_of("connect-offsets");
  const producer_id other(777);
  cluster_
      .append(offsets, {.key = R"(["c",{"task":"0"}])",
                        .value = R"({"next":2})",
                        .producer_id = other,
                        .producer_epoch = producer_epoch(0),
                        .is_transactional = true})
      .value();
  const auto predecessor = cluster_.transaction("g-c-0").producer_epoch;
  ASSERT_EQ(worker_->ask(post, "/connectors/c/tasks/0/restart").first, 204);
  ASSERT_TRUE(eventually([&] { return cluster_.transaction("g-c-0").producer_epoch != predecessor; }));
  cluster_.end_transaction(offsets, other, false).value();
  add({"b"});
  ASSERT_TRUE(has_committed(2));
  EXPECT_THAT(committed(), ElementsAre("a", "b"));
  EXPECT_TRUE(script_.has_typed_values);
}

TEST_F(ExactlyOnceSource, OffsetsBehindAnOpenTransactionShowThatTheConnectorBeganWithOtherDefaults) {
  worker_ = start_worker();
  const topic_partition offsets = first_of("connect-offsets");
  const producer_id other(777);
  cluster_
      .append(offsets, {.key = R"(["c",{"task":"0"}])",
                        .value = R"({"next":1})",
                        .producer_id = other,
                        .producer_epoch = producer_epoch(0),
                        .is_transactional = true})
      .value();
  add({"a", "b"});
  create();
  worker_->wait_for("/connectors/c/tasks/0/status",
                    [](const json& one) { return one.value("trace", "").contains("open transactions"); });
  cluster_.end_transaction(offsets, other, true).value();
  ASSERT_TRUE(has_committed(1));
  EXPECT_THAT(committed(), ElementsAre("b"));
  EXPECT_FALSE(script_.has_typed_values);
}

TEST_F(ExactlyOnceSource, AnOwnOffsetsTopicIsInTheTransactionAndTheWorkersGetsACopy) {
  add({"a"});
  create({{"offsets.storage.topic", "own"}});
  ASSERT_TRUE(has_committed(1, "connect-offsets"));
  EXPECT_THAT(committed("own"), ElementsAre(R"({"next":1})"));
  EXPECT_TRUE(cluster_.records(first_of("own"))[0].is_transactional);
  EXPECT_FALSE(cluster_.records(first_of("connect-offsets"))[1].is_transactional);
  cluster_.append(first_of("connect-offsets"), {.key = R"(["c",{"task":"0"}])", .value = R"({"next":0})"}).value();
  restart_task();
  add({"b"});
  ASSERT_TRUE(has_committed(2));
  EXPECT_THAT(committed(), ElementsAre("a", "b"));
}

TEST_F(ExactlyOnceSource, ChangingOffsetsOverRestFencesTheTasksFirst) {
  add({"a", "b"});
  create();
  ASSERT_TRUE(has_committed(2));
  ASSERT_EQ(worker_->ask(put, "/connectors/c/stop").first, 204);
  worker_->wait_for("/connectors/c", [](const json& one) { return one["tasks"].empty(); });
  const auto epoch = cluster_.transaction("g-c-0").producer_epoch;
  const json wanted = json::parse(R"({"offsets":[{"partition":{"task":"0"},"offset":{"next":1}}]})");
  ASSERT_EQ(worker_->ask(patch, "/connectors/c/offsets", wanted).first, 200);
  EXPECT_GT(cluster_.transaction("g-c-0").producer_epoch, epoch);
  EXPECT_EQ(worker_->ask(get, "/connectors/c/offsets").second, wanted);
  worker_->ask(put, "/connectors/c/resume");
  ASSERT_TRUE(has_committed(3));
  EXPECT_THAT(committed(), ElementsAre("a", "b", "b"));
}

std::string exactly_once_mistakes(const abi::library* raw, std::string mode, properties config) {
  plugins known(loader_of(raw), {"tests"});
  const auto worker = worker_config::make({{"exactly.once.source.support", std::move(mode)}}, true).value();
  config.insert({{"name", "c"}, {"connector.class", "Script"}});
  return fmt::format("{}", fmt::join(validate_connector(known, worker, config, {}).value().errors(), "\n"));
}

TEST(ExactlyOnceSettings, AreRefusedUnlessWorkerAndConnectorCanHonourThem) {
  const auto mistakes = [](const char* mode, properties config) {
    return exactly_once_mistakes(script_library(), mode, std::move(config));
  };
  const properties strict = {{"exactly.once.support", "required"}, {"transaction.boundary", "connector"}};
  EXPECT_EQ(mistakes("enabled", strict), "");
  EXPECT_THAT(mistakes("preparing", strict), HasSubstr("exactly.once.source.support=enabled"));
  EXPECT_THAT(mistakes("enabled", {{"able", "false"}, {"exactly.once.support", "REQUIRED"}}),
              HasSubstr("can't deliver exactly once with this configuration"));
  EXPECT_THAT(mistakes("enabled", {{"able", "false"}, {"transaction.boundary", "connector"}}),
              HasSubstr("can't define transaction boundaries"));
  EXPECT_THAT(mistakes("enabled", {{"producer.override.transactional.id", "mine"}}),
              HasSubstr("the worker chooses it"));
  EXPECT_THAT(mistakes("enabled", {{"producer.override.enable.idempotence", "false"}}), HasSubstr("transactional"));
  EXPECT_THAT(mistakes("enabled",
                       {{"transaction.boundary", "interval"}, {"producer.override.transaction.timeout.ms", "60000"}}),
              HasSubstr("must be below"));
  EXPECT_THAT(ignored_transaction_keys(worker_config::make({}, true).value(), strict),
              ElementsAre(HasSubstr("transaction.boundary is ignored")));
}

TEST(ExactlyOnceSettings, CannotBeRequiredOfAPluginThatDeclaresNothing) {
  abi::plugin table = *script_library()->plugins[0];
  table.supports_exactly_once = nullptr;
  table.defines_transactions = nullptr;
  const abi::plugin* const only = &table;
  const abi::library silent{.abi_version = abi::version, .plugin_count = 1, .plugins = &only};
  EXPECT_EQ(exactly_once_mistakes(&silent, "enabled", {}), "");
  EXPECT_THAT(exactly_once_mistakes(&silent, "enabled", {{"exactly.once.support", "required"}}),
              HasSubstr("doesn't declare"));
}

}  // namespace
}  // namespace moldau::connect::testing
