#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "worker_fixture.hpp"

namespace moldau::connect::testing {
namespace {

using ::moldau::testing::fake_broker;

/// A worker and a cluster. Each sink has one name for itself, its topic and its memory.
class SinkTest : public ::testing::Test {
 protected:
  void SetUp() override {
    std::filesystem::remove_all(folder_);
    std::filesystem::create_directories(folder_);
    start_worker();
  }
  void TearDown() override {
    worker_.reset();
    std::filesystem::remove_all(folder_);
  }
  void start_worker() {
    worker_.reset();
    worker_.emplace(cluster_, properties{{"offset.storage.file.filename", (folder_ / "offsets").string()},
                                         {"key.converter", "StringConverter"},
                                         {"value.converter.schemas.enable", "false"},
                                         {"consumer.heartbeat.interval.ms", "100"},
                                         {"consumer.metadata.max.age.ms", "200"}});
    ASSERT_TRUE(worker_->started()) << worker_->started().error().message;
  }

  void create(const std::string& name, properties config) {
    config.insert({{"connector.class", "Memory"}, {"place", name}});
    if (!config.contains("topics.regex")) config.emplace("topics", name);
    const auto [status, body] = worker_->ask(http::method::put, "/connectors/" + name + "/config", config);
    ASSERT_EQ(status, 201) << body.dump();
  }
  void append(const std::string& topic, const std::string& key, std::string content = "1") {
    ::moldau::testing::fake_record one;
    one.key = key;
    one.value = std::move(content);
    ASSERT_TRUE(cluster_.append({topic, partition_id(0)}, std::move(one)));
  }
  /// Waits for the task's state, and returns its trace. "STALLED" is RUNNING with such a trace.
  std::string await_state(const std::string& name, std::string_view wanted) {
    const json last = worker_->wait_for("/connectors/" + name + "/tasks/0/status", [&](const json& now) {
      const std::string state = now.value("state", "");
      return (state == "RUNNING" && now.value("trace", "").starts_with("Stalled:") ? "STALLED" : state) == wanted;
    });
    return last.value("trace", "");
  }
  void await(const std::string& name, const std::function<bool()>& holds) {
    worker_->wait_for("/connectors/" + name + "/status", [&](const json&) { return holds(); });
  }
  void await_commit(const std::string& name) {
    const topic_partition partition{name, partition_id(0)};
    await(name, [&] {
      const auto committed = cluster_.committed("connect-" + name);
      return committed.contains(partition) && committed.at(partition) == cluster_.end_offset(partition);
    });
  }
  void steer(http::method verb, const std::string& name, const std::string& action) {
    EXPECT_LT(worker_->ask(verb, "/connectors/" + name + action).first, 300) << name << action;
  }
  /// The keys that the sink has written, in order and joined by blanks.
  static std::string written(const std::string& name) {
    memory& target = memory::at(name);
    const std::lock_guard held(target.mutex);
    std::string out;
    for (const record& one : target.records) out += fmt::format("{}{}", out.empty() ? "" : " ", one.key.text());
    return out;
  }

