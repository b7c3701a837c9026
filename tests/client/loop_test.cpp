#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <condition_variable>
#include <deque>
#include <mutex>
#include <string>

#include "moldau/client/consumer.hpp"
#include "moldau/testing/fake_broker.hpp"
#include "tests/client/partitions.hpp"

/// Consumers whose callers block, on real sockets: loops over records, and an application with a loop of its own.
namespace moldau::client {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using testing::fake_broker;

class ClientRecordLoop : public ::testing::Test {
 protected:
  void SetUp() override {
    for (int i = 0; i < 5; ++i) ASSERT_TRUE(cluster.append(first, {.value = std::to_string(i)}));
  }
  consumer make_consumer(consumer_options options = {}) {
    options.client.bootstrap_servers = cluster.bootstrap_servers();
    options.group_id = "g";
    auto made = consumer::make(std::move(options)).value();
    EXPECT_TRUE(made.assign(std::vector{first}).get());
    return made;
  }
  /// Reads until the loop ends; `at` is called with each value.
  static std::vector<std::string> read(consumer& from, const std::function<void(const consumed_record&)>& at) {
    std::vector<std::string> out;
    for (const consumed_record& record : from) {
      EXPECT_EQ(record.topic, "t");
      EXPECT_EQ(record.partition, partition_id(0));
      out.emplace_back(as_text(*record.value));
      at(record);
    }
    return out;
  }
  static auto when(std::string value, std::function<void(const consumed_record&)> what) {
    return [value = std::move(value), what = std::move(what)](const consumed_record& record) {
      if (as_text(*record.value) == value) what(record);
    };
  }

  fake_broker cluster = fake_broker::start({.topics = {{.name = "t"}}}).value();
};

TEST_F(ClientRecordLoop, EndsAtAWakeupThoughThereIsMore) {
  auto c = make_consumer({.poll_records_max = 1});
  EXPECT_THAT(read(c, when("2", [&](const auto&) { c.wakeup(); })), ElementsAre("0", "1", "2"));
  EXPECT_TRUE(c.loop_status());
  EXPECT_THAT(read(c, when("4", [&](const auto&) { c.wakeup(); })), ElementsAre("3", "4"));
}

TEST_F(ClientRecordLoop, EndsWhenTheConsumerIsClosed) {
  auto c = make_consumer({.poll_records_max = 1});
  EXPECT_THAT(read(c, when("1", [&](const auto&) { EXPECT_TRUE(c.close().get()); })), ElementsAre("0", "1"));
  ASSERT_FALSE(c.loop_status());
  EXPECT_EQ(c.loop_status().error().code, errc::closed);
  EXPECT_EQ(cluster.committed("g").at(first), offset(2));
}

TEST_F(ClientRecordLoop, EndsAtAnErrorAndSaysWhich) {
  auto c = make_consumer({.offset_reset = offset_reset::none});
  EXPECT_THAT(read(c, [](const auto&) {}), ElementsAre());
  ASSERT_FALSE(c.loop_status());
  EXPECT_EQ(c.loop_status().error().code, errc::offset_out_of_range);
}

TEST_F(ClientRecordLoop, CommitsUpToTheRecordThatItStandsAt) {
  auto c = make_consumer({.auto_commit = false});
  const auto committed = [&] { return cluster.committed("g").at(first); };
  EXPECT_THAT(read(c,
                   [&](const consumed_record& record) {
                     if (record.offset == offset(1)) {
                       EXPECT_TRUE(c.commit().get());
                       EXPECT_EQ(committed(), offset(2));
                     }
                     if (record.offset == offset(2)) {
                       EXPECT_TRUE(c.commit(record).get());
                       EXPECT_EQ(committed(), offset(3));
                     }
                     if (record.offset == offset(4)) c.wakeup();
                   }),
              ElementsAre("0", "1", "2", "3", "4"));
  EXPECT_EQ(committed(), offset(3));
}

TEST_F(ClientRecordLoop, HasItsPositionBehindTheRecordThatItStandsAt) {
  auto c = make_consumer();
  EXPECT_THAT(read(c,
                   [&](const consumed_record& record) {
                     EXPECT_EQ(c.position(first).get().value(), record.offset + 1);
                     if (record.offset == offset(4)) c.wakeup();
                   }),
              ElementsAre("0", "1", "2", "3", "4"));
}

TEST_F(ClientRecordLoop, HasALagOfTheRecordsThatItHasNotReached) {
  auto c = make_consumer();
  EXPECT_THAT(read(c,
                   [&](const consumed_record& record) {
                     const std::int64_t left = 4 - record.offset.value();
                     EXPECT_EQ(c.lag().get().value().at(first), left);
                     EXPECT_EQ(c.current_lag(first).get().value(), left);
                     EXPECT_EQ(c.statistics().get().value().partitions.at(0).lag, left);
                     if (left == 0) c.wakeup();
                   }),
              ElementsAre("0", "1", "2", "3", "4"));
}

TEST_F(ClientRecordLoop, KeepsItsLagWhileItIsPaused) {
  auto c = make_consumer();
  read(c, [&](const auto&) {
    EXPECT_TRUE(c.pause({first}).get());
    EXPECT_EQ(c.current_lag(first).get().value(), 4);
    c.wakeup();
  });
}

TEST_F(ClientRecordLoop, HasNothingToPollAfterAFailedFirstAssign) {
  auto c = consumer::make({.client = {.bootstrap_servers = cluster.bootstrap_servers()}}).value();
  ASSERT_FALSE(c.assign(std::vector{topic_partition{"t", partition_id(7)}}).get());
  EXPECT_FALSE(c.poll(0ms).get());
}

TEST_F(ClientRecordLoop, EndsAtAnUnsubscribeWhichCommitsTheRecordsThatItHasReached) {
  auto c = make_consumer();
  EXPECT_THAT(read(c, when("1", [&](const auto&) { EXPECT_TRUE(c.unsubscribe().get()); })), ElementsAre("0", "1"));
  ASSERT_FALSE(c.loop_status());
  EXPECT_EQ(c.loop_status().error().code, errc::invalid_argument);
  EXPECT_EQ(cluster.committed("g").at(first), offset(2));
}

TEST_F(ClientRecordLoop, ThatIsLeftEarlyLeavesTheRest) {
  std::string left;
  {
    auto c = make_consumer();
    for (const consumed_record& record : c) {
      left = as_text(*record.value);
      if (left == "1") break;
    }
    // Another loop goes on behind it, and so does a poll.
    for (const consumed_record& record : c) {
      left = as_text(*record.value);
      break;
    }
    EXPECT_EQ(left, "2");
    const auto got = c.poll(10s).get();
    ASSERT_TRUE(got && !got->batches.empty());
    EXPECT_EQ(as_text(*got->batches[0].records()[0].value), "3");
    ASSERT_TRUE(c.seek(first, offset(0)).get());
    for (const consumed_record& record : c) {
      if (record.offset == offset(2)) break;
    }
  }
  EXPECT_EQ(cluster.committed("g").at(first), offset(3)) << "it was closed behind the record that it had come to";
}

/// An application's own loop, which runs when the application says so.
class application_loop final : public executor {
 public:
  void post(work what) override {
    const std::lock_guard held(mutex_);
    queued_.push_back(std::move(what));
    news_.notify_one();
  }
  void post_at(time_point, work what) override { post(std::move(what)); }
  [[nodiscard]] time_point now() const override { return std::chrono::steady_clock::now(); }
  void run_until(const std::function<bool()>& done) {
    while (!done()) {
      std::unique_lock held(mutex_);
      news_.wait(held, [this] { return !queued_.empty(); });
      work next = std::move(queued_.front());
      queued_.pop_front();
      held.unlock();
      next();
    }
  }

