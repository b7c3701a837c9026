#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/time.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "moldau/client/group_member.hpp"
#include "moldau/client/transactional_processor.hpp"
#include "tests/client/playground.hpp"

/// Calls and exceptions inside the application's callbacks, on real threads.
namespace moldau::client {
namespace {
namespace callbacks {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

const topic_partition only{"t", partition_id(0)};

std::string message_of(const auto& outcome) {
  return outcome ? "ok" : outcome.error().message;
}

class ClientCallbacks : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(cluster.append(only, {.value = "v"})); }

  void subscribe(rebalance_listener listener, executor* handlers = nullptr) {
    consumer_options options = reading;
    options.client.handlers = handlers;
    c = consumer::make(std::move(options)).value();
    ASSERT_TRUE(c->subscribe({"t"}, std::move(listener)).get());
  }
  void read_the_record() {
    while (c->poll(1s).get().value().batches.empty()) {
    }
  }

  fake_broker cluster = fake_broker::start({.topics = {{.name = "t"}, {.name = "out"}}}).value();
  const client_options to_cluster{.bootstrap_servers = cluster.bootstrap_servers()};
  consumer_options reading{.client = to_cluster,
                           .group_id = "g",
                           .offset_reset = offset_reset::earliest,
                           .auto_commit = false,
                           .heartbeat_interval_ms = 20};
  std::shared_ptr<io_thread> loop = io_thread::start();
  std::optional<consumer> c;
};

TEST_F(ClientCallbacks, ACommitInOnRevokedIsFinishedBeforeThePartitionsGo) {
  std::vector<std::string> outcomes;
  subscribe({.on_revoked = [&](const auto&) {
    c->position(only).then([&](const result<offset>& at) { outcomes.push_back(std::to_string(at.value().value())); });
    c->commit().then([&](const result<void>& done) { outcomes.push_back(message_of(done)); });
  }});
  read_the_record();
  // The retry comes after a leave that doesn't wait for it.
  cluster.inject({.of = api::offset_commit, .code = errc::coordinator_load_in_progress});
  EXPECT_TRUE(c->close().get());
  c.reset();
  EXPECT_THAT(outcomes, ElementsAre("1", "ok"));
  EXPECT_EQ(cluster.committed("g").at(only), offset(1));
}

TEST_F(ClientCallbacks, ABlockingCommitInOnRevokedWorksOnHandlers) {
  std::string outcome;
  subscribe({.on_revoked =
                 [&](const auto&) {
                   EXPECT_THAT(c->assignment().get().value(), ElementsAre());
                   outcome = message_of(c->commit().get());
                 }},
            loop.get());
  read_the_record();
  EXPECT_TRUE(c->unsubscribe().get());
  EXPECT_EQ(outcome, "ok");
  EXPECT_EQ(cluster.committed("g").at(only), offset(1));
}

TEST_F(ClientCallbacks, ACommitInOnLostFails) {
  // A static member replaces its former self at once, instead of waiting for that session to end.
  reading.instance_id = "a";
  std::optional<async<void>> commit;
  subscribe({.on_revoked = [](const auto&) {}, .on_lost = [&](const auto&) { commit = c->commit(); }});
  read_the_record();
  cluster.inject({.of = api::heartbeat, .code = errc::unknown_member_id});
  while (!c->assignment().get().value().empty()) std::this_thread::yield();
  read_the_record();
  ASSERT_TRUE(commit);
  EXPECT_THAT(message_of(commit->get()), HasSubstr("nothing was committed"));
}

TEST_F(ClientCallbacks, WaitingForAPollOrCloseInAListenerOnHandlersFailsAtOnce) {
  std::promise<std::vector<std::string>> outcomes;
  subscribe({.on_assigned =
                 [&](const auto&) {
                   std::string polling = message_of(c->poll(1h).get());
                   outcomes.set_value({std::move(polling), message_of(c->close().get())});
                 }},
            loop.get());
  auto told = outcomes.get_future();
  const async<polled> outer = c->poll(1h);
  const auto seen = told.get();
  EXPECT_THAT(seen, ElementsAre(HasSubstr("would wait for ever"), HasSubstr("would wait for ever")));
  EXPECT_TRUE(c->close().get());
}

TEST_F(ClientCallbacks, AListenersExceptionFailsThePollOrCloseThatCalledIt) {
  subscribe({.on_assigned = [](const auto&) { throw std::runtime_error("no database"); },
             .on_revoked = [](const auto&) { throw std::runtime_error("no disk"); }});
  EXPECT_EQ(message_of(c->poll(1h).get()), "the rebalance listener threw an exception: no database");
  read_the_record();
  EXPECT_EQ(message_of(c->close().get()), "the rebalance listener threw an exception: no disk");
  EXPECT_EQ(cluster.group("g").state, "Empty");
}

TEST_F(ClientCallbacks, AListenersExceptionComesBeforePrefetchedRecords) {
  subscribe({.on_assigned = [](const auto&) { throw std::runtime_error("no database"); }});
  while (c->statistics().get().value().prefetched_bytes == 0) std::this_thread::yield();
  EXPECT_EQ(message_of(c->poll(1h).get()), "the rebalance listener threw an exception: no database");
  read_the_record();
}

TEST_F(ClientCallbacks, APartitionerCanNeitherSendNorEndTheProcess) {
  std::optional<producer> p;
  const auto choose = [&](const outgoing_record&, std::int32_t) -> partition_id {
    throw std::runtime_error(message_of(p->send({.topic = "out"}, 0)));
  };
  p = producer::make({.client = to_cluster, .choose_partition = choose}).value();
  // The topic isn't known yet, so the I/O thread chooses.
  EXPECT_EQ(message_of(p->send({.topic = "out"}).get()),
            "choose_partition threw an exception: choose_partition can't send with its own producer");
}

TEST_F(ClientCallbacks, AProcessorRefusesTheCallsThatWouldBreakExactlyOnce) {
  auto copier = transactional_processor::make(reading, {.client = to_cluster, .transactional_id = "id"}).value();
  ASSERT_TRUE(copier.input().subscribe({"t"}).get());
  EXPECT_THAT(message_of(copier.input().poll(1h).get()), HasSubstr("call process"));
  EXPECT_TRUE(copier.input().begin() == consumer::end());
  EXPECT_THAT(message_of(copier.input().loop_status()), HasSubstr("call process"));
  const auto work = [&](const polled&, transaction& out) -> result<void> {
    EXPECT_THAT(message_of(out.commit().get()), HasSubstr("when the function returns"));
    EXPECT_THAT(message_of(out.abort().get()), HasSubstr("return an error"));
    EXPECT_THAT(message_of(copier.input().commit().get()), HasSubstr("call process"));
    EXPECT_THAT(message_of(copier.process({})), HasSubstr("still running"));
    return out.send({.topic = "out", .value = as_bytes("v")}, 0);
  };
  EXPECT_EQ(copier.process(work, 1h), 1U);
  EXPECT_EQ(cluster.committed("g").at(only), offset(1));
}

TEST_F(ClientCallbacks, AnExceptionOfOnDeliveryFailsTheNextFlushOrClose) {
  std::vector<std::uint64_t> reported;
  const auto report = [&](const delivery_report& of) {
    reported.push_back(of.tag);
    throw std::runtime_error("record " + std::to_string(of.tag));
  };
  auto p = producer::make({.client = to_cluster, .on_delivery = report}).value();
  for (const std::uint64_t tag : {0U, 1U}) ASSERT_TRUE(p.send({.topic = "out"}, tag));
  EXPECT_EQ(message_of(p.flush().get()), "on_delivery threw an exception: record 0");
  EXPECT_TRUE(p.flush().get());
  ASSERT_TRUE(p.send({.topic = "out"}, 2));
  EXPECT_EQ(message_of(p.close().get()), "on_delivery threw an exception: record 2");
  EXPECT_THAT(reported, ElementsAre(0, 1, 2));
}

/// An event loop that counts its handlers' exceptions and goes on.
class catching_loop final : public executor {
 public:
  void post(work what) override { thread_->post(caught(std::move(what))); }
  void post_at(time_point at, work what) override { thread_->post_at(at, caught(std::move(what))); }
  [[nodiscard]] time_point now() const override { return thread_->now(); }