  fake_broker cluster_ = fake_broker::start().value();
  std::filesystem::path folder_ = std::filesystem::path(::testing::TempDir()) /
                                  fmt::format("connect-sink-{}", cluster_.bootstrap_servers().front());
  std::optional<test_worker_process> worker_;
};

struct sink_fault {
  std::string name;
  /// The task's state while the fault lasts, and a part of its trace.
  std::string state;
  std::string trace = {};
  std::optional<error> put_error = {};
  std::optional<error> flush_error = {};
  /// The record "bad" is refused by the converter, or by the sink.
  enum { no_bad_record, by_converter, by_sink } bad_record = no_bad_record;
  bool is_dead_letter_refused = false;
};

std::vector<sink_fault> sink_faults(const std::string& suffix) {
  const error passing{errc::network_exception, "the target is busy"};
  const error lasting{errc::unknown_server_error, "the target is broken"};
  std::vector<sink_fault> out = {
      {.name = "busy-put", .state = "STALLED", .trace = "is busy", .put_error = passing},
      {.name = "busy-flush", .state = "STALLED", .trace = "is busy", .flush_error = passing},
      {.name = "broken-put", .state = "FAILED", .trace = "is broken", .put_error = lasting},
      {.name = "broken-flush", .state = "FAILED", .trace = "is broken", .flush_error = lasting},
      {.name = "unreadable", .state = "RUNNING", .bad_record = sink_fault::by_converter},
      {.name = "unwanted", .state = "RUNNING", .bad_record = sink_fault::by_sink},
      {.name = "unreadable-refused",
       .state = "FAILED",
       .trace = "offset 2 can't be written to the dead-letter topic",
       .bad_record = sink_fault::by_converter,
       .is_dead_letter_refused = true},
      {.name = "unwanted-refused",
       .state = "FAILED",
       .trace = "offset 2 can't be written to the dead-letter topic",
       .bad_record = sink_fault::by_sink,
       .is_dead_letter_refused = true}};
  for (sink_fault& one : out) one.name += "-" + suffix;
  return out;
}

/// Every class of error, crossed with an event that happens while it lasts.
class SinkFaults : public SinkTest, public ::testing::WithParamInterface<std::string> {
 protected:
  static void set_errors(const sink_fault& fault, bool is_on) {
    memory& target = memory::at(fault.name);
    const std::lock_guard held(target.mutex);
    target.put_error = is_on ? fault.put_error : std::nullopt;
    target.flush_error = is_on ? fault.flush_error : std::nullopt;
  }

  void create_sink(const sink_fault& fault) {
    ASSERT_TRUE(cluster_.create_topic({.name = fault.name, .partitions = 1, .configs = {}}));
    const std::string limit = fault.is_dead_letter_refused ? "200" : "100000";
    ASSERT_TRUE(cluster_.create_topic({fault.name + ".dead", 1, {{"max.message.bytes", limit}}}));
    append(fault.name, "a");
    properties config = {{"errors.tolerance", "all"},
                         {"errors.deadletterqueue.topic.name", fault.name + ".dead"},
                         {"bad", "bad"},
                         {fault.flush_error ? "buffers" : "stores.offsets", "true"}};
    if (GetParam() == "cooperative") {
      config["consumer.override.partition.assignment.strategy"] =
          "org.apache.kafka.clients.consumer.CooperativeStickyAssignor";
    }
    create(fault.name, std::move(config));
  }

  void begin(const sink_fault& fault) {
    set_errors(fault, true);
    append(fault.name, "b");
    const std::string padding(500, 'x');
    if (fault.bad_record == sink_fault::by_converter) append(fault.name, "bad", "{" + padding);
    if (fault.bad_record == sink_fault::by_sink) append(fault.name, "bad", '"' + padding + '"');
    append(fault.name, "c");
  }

  void disturb(const std::vector<sink_fault>& faults) {
    std::map<std::string, std::int32_t> generations;
    for (const sink_fault& one : faults) {
      const auto group = cluster_.group("connect-" + one.name);
      if (GetParam() == "pause") {
        steer(http::method::put, one.name, "/pause");
      } else if (GetParam() == "restart") {
        steer(http::method::post, one.name, "/tasks/0/restart");
      } else if (GetParam() == "eviction" && one.state != "FAILED") {
        cluster_.remove_member("connect-" + one.name, group.members.at(0).id);
      } else if (one.state != "FAILED") {
        cluster_.rebalance("connect-" + one.name);
      }
      generations[one.name] = group.generation;
    }
    for (const sink_fault& one : faults) {
      SCOPED_TRACE(one.name);
      if (GetParam() == "pause") {
        if (one.state != "FAILED") await_state(one.name, "PAUSED");
        steer(http::method::put, one.name, "/resume");
      } else if (one.state != "FAILED" || GetParam() == "restart") {
        await(one.name, [&] {
          const auto group = cluster_.group("connect-" + one.name);
          const bool has_rejoined = group.generation > generations[one.name] + (one.state == "FAILED" ? 1 : 0);
          return has_rejoined && (one.state == "FAILED" || group.state == "Stable");
        });
      }
    }
  }