 private:
  std::mutex mutex_;
  std::condition_variable news_;
  std::deque<work> queued_;
};

class ClientOnAnOwnLoop : public ClientRecordLoop {
 protected:
  /// A member of the group, whose listener and polls run on the loop.
  consumer join() {
    auto c = consumer::make({.client = {.bootstrap_servers = cluster.bootstrap_servers(), .handlers = &loop},
                             .group_id = "g",
                             .offset_reset = offset_reset::earliest})
                 .value();
    EXPECT_TRUE(
        c.subscribe(std::vector<std::string>{"t"}, {.on_assigned = [this](const auto&) { told.emplace_back("+"); },
                                                    .on_revoked = [this](const auto&) { told.emplace_back("-"); }})
            .get());
    poll(c);
    loop.run_until([this] { return records > 0; });
    EXPECT_THAT(told, ElementsAre("+"));
    return c;
  }
  void poll(consumer& on) {
    on.poll(10s).then([this, &on](const result<polled>& got) {
      ASSERT_TRUE(got) << got.error().message;
      records += got->records();
      if (records == 0) poll(on);
    });
  }

  application_loop loop;
  std::vector<std::string> told;
  std::size_t records = 0;
};

TEST_F(ClientOnAnOwnLoop, AConsumerThatIsDestroyedThereLeavesItsGroupAtOnce) {
  const auto before = std::chrono::steady_clock::now();
  {
    const auto c = join();
  }
  EXPECT_LT(std::chrono::steady_clock::now() - before, 10s);
  EXPECT_EQ(cluster.group("g").state, "Empty");
  EXPECT_EQ(cluster.committed("g").at(first), offset(5));
  EXPECT_THAT(told, ElementsAre("+"));
}

TEST_F(ClientOnAnOwnLoop, ACloseThatBlocksItLeavesTheGroupNevertheless) {
  auto c = join();
  EXPECT_TRUE(c.close({.within = 2s}).get());
  EXPECT_EQ(cluster.group("g").state, "Empty");
}

TEST_F(ClientOnAnOwnLoop, ACloseThatDoesNotBlockTellsTheListener) {
  auto c = join();
  bool closed = false;
  c.close().then([&](const result<void>& done) { closed = done.has_value(); });
  loop.run_until([&] { return closed; });
  EXPECT_THAT(told, ElementsAre("+", "-"));
}

}  // namespace
}  // namespace moldau::client