  std::atomic<int> exceptions = 0;

 private:
  work caught(work what) {
    return [this, what = std::move(what)]() mutable {
      try {
        what();
      } catch (const std::runtime_error&) {
        ++exceptions;
      }
    };
  }

  std::shared_ptr<io_thread> thread_ = io_thread::start();
};

TEST_F(ClientCallbacks, AnExceptionOfOnDeliveryOnHandlersLosesNoReportOfItsBatch) {
  catching_loop handlers;
  std::vector<std::uint64_t> reported;
  std::promise<void> last_batch;
  producer_options options{.client = to_cluster, .linger_ms = 60'000, .on_delivery = [&](const delivery_report& of) {
                             reported.push_back(of.tag);
                             if (of.tag == 0) throw std::runtime_error("no database");
                             if (of.tag == 2) last_batch.set_value();
                           }};
  options.client.handlers = &handlers;
  auto p = producer::make(std::move(options)).value();
  for (const std::uint64_t tag : {0U, 1U}) ASSERT_TRUE(p.send({.topic = "out", .partition = partition_id(0)}, tag));
  ASSERT_TRUE(p.flush().get());
  const std::future<void> done = last_batch.get_future();
  ASSERT_TRUE(p.send({.topic = "out", .partition = partition_id(0)}, 2));
  ASSERT_TRUE(p.flush().get());
  done.wait();
  EXPECT_THAT(reported, ElementsAre(0, 1, 2));
  EXPECT_EQ(handlers.exceptions, 1);
}