  void end(const sink_fault& fault) {
    set_errors(fault, false);
    if (fault.is_dead_letter_refused) {
      ASSERT_TRUE(cluster_.delete_topic(fault.name + ".dead"));
      ASSERT_TRUE(cluster_.create_topic({fault.name + ".dead", 1, {}}));
    }
    if (fault.state == "FAILED") steer(http::method::post, fault.name, "/tasks/0/restart");
    append(fault.name, "d");
  }
};

TEST_P(SinkFaults, AreShownAndLoseOrRepeatNothing) {
  const std::vector<sink_fault> faults = sink_faults(GetParam());
  const auto for_all = [&](const std::function<void(const sink_fault&)>& step) {
    for (const sink_fault& one : faults) {
      SCOPED_TRACE(one.name);
      if (!HasFailure()) step(one);
    }
  };
  const auto is_shown = [&](const sink_fault& one) {
    if (one.state == "RUNNING") await_commit(one.name);
    const std::string trace = await_state(one.name, one.state);
    EXPECT_TRUE(trace.contains(one.trace)) << trace;
  };
  for_all([&](const sink_fault& one) { create_sink(one); });
  for_all([&](const sink_fault& one) { await_commit(one.name); });
  for_all([&](const sink_fault& one) { begin(one); });
  for_all(is_shown);
  if (!HasFailure()) disturb(faults);
  for_all(is_shown);
  for_all([&](const sink_fault& one) { end(one); });
  for_all([&](const sink_fault& one) {
    await_commit(one.name);
    await_state(one.name, "RUNNING");
    EXPECT_EQ(written(one.name), "a b c d");
    const auto dead = cluster_.records({one.name + ".dead", partition_id(0)});
    ASSERT_EQ(dead.size(), one.bad_record == sink_fault::no_bad_record ? 0U : 1U);
    if (!dead.empty()) EXPECT_EQ(dead[0].key, "bad");
  });
  EXPECT_EQ(cluster_.count(::moldau::testing::api::create_topics), 0U) << "the dead-letter topics existed";
}

INSTANTIATE_TEST_SUITE_P(Events, SinkFaults,
                         ::testing::Values("rebalance", "cooperative", "eviction", "pause", "restart"),
                         [](const auto& info) { return info.param; });

TEST_F(SinkTest, MetricsShowEachStateUnderKafkaConnectsNamesToo) {
  for (const char* name : {"broken", "resting"}) ASSERT_TRUE(cluster_.create_topic({name, 1, {}}));
  append("broken", "a", "no JSON");
  create("broken", {});
  create("resting", {});
  steer(http::method::put, "resting", "/pause");
  await_state("broken", "FAILED");
  await_state("resting", "PAUSED");
  worker_->wait_for("/connectors/resting/status",
                    [](const json& now) { return now["connector"]["state"] == "PAUSED"; });
  const std::string page = worker_->text_of("/metrics");
  for (const std::string line :
       {R"(moldau_connect_connector_status{connector="resting",state="PAUSED"} 1)",
        R"(kafka_connect_connector_status{connector="resting",status="paused"} 1)",
        R"(kafka_connect_connector_connector_type{connector="broken",connector_type="sink"} 1)",
        R"(kafka_connect_connector_task_status{connector="broken",task="0",status="failed"} 1)",
        R"(kafka_connect_task_error_total_record_failures{connector="broken",task="0"} 1)",
        R"(kafka_connect_worker_connector_failed_task_count{connector="broken"} 1)",
        R"(kafka_connect_worker_connector_failed_task_count{connector="resting"} 0)",
        "kafka_connect_worker_connector_count 2"}) {
    EXPECT_TRUE(page.contains("\n" + line + "\n")) << line;
  }
}

TEST_F(SinkTest, ARecordIsNotPassedBeforeItsDeadLetterHasArrived) {
  ASSERT_TRUE(cluster_.create_topic({"slow", 1, {}}));
  ASSERT_TRUE(cluster_.create_topic({"slow.dead", 1, {}}));
  for (const char* key : {"bad", "a"}) append("slow", key);
  ASSERT_TRUE(cluster_.set_disk_full(broker_id(1), true));
  create("slow", {{"errors.tolerance", "all"}, {"errors.deadletterqueue.topic.name", "slow.dead"}, {"bad", "bad"}});
  EXPECT_TRUE(await_state("slow", "STALLED").contains("waiting for the dead-letter topic slow.dead"));
  EXPECT_TRUE(worker_->text_of("/metrics").contains(R"(task_stalled{connector="slow",task="0",type="sink"} 1)"));
  EXPECT_EQ(written("slow"), "");
  ASSERT_TRUE(cluster_.set_disk_full(broker_id(1), false));
  await_commit("slow");
  await_state("slow", "RUNNING");
  EXPECT_EQ(written("slow"), "a");
  EXPECT_EQ(cluster_.records({"slow.dead", partition_id(0)}).size(), 1U);
}

/// Polls that are large enough to be converted while the task writes the previous one.
class ReadAhead : public SinkTest {
 protected:
  static constexpr int total = 1800;

