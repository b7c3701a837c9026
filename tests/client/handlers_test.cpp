#include <gtest/gtest.h>
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#include <sanitizer/allocator_interface.h>
#else
#include <malloc.h>
#endif

#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "tests/client/playground.hpp"

namespace moldau::client {
namespace {

using namespace std::chrono_literals;

/// A loop that runs when the test says so.
class own_loop final : public executor {
 public:
  void post(work what) override {
    const std::lock_guard held(mutex_);
    queued_.push_back(std::move(what));
    came_.notify_all();
  }
  void post_at(time_point /*at*/, work what) override { post(std::move(what)); }
  [[nodiscard]] time_point now() const override { return std::chrono::steady_clock::now(); }

  /// Runs what there is.
  void run() {
    while (auto next = take()) next();
  }
  /// Runs one thing after the other, as it comes, until `done` says so.
  template <typename Done>
  void run_until(Done done) {
    while (!done()) {
      {
        std::unique_lock held(mutex_);
        came_.wait_for(held, 1ms, [this] { return !queued_.empty(); });
      }
      if (auto next = take()) next();
    }
  }

 private:
  work take() {
    const std::lock_guard held(mutex_);
    if (queued_.empty()) return {};
    work out = std::move(queued_.front());
    queued_.pop_front();
    return out;
  }

  std::mutex mutex_;
  std::condition_variable came_;
  std::deque<work> queued_;
};

std::size_t allocated_bytes() {
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
  return __sanitizer_get_current_allocated_bytes();
#elif __GLIBC_PREREQ(2, 33)
  const auto all = mallinfo2();
  return all.uordblks + all.hblkhd;
#else
  const auto all = mallinfo();
  return static_cast<std::size_t>(all.uordblks) + static_cast<std::size_t>(all.hblkhd);
#endif
}

/// In a simulation, a producer whose reports go to `loop`.
class ClientHandlers : public ::testing::Test {
 protected:
  producer make_producer(producer_options options = {}) {
    options.client = in.to_cluster();
    options.client.handlers = &loop;
    options.on_delivery = [this](const delivery_report&) { ++told; };
    return producer::make(std::move(options)).value();
  }

