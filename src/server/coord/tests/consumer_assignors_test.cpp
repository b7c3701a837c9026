#include "server/coord/consumer_assignors.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

namespace moldau::coord {
namespace {

topic_id numbered_topic(std::size_t number) {
  return topic_id(std::array<std::byte, 16>{static_cast<std::byte>(number + 1)});
}

bool subscribes(const assignable_member& member, const topic_id& topic) {
  return std::ranges::binary_search(member.topics, topic);
}

/// Members with random subscriptions, which had random partitions, some of them twice or beyond the topic's end.
struct random_assignor_input {
  random_assignor_input(std::uint64_t seed, bool is_homogeneous) {
    std::mt19937_64 random(seed);
    for (std::size_t t = 0, topics = 1 + (random() % 4); t < topics; ++t) {
      counts[numbered_topic(t)] = static_cast<std::int32_t>(1 + (random() % 12));
    }
    previous.resize(1 + (random() % 7));
    for (const partition_set& had : previous) {
      auto& member = members.emplace_back(assignable_member{.id = "m", .previous = &had});
      for (const auto& [topic, count] : counts) {
        if (is_homogeneous || random() % 2 == 0) member.topics.push_back(topic);
      }
    }
    for (const auto& [topic, count] : counts) {
      for (std::int32_t p = 0; p <= count; ++p) {
        const std::size_t owners = random() % (is_homogeneous ? 2 : 3);
        for (std::size_t i = 0; i < owners; ++i) {
          previous[std::min(random() % previous.size(), random() % previous.size())].insert({topic, partition_id(p)});
        }
      }
    }
  }

  void expect_each_partition_once(const std::vector<partition_set>& assigned) const {
    std::multiset<topic_id_partition> given;
    partition_set wanted;
    for (std::size_t i = 0; i < members.size(); ++i) {
      given.insert(assigned.at(i).begin(), assigned.at(i).end());
      for (const auto& one : assigned[i]) EXPECT_TRUE(subscribes(members[i], one.topic));
      for (const topic_id& topic : members[i].topics) {
        for (std::int32_t p = 0; p < counts.at(topic); ++p) wanted.insert({topic, partition_id(p)});
      }
    }
    EXPECT_TRUE(std::ranges::equal(given, wanted));
  }

  partition_counts counts;
  std::vector<partition_set> previous;
  std::vector<assignable_member> members;
};

TEST(UniformAssignor, IsCompleteBalancedAndStable) {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    SCOPED_TRACE(seed);
    random_assignor_input input(seed, seed % 3 == 0);
    const auto assigned = assign_uniform(input.members, input.counts);
    input.expect_each_partition_once(assigned);
    for (const partition_set& owner : assigned) {
      for (std::size_t other = 0; other < assigned.size(); ++other) {
        if (assigned[other].size() + 2 > owner.size()) continue;
        for (const auto& one : owner) EXPECT_FALSE(subscribes(input.members[other], one.topic));
      }
    }
    std::ranges::copy(assigned, input.previous.begin());
    EXPECT_EQ(assign_uniform(input.members, input.counts), assigned);
  }
}

TEST(UniformAssignor, MovesAsFewPartitionsAsPossibleAmongEqualSubscriptions) {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    random_assignor_input input(seed, true);
    const auto assigned = assign_uniform(input.members, input.counts);
    std::size_t total = 0;
    for (const partition_set& one : assigned) total += one.size();
    const std::size_t quota = total / assigned.size();
    std::size_t larger_shares = total % assigned.size();
    std::size_t kept = 0;
    std::size_t keepable = 0;
    for (std::size_t i = 0; i < assigned.size(); ++i) {
      partition_set had = input.previous[i];
      std::erase_if(had, [&](const auto& one) { return one.partition.value() >= input.counts.at(one.topic); });
      for (const auto& one : had) kept += assigned[i].count(one);
      keepable += std::min(had.size(), quota);
      if (had.size() > quota && larger_shares > 0) {
        --larger_shares;
        ++keepable;
      }
    }
    EXPECT_EQ(kept, keepable) << seed;
  }
}

TEST(RangeAssignor, IsComplete) {
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    SCOPED_TRACE(seed);
    const random_assignor_input input(seed, false);
    input.expect_each_partition_once(assign_ranges(input.members, input.counts));
  }
}

TEST(RangeAssignor, DividesEqualTopicsAlikeWithStaticMembersFirst) {
  const std::vector<topic_id> topics{numbered_topic(0), numbered_topic(1)};
  const std::vector<assignable_member> members{{"a", {}, topics}, {"b", "y", topics}, {"c", "x", topics}};
  const auto both = [&](std::initializer_list<std::int32_t> ids) {
    partition_set out;
    for (const std::int32_t id : ids) out.insert({{topics[0], partition_id(id)}, {topics[1], partition_id(id)}});
    return out;
  };
  EXPECT_EQ(assign_ranges(members, {{topics[0], 5}, {topics[1], 5}}),
            (std::vector{both({4}), both({2, 3}), both({0, 1})}));
}

}  // namespace
}  // namespace moldau::coord