  /// Calls `event` once, at the start of the `put` that has the record 400.
  void run(const std::string& name, properties config, std::function<void(memory&, sink_context&)> event,
           int unreadable = -1) {
    ASSERT_TRUE(cluster_.create_topic({name, 1, {}}));
    for (int i = 0; i < total; ++i) append(name, std::to_string(i), i == unreadable ? "{" : std::to_string(i));
    memory& target = memory::at(name);
    target.on_put = [&target, event](std::span<const record> records, sink_context& context) mutable {
      target.flush_error.reset();
      for (const record& one : records) EXPECT_EQ(one.value.integer(), one.offset);
      if (event && records.back().offset >= 400) std::exchange(event, nullptr)(target, context);
    };
    config.emplace("consumer.override.max.poll.records", "300");
    create(name, std::move(config));
  }
  static std::string keys(int from, int to) {
    std::string out = std::to_string(from);
    for (int i = from + 1; i < to; ++i) out += fmt::format(" {}", i);
    return out;
  }
};

TEST_F(ReadAhead, KeepsTheOrderThroughARetry) {
  run("ahead-retry", {}, [](memory& target, sink_context&) { target.refusals = 2; });
  await_commit("ahead-retry");
  EXPECT_EQ(written("ahead-retry"), keys(0, total));
}

TEST_F(ReadAhead, LosesNothingAfterAFailedFlush) {
  run("ahead-flush", {{"buffers", "true"}}, [](memory& target, sink_context& context) {
    target.flush_error = error{errc::network_exception, "the target is busy"};
    context.request_commit();
  });
  await_commit("ahead-flush");
  EXPECT_EQ(written("ahead-flush"), keys(0, total));
}

TEST_F(ReadAhead, IsDroppedByASeek) {
  run("ahead-seek", {}, [](memory&, sink_context& context) { context.seek({"ahead-seek", 0, total - 10}); });
  await_commit("ahead-seek");
  const auto before = static_cast<int>(memory::at("ahead-seek").wait_for(0).size()) - 10;
  EXPECT_LE(before, 700);
  EXPECT_EQ(written("ahead-seek"), keys(0, before) + " " + keys(total - 10, total));
}

TEST_F(ReadAhead, IsDroppedByASeekInPreCommit) {
  run("commit-seek", {}, [](memory& target, sink_context& context) {
    context.request_commit();
    target.on_pre_commit = [&target, is_done = false](sink_context& later) mutable {
      if (std::exchange(is_done, true)) return;
      target.records.clear();
      later.seek({"commit-seek", 0, 0});
    };
  });
  await_commit("commit-seek");
  EXPECT_EQ(written("commit-seek"), keys(0, total));
}

TEST_F(ReadAhead, IsReadAgainAfterAPause) {
  run("ahead-pause", {}, [](memory&, sink_context& context) {
    context.pause("ahead-pause", 0);
    context.resume("ahead-pause", 0);
  });
  await_commit("ahead-pause");
  EXPECT_EQ(written("ahead-pause"), keys(0, total));
}

TEST_F(ReadAhead, LeavesAnUnreadableValueToTheErrorHandler) {
  run("ahead-bad",
      {{"errors.tolerance", "all"},
       {"errors.deadletterqueue.topic.name", "ahead-bad.dead"},
       {"errors.deadletterqueue.topic.replication.factor", "1"}},
      nullptr, 1000);
  await_commit("ahead-bad");
  EXPECT_EQ(written("ahead-bad"), keys(0, 1000) + " " + keys(1001, total));
  EXPECT_EQ(cluster_.records({"ahead-bad.dead", partition_id(0)}).size(), 1U);
}

TEST_F(ReadAhead, IsWrittenBeforeACorruptBatchFailsTheTask) {
  ::moldau::testing::fault corruption;
  corruption.what = ::moldau::testing::fault::kind::change;
  corruption.of = ::moldau::testing::api::fetch;
  corruption.times = 1'000'000;
  corruption.change = [](std::vector<std::byte>& response) {
    const std::size_t at = as_text(response).rfind(std::to_string(total - 1));
    if (at != std::string_view::npos) response[at] = std::byte{'7'};
  };
  cluster_.inject(std::move(corruption));
  run("ahead-corrupt", {}, nullptr);
  await_state("ahead-corrupt", "FAILED");
  EXPECT_EQ(written("ahead-corrupt"), keys(0, total - 1));
}

class RecreatedTopic : public SinkTest {
 protected:
  void fill(const std::string& name, std::initializer_list<const char*> keys) {
    static_cast<void>(cluster_.delete_topic(name));
    ASSERT_TRUE(cluster_.create_topic({name, 1, {}}));
    for (const char* key : keys) append(name, key);
  }
  void start_sink(const std::string& name) {
    fill(name, {"a", "b"});
    create(name, {{"stores.offsets", "true"}});
    await_commit(name);
  }
  void await_written(const std::string& name, std::string_view keys) {
    await(name, [&] { return written(name).ends_with(keys.back()); });
    EXPECT_EQ(written(name), keys);
  }
};

TEST_F(RecreatedTopic, IsReadFromItsStartByANewWorker) {
  start_sink("anew");
  worker_.reset();
  fill("anew", {"x", "y", "z"});
  start_worker();
  create("anew", {{"stores.offsets", "true"}});
  await_written("anew", "a b x y z");
}

TEST_F(RecreatedTopic, IsReadFromItsStartByARunningTask) {
  start_sink("live");
  fill("live", {"x", "y", "z"});
  // Until the new id is noticed, the consumer may read on at its old position: "z" may come twice.
  await("live", [&] { return written("live").ends_with("x y z"); });
}

TEST_F(RecreatedTopic, IsReadFromItsStartAfterAnOffsetReset) {
  start_sink("reset");
  steer(http::method::put, "reset", "/stop");
  fill("reset", {"x", "y", "z"});
  steer(http::method::del, "reset", "/offsets");
  steer(http::method::put, "reset", "/resume");
  await_written("reset", "a b x y z");
}

TEST_F(SinkTest, APatternHasJavasSyntaxAndFindsNewTopics) {
  create("pattern", {{"topics.regex", "(?i)SHOP-(?<table>\\p{Lower}+)"}});
  await_state("pattern", "RUNNING");
  for (const char* topic : {"shop-1", "shop-a", "shop-b"}) {
    ASSERT_TRUE(cluster_.create_topic({topic, 1, {}}));
    append(topic, topic);
    if (topic != std::string_view("shop-1")) await("pattern", [&] { return written("pattern").contains(topic); });
  }
  EXPECT_EQ(written("pattern"), "shop-a shop-b");
}

}  // namespace
}  // namespace moldau::connect::testing
