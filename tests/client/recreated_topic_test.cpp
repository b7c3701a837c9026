#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "tests/client/playground.hpp"

/// A topic is deleted, created and filled between two requests of a consumer, so that no request finds it missing.
namespace moldau::client {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class ClientRecreatedTopic : public ::testing::Test {
 protected:
  explicit ClientRecreatedTopic(std::int16_t commit_version = 10)
      : in({.topics = {{.name = "t"}}, .versions_max = {{api::offset_commit, commit_version}}}) {
    options.client = in.to_cluster();
    options.client.metadata_max_age_ms = 86'400'000;
  }

  template <typename T>
  result<T> wait(async<T> what) {
    return in.run([](async<T> inner) -> rt::task<result<T>> { co_return co_await std::move(inner); }(std::move(what)));
  }
  std::vector<std::string> read(consumer& by) {
    std::vector<std::string> out;
    for (int i = 0; i < 10; ++i) {
      const auto got = wait(by.poll(500ms));
      if (!got) return {got.error().message};
      for (const record_batch& batch : got->batches) {
        for (const record_view& record : batch) out.emplace_back(as_text(*record.value));
      }
    }
    return out;
  }
  /// A consumer that has read two records.
  consumer start(bool subscribes) {
    auto out = consumer::make(options).value();
    EXPECT_TRUE(subscribes ? wait(out.subscribe({"t"})) : wait(out.assign(std::vector{partition})));
    if (options.offset_reset == offset_reset::none) {
      EXPECT_TRUE(wait(out.seek(partition, offset(0))));
    }
    EXPECT_THAT(read(out), IsEmpty());
    for (const char* const value : {"a", "b"}) EXPECT_TRUE(in.cluster().append(partition, {.value = value}));
    EXPECT_THAT(read(out), ElementsAre("a", "b"));
    return out;
  }
  /// Without a fetch under way, the consumer notices nothing until it resumes.
  void pause(consumer& which) {
    ASSERT_TRUE(wait(which.pause({partition})));
    in.simulator().run_for(2s);
  }
  void recreate() {
    ASSERT_TRUE(in.cluster().delete_topic("t"));
    ASSERT_TRUE(in.cluster().create_topic({.name = "t"}));
    for (const char* const value : {"x", "y", "z"}) ASSERT_TRUE(in.cluster().append(partition, {.value = value}));
  }

  const topic_partition partition{"t", partition_id(0)};
  playground in;
  consumer_options options{.group_id = "g", .offset_reset = offset_reset::latest, .auto_commit = false};
};

class ClientRecreatedTopicWithCommitsByName : public ClientRecreatedTopic {
 protected:
  ClientRecreatedTopicWithCommitsByName() : ClientRecreatedTopic(9) {}
};

TEST_F(ClientRecreatedTopic, IsReadFromItsStartByAMemberEachTime) {
  auto c = start(true);
  for (int i = 0; i < 3; ++i) {
    recreate();
    EXPECT_THAT(read(c), ElementsAre("x", "y", "z"));
    EXPECT_TRUE(wait(c.commit()));
    EXPECT_EQ(in.cluster().committed("g").at(partition), offset(3));
  }
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientRecreatedTopic, IsReadFromItsStartWithAssign) {
  auto c = start(false);
  recreate();
  EXPECT_THAT(read(c), ElementsAre("x", "y", "z"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientRecreatedTopic, KeepsAPositionThatTheApplicationSetAfterwards) {
  auto c = start(false);
  pause(c);
  recreate();
  ASSERT_TRUE(wait(c.seek(partition, offset(1))));
  ASSERT_TRUE(wait(c.resume({partition})));
  EXPECT_THAT(read(c), ElementsAre("y", "z"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientRecreatedTopic, FailsAPollWithoutAResetPolicy) {
  options.offset_reset = offset_reset::none;
  auto c = start(false);
  recreate();
  EXPECT_THAT(read(c), ElementsAre(HasSubstr("auto.offset.reset is none")));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientRecreatedTopic, RefusesACommitOfTheOldPosition) {
  auto c = start(true);
  pause(c);
  recreate();
  const auto refused = wait(c.commit());
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, errc::unknown_topic_or_partition);
  EXPECT_THAT(in.cluster().committed("g"), IsEmpty());
  in.simulator().run_for(2s);
  EXPECT_TRUE(wait(c.commit())) << "the refusal refreshed the metadata";
  EXPECT_EQ(in.cluster().committed("g").at(partition), offset(0));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientRecreatedTopic, RefusesACommitOfAnOldRecord) {
  auto c = start(true);
  ASSERT_TRUE(in.cluster().append(partition, {.value = "c"}));
  const record_batch old = wait(c.poll(2s)).value().batches.at(0);
  recreate();
  ASSERT_THAT(read(c), ElementsAre("x", "y", "z"));
  const auto refused = wait(c.commit(old, old.records().front()));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, errc::unknown_topic_or_partition);
  EXPECT_THAT(in.cluster().committed("g"), IsEmpty());
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientRecreatedTopic, IsReadFromItsStartByAMemberThatHadNoPartitionOfTheOldOne) {
  options.instance_id = "a";
  auto owner = start(true);
  pause(owner);
  options.instance_id = "b";
  auto spare = consumer::make(options).value();
  ASSERT_TRUE(wait(spare.subscribe({"t"})));
  ASSERT_THAT(read(owner), IsEmpty());
  ASSERT_THAT(wait(spare.assignment()).value(), IsEmpty());
  recreate();
  ASSERT_TRUE(wait(owner.close({.stay = group_stay::leave})));
  EXPECT_THAT(read(spare), ElementsAre("x", "y", "z"));
  EXPECT_TRUE(wait(spare.close()));
}

TEST_F(ClientRecreatedTopicWithCommitsByName, IgnoresACommitOfTheOldPosition) {
  auto c = start(true);
  pause(c);
  recreate();
  ASSERT_TRUE(wait(c.commit()));
  ASSERT_TRUE(wait(c.resume({partition})));
  EXPECT_THAT(read(c), ElementsAre("x", "y", "z"));
  EXPECT_TRUE(wait(c.close()));
}

}  // namespace
}  // namespace moldau::client