  playground in{{.topics = {{.name = "t"}}}};
  own_loop loop;
  int told = 0;
};

TEST_F(ClientHandlers, AFlushIsDoneWhenTheReportsHaveBeenTold) {
  auto p = make_producer();
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(p.send({.topic = "t", .value = as_bytes("v")}, 0));
  const auto flushed = p.flush();
  in.simulator().run_for(1s);
  EXPECT_EQ(in.cluster().end_offset({"t", partition_id(0)}), offset(3));
  EXPECT_FALSE(flushed.is_ready());
  loop.run();
  EXPECT_EQ(told, 3);
  in.simulator().run_for(1s);
  EXPECT_TRUE(flushed.is_ready());
}

TEST_F(ClientHandlers, SoIsAClose) {
  auto p = make_producer();
  ASSERT_TRUE(p.send({.topic = "t", .value = as_bytes("v")}, 0));
  const auto closed = p.close();
  in.simulator().run_for(1s);
  EXPECT_EQ(in.cluster().connections(), 0U);
  EXPECT_FALSE(closed.is_ready());
  loop.run();
  EXPECT_EQ(told, 1);
  in.simulator().run_for(1s);
  EXPECT_TRUE(closed.is_ready());
}

TEST_F(ClientHandlers, AFlushDoesNotWaitForALoopThatStandsStill) {
  auto p = make_producer();
  ASSERT_TRUE(p.send({.topic = "t", .value = as_bytes("v")}, 0));
  const auto flushed = p.flush();
  in.simulator().run_for(1min);
  EXPECT_TRUE(flushed.is_ready());
}

TEST_F(ClientHandlers, WhoFlushesInAHandlerGoesOnBehindTheReports) {
  std::optional<producer> p;
  int told_before = 0;
  producer_options options{.client = in.to_cluster(), .on_delivery = [&](const delivery_report&) {
                             if (++told > 1) return;
                             EXPECT_TRUE(p->send({.topic = "t", .value = as_bytes("second")}, 0));
                             p->flush().then([&](const result<void>&) { told_before = told; });
                             // All that is done while this handler still runs.
                             in.simulator().run_for(1s);
                           }};
  options.client.handlers = &loop;
  p = producer::make(std::move(options)).value();
  ASSERT_TRUE(p->send({.topic = "t", .value = as_bytes("first")}, 0));
  in.simulator().run_for(1s);
  loop.run();
  EXPECT_EQ(told_before, 2);
}

TEST_F(ClientHandlers, WhatWaitsForTheLoopHoldsNoRecords) {
  // The cluster keeps the batches as they come: next to nothing.
  auto p = make_producer({.codec = codec::zstd, .buffer_memory_bytes = 1'000'000});
  const std::string value(10'000, 'x');
  ASSERT_TRUE(p.send({.topic = "t", .value = as_bytes(value)}, 0));
  in.simulator().run_for(1s);
  const std::size_t before = allocated_bytes();
  for (int i = 0; i < 2'000; ++i) {
    ASSERT_TRUE(p.send({.topic = "t", .value = as_bytes(value)}, 0));
    in.simulator().run_for(10ms);
  }
  EXPECT_LT(allocated_bytes(), before + 5'000'000) << "20 MB were sent";
  loop.run();
  EXPECT_EQ(told, 2'001);
}

/// On real sockets, with a loop of the test's own.
class ClientHandlersThreads : public ::testing::Test {
 protected:
  producer make_producer() {
    return producer::make({.client = {.bootstrap_servers = cluster.bootstrap_servers(), .handlers = &loop},
                           .on_delivery =
                               [this](const delivery_report&) {
                                 ++told;
                                 if (is_gone) ++told_late;
                               }})
        .value();
  }

  own_loop loop;
  std::atomic<int> told = 0;
  std::atomic<int> told_late = 0;
  std::atomic<bool> is_gone = false;
  fake_broker cluster = fake_broker::start({.topics = {{.name = "t"}}}).value();
};

TEST_F(ClientHandlersThreads, TheDestructorWaitsForTheReports) {
  std::optional<producer> p = make_producer();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(p->send({.topic = "t", .value = as_bytes("v")}, 0));
  std::jthread running([&] {
    // The loop is busy until the producer has nothing left to do but this.
    while (cluster.end_offset({"t", partition_id(0)}) < offset(100)) std::this_thread::yield();
    while (cluster.connections() > 0) std::this_thread::yield();
    loop.run_until([&] { return is_gone.load(); });
    loop.run();
  });
  p.reset();
  is_gone = true;
  running.join();
  EXPECT_EQ(told, 100);
  EXPECT_EQ(told_late, 0);
}

TEST_F(ClientHandlersThreads, WhoBlocksTheLoopGetsItsValuesAllTheSame) {
  auto p = make_producer();
  auto sent = p.send({.topic = "t", .value = as_bytes("v")});
  EXPECT_TRUE(sent.get_for(30s));
}

TEST_F(ClientHandlersThreads, TheDestructorTellsTheRestOnTheLoopsOwnThread) {
  std::optional<producer> p = make_producer();
  ASSERT_TRUE(p->send({.topic = "t", .value = as_bytes("v")}, 0));
  loop.run_until([&] { return told == 1; });
  ASSERT_TRUE(p->send({.topic = "t", .value = as_bytes("v")}, 0));
  const auto before = std::chrono::steady_clock::now();
  ASSERT_TRUE(p->flush().get());
  EXPECT_EQ(told, 1) << "this thread was busy";
  p.reset();
  EXPECT_LT(std::chrono::steady_clock::now() - before, 2s) << "nobody waited for a loop that can't run";
  EXPECT_EQ(told, 2);
  is_gone = true;
  loop.run();
  EXPECT_EQ(told, 2);
}

TEST_F(ClientHandlersThreads, AlsoWhereNoReportHasEverBeenTold) {
  std::optional<producer> p = make_producer();
  loop.run();
  ASSERT_TRUE(p->send({.topic = "t", .value = as_bytes("v")}, 0));
  const auto before = std::chrono::steady_clock::now();
  p.reset();
  EXPECT_LT(std::chrono::steady_clock::now() - before, 2s) << "nobody waited for a loop that can't run";
  EXPECT_EQ(told, 1);
}

TEST_F(ClientHandlersThreads, AProducerMayEndInItsOwnHandler) {
  std::optional<producer> p;
  p = producer::make({.client = {.bootstrap_servers = cluster.bootstrap_servers(), .handlers = &loop},
                      .on_delivery =
                          [&](const delivery_report&) {
                            p.reset();
                            ++told;
                          }})
          .value();
  ASSERT_TRUE(p->send({.topic = "t", .value = as_bytes("v")}, 0));
  loop.run_until([&] { return told == 1; });
  while (cluster.connections() > 0) std::this_thread::yield();
}

}  // namespace
}  // namespace moldau::client