TEST_F(ClientCallbacks, AnExceptionOfProcessAsyncAbortsAndTheRecordsComeAgain) {
  auto copier = transactional_processor::make(reading, {.client = to_cluster, .transactional_id = "id"}).value();
  ASSERT_TRUE(copier.input().subscribe({"t"}).get());
  bool throws = true;
  const auto work = [&](const polled&, transaction&) -> async<void> {
    if (std::exchange(throws, false)) throw std::runtime_error("no database");
    return result<void>();
  };
  const auto failed = copier.process_async(work, 1h).get();
  ASSERT_THAT(message_of(failed), HasSubstr("threw an exception: no database"));
  EXPECT_EQ(failed.error().recovery, recovery::abort);
  std::size_t processed = 0;
  while (processed == 0) processed = copier.process_async(work, 1h).get().value();
  EXPECT_EQ(cluster.committed("g").at(only), offset(1));
}

TEST_F(ClientCallbacks, ExceptionsOfTheLogAndOfOnStatisticsDoNotStopTheClient) {
  std::atomic<bool> is_logged = false;
  reading.client.log = [&](log_severity, std::string_view line) {
    if (line.ends_with("on_statistics threw an exception: no gauge")) is_logged = true;
    throw std::runtime_error("no disk");
  };
  reading.client.statistics_interval_ms = 1;
  reading.client.on_statistics = [&](const statistics&) {
    if (!is_logged) throw std::runtime_error("no gauge");
  };
  subscribe({});
  while (!is_logged) std::this_thread::yield();
  read_the_record();
  EXPECT_TRUE(c->close().get());
  c.reset();
}

class assignor_that_throws_once final : public assignor {
 public:
  [[nodiscard]] std::string_view name() const override { return "throws-once"; }
  async<group_assignments> assign(assignable_topics topics, group_subscriptions members) override {
    if (std::exchange(throws_, false)) throw std::runtime_error("no plan");
    return range_->assign(std::move(topics), std::move(members));
  }

 private:
  std::shared_ptr<assignor> range_ = range_assignor();
  bool throws_ = true;
};

TEST_F(ClientCallbacks, AnAssignorsExceptionFailsOnePoll) {
  reading.assignors = {std::make_shared<assignor_that_throws_once>()};
  subscribe({});
  EXPECT_EQ(message_of(c->poll(1h).get()), "the assignor threw an exception: no plan");
  read_the_record();
}

class work_that_throws final : public group_work {
 public:
  [[nodiscard]] std::vector<group_protocol> protocols() override { throw std::runtime_error("no offer"); }
  async<std::map<std::string, shared_bytes>> lead(std::string, std::vector<group_peer>) override {
    return std::map<std::string, shared_bytes>();
  }
  result<void> joined(const group_part&) override { return {}; }
  void failed(const error&) override { throw std::runtime_error("no remedy"); }
};

TEST_F(ClientCallbacks, AnExceptionOfAGroupsWorkFailsTheJoin) {
  auto member = group_member::make({.client = to_cluster, .group_id = "w", .protocol_type = "work"},
                                   std::make_shared<work_that_throws>())
                    .value();
  EXPECT_EQ(message_of(member.join().get()), "the group_work threw an exception: no offer");
}

std::atomic<consumer*> woken_by_signal = nullptr;

TEST_F(ClientCallbacks, ASignalHandlerMayWakeAConsumerInTheMiddleOfItsCalls) {
  subscribe({});
  read_the_record();
  woken_by_signal = &*c;
  const auto before = std::signal(SIGALRM, [](int) { woken_by_signal.load()->wakeup(); });
  const itimerval often{.it_interval = {.tv_sec = 0, .tv_usec = 200}, .it_value = {.tv_sec = 0, .tv_usec = 200}};
  ASSERT_EQ(::setitimer(ITIMER_REAL, &often, nullptr), 0);
  // Only a wakeup ends these polls.
  for (int i = 0; i < 500; ++i) EXPECT_EQ(c->poll(1h).get().value().records(), 0U);
  const itimerval never{};
  EXPECT_EQ(::setitimer(ITIMER_REAL, &never, nullptr), 0);
  // Ignoring a signal discards a pending one.
  static_cast<void>(std::signal(SIGALRM, SIG_IGN));
  static_cast<void>(std::signal(SIGALRM, before));
}

bool is_blocked(int signal) {
  sigset_t blocked;
  ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  return ::sigismember(&blocked, signal) == 1;
}

TEST(ClientSignals, AreBlockedOnTheLibrarysThreadsExceptForFaults) {
  const bool was_blocked = is_blocked(SIGTERM);
  std::promise<void> checked;
  const auto thread = io_thread::start();
  EXPECT_EQ(is_blocked(SIGTERM), was_blocked);
  const std::future<void> done = checked.get_future();
  thread->post([&] {
    for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGALRM, SIGCHLD, SIGRTMIN + 1}) {
      EXPECT_TRUE(is_blocked(signal)) << signal;
    }
    EXPECT_FALSE(is_blocked(SIGSEGV));
    checked.set_value();
  });
  done.wait();
}

}  // namespace callbacks
}  // namespace
}  // namespace moldau::client
