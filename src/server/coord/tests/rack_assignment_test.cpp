#include "server/coord/rack_assignment.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

#include "server/coord/share/simple_assignor.hpp"
#include "server/coord/tests/consumer_driver.hpp"

namespace moldau::coord {
namespace {
namespace rack_tests {

constexpr std::array<std::string_view, 5> rack_names{"a", "b", "c", "elsewhere", ""};

topic_id topic_of(std::size_t number) {
  return topic_id(std::array<std::byte, 16>{static_cast<std::byte>(number + 1)});
}

/// Random topics on three racks, and members that had random partitions. Some members have no rack, or another one.
struct racked_group {
  racked_group(std::uint64_t seed, std::size_t topics_max, std::size_t partitions_max, std::size_t members_max,
               bool is_homogeneous = true) {
    std::mt19937_64 random(seed);
    previous.resize(1 + (random() % members_max));
    for (std::size_t t = 0, topics = 1 + (random() % topics_max); t < topics; ++t) {
      const auto count = counts[topic_of(t)] = static_cast<std::int32_t>(1 + (random() % partitions_max));
      for (partition_id id{0}; id.value() < count; ++id) {
        const topic_id_partition partition{topic_of(t), id};
        for (std::size_t i = 0, factor = 1 + (random() % 2); i < factor; ++i) {
          replicas[partition].push_back(rack_names[random() % 3]);
        }
        if (random() % 4 != 0) previous[random() % previous.size()].insert(partition);
      }
    }
    for (const partition_set& had : previous) {
      members.push_back({.previous = &had, .rack = rack_names[random() % (random() % 3 == 0 ? 5 : 3)]});
      for (const auto& [topic, count] : counts) {
        if (is_homogeneous || random() % 3 != 0) members.back().topics.push_back(topic);
      }
    }
  }

  [[nodiscard]] rack_lookup lookup() const {
    return [this](const topic_id_partition& partition) { return replicas.at(partition); };
  }

  /// The local partitions and the kept ones.
  [[nodiscard]] std::pair<std::size_t, std::size_t> score(const std::vector<partition_set>& assigned) const {
    std::pair<std::size_t, std::size_t> out;
    for (std::size_t i = 0; i < members.size(); ++i) {
      for (const topic_id_partition& one : assigned[i]) {
        out.first += std::ranges::count(replicas.at(one), members[i].rack) > 0 ? 1 : 0;
        out.second += previous[i].count(one);
      }
    }
    return out;
  }

  /// Tries every assignment that gives each partition to `copies` members, and returns the best balanced one's score.
  [[nodiscard]] std::pair<std::size_t, std::size_t> best_score(std::size_t copies) const {
    const std::size_t least = replicas.size() * copies / members.size();
    std::vector<partition_set> tried(members.size());
    std::pair<std::size_t, std::size_t> best;
    const auto place = [&](const auto& self, auto partition, std::size_t first, std::size_t left) -> void {
      if (partition == replicas.end()) {
        if (std::ranges::min(tried, {}, &partition_set::size).size() >= least) best = std::max(best, score(tried));
        return;
      }
      if (left == 0) return self(self, std::next(partition), 0, copies);
      for (std::size_t i = first; i < tried.size(); ++i) {
        if (tried[i].size() > least) continue;
        tried[i].insert(partition->first);
        self(self, partition, i + 1, left - 1);
        tried[i].erase(partition->first);
      }
    };
    place(place, replicas.begin(), 0, copies);
    return best;
  }

  /// The share assignor's result for the same members and topics.
  [[nodiscard]] std::vector<partition_set> shares(const rack_lookup& racks_of) const {
    share_group group;
    stored_partitions::topics topics;
    for (const auto& [partition, racks] : replicas) {
      topics[partition.topic].name = partition.topic.to_string();
      topics[partition.topic].partitions.insert(partition.partition);
    }
    for (std::size_t i = 0; i < members.size(); ++i) {
      const std::string id = std::to_string(100 + i);
      share_subscription& subscription = group.members[id].subscription;
      if (!members[i].rack.empty()) subscription.rack = members[i].rack;
      for (const topic_id& topic : members[i].topics) subscription.topics.insert(topic.to_string());
      group.targets[id] = previous[i];
    }
    std::vector<partition_set> out;
    for (const auto& [id, target] : assign_simple(group, topics, racks_of)) out.push_back(target);
    return out;
  }

  partition_counts counts;
  std::map<topic_id_partition, std::vector<std::string_view>> replicas;
  std::vector<partition_set> previous;
  std::vector<assignable_member> members;
};

std::multiset<topic_id_partition> all_of(const std::vector<partition_set>& assigned) {
  std::multiset<topic_id_partition> out;
  for (const partition_set& one : assigned) out.insert(one.begin(), one.end());
  return out;
}

std::multiset<std::size_t> loads_of(const std::vector<partition_set>& assigned) {
  std::multiset<std::size_t> out;
  for (const partition_set& one : assigned) out.insert(one.size());
  return out;
}

TEST(RackAssignment, UniformHasTheMostLocalPartitionsAndThenTheFewestMoves) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    const racked_group group(seed, 2, 3, 4);
    const auto plain = assign_uniform(group.members, group.counts);
    const auto assigned = assign_uniform(group.members, group.counts, group.lookup());
    EXPECT_EQ(all_of(assigned), all_of(plain));
    EXPECT_EQ(loads_of(assigned), loads_of(plain));
    EXPECT_EQ(group.score(assigned), group.best_score(1));
  }
}

TEST(RackAssignment, UniformStaysCompleteBalancedAndStableWithAnySubscriptions) {
  std::size_t gained = 0;
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    racked_group group(seed, 4, 12, 8, seed % 4 == 0);
    const auto plain = assign_uniform(group.members, group.counts);
    const auto assigned = assign_uniform(group.members, group.counts, group.lookup());
    EXPECT_EQ(all_of(assigned), all_of(plain));
    gained += group.score(assigned).first > group.score(plain).first ? 1 : 0;
    for (std::size_t owner = 0; owner < assigned.size(); ++owner) {
      for (const topic_id_partition& one : assigned[owner]) {
        for (std::size_t other = 0; other < assigned.size(); ++other) {
          const bool subscribes = std::ranges::binary_search(group.members[other].topics, one.topic);
          EXPECT_TRUE(subscribes ? assigned[other].size() + 2 > assigned[owner].size() : other != owner);
        }
      }
    }
    std::ranges::copy(assigned, group.previous.begin());
    EXPECT_EQ(assign_uniform(group.members, group.counts, group.lookup()), assigned);
  }
  EXPECT_GT(gained, 100U);
}

TEST(RackAssignment, ALargeGroupIsAllLocalAndANewMemberMovesFewPartitions) {
  const partition_counts counts{{topic_of(0), 1500}, {topic_of(1), 1500}};
  const auto racks_of = [](const topic_id_partition& one) {
    return std::vector{rack_names[one.partition.value() % 3], rack_names[(one.partition.value() + 1) % 3]};
  };
  std::vector<assignable_member> members;
  for (std::size_t i = 0; i < 300; ++i)
    members.push_back({.topics = {topic_of(0), topic_of(1)}, .rack = rack_names[i / 100]});
  const assignable_member last = members.back();
  members.pop_back();
  const auto before = assign_uniform(members, counts, racks_of);
  for (std::size_t i = 0; i < members.size(); ++i) members[i].previous = &before[i];
  members.push_back(last);
  const auto after = assign_uniform(members, counts, racks_of);
  std::size_t moved = 0;
  for (std::size_t i = 0; i < members.size(); ++i) {
    ASSERT_EQ(after[i].size(), 10U);
    for (const topic_id_partition& one : after[i]) {
      EXPECT_EQ(std::ranges::count(racks_of(one), members[i].rack), 1);
      moved += i == before.size() || !before[i].contains(one) ? 1 : 0;
    }
  }
  // A donor may have no partition in the new member's rack. Then a third member passes one on.
  EXPECT_LE(moved, 20U);
}

TEST(RackAssignment, SharesOfOneTopicHaveTheMostLocalPartitions) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    const racked_group group(seed, 1, 4, 5);
    const auto assigned = group.shares(group.lookup());
    EXPECT_EQ(all_of(assigned), all_of(group.shares({})));
    EXPECT_EQ(loads_of(assigned), loads_of(group.shares({})));
    EXPECT_EQ(group.score(assigned).first, group.best_score(all_of(assigned).size() / group.replicas.size()).first);
  }
}

TEST(RackAssignment, SharesKeepTheirBalanceAndAreStable) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    racked_group group(seed, 3, 8, 12, seed % 2 == 0);
    const auto plain = group.shares({});
    const auto assigned = group.shares(group.lookup());
    EXPECT_EQ(all_of(assigned), all_of(plain));
    EXPECT_EQ(loads_of(assigned), loads_of(plain));
    EXPECT_GE(group.score(assigned).first, group.score(plain).first);
    std::ranges::copy(assigned, group.previous.begin());
    EXPECT_EQ(group.shares(group.lookup()), assigned);
  }
}

TEST(RackAssignment, AConsumerGroupFollowsTheRacksOfBrokersAndMembers) {
  testing::consumer_driver on;
  on.set_topic("t", 2);
  // Broker n has partition n.
  const auto set_racks = [&](std::array<std::string, 2> racks) {
    on.change_cluster([&](metadata::image& next) {
      for (std::int32_t n = 0; n < 2; ++n) {
        next.brokers.edit()[broker_id(n)] = std::make_shared<const metadata::broker_registration>(
            metadata::broker_registration{.id = broker_id(n), .rack = racks.at(n)});
        next.edit_topic(on.id_of("t"))->partitions.at(n) = std::make_shared<const metadata::partition>(
            metadata::partition{.id = partition_id(n), .replicas = {broker_id(n)}});
      }
    });
  };
  const auto beat = [&](std::string_view member, std::optional<std::string_view> rack = {}) {
    const consumer_member* known = on->find_consumer("g") == nullptr ? nullptr : on.group().find(member);
    ASSERT_EQ(on.beat({.member = member, .epoch = known == nullptr ? 0 : known->current.epoch, .rack = rack}).error,
              errc::none);
  };
  set_racks({"east", "west"});
  beat("a", "east");
  beat("b", "west");
  EXPECT_EQ(on.group().target_of("a"), on.partitions("t", {0}));

  set_racks({"west", "east"});
  beat("a");
  EXPECT_EQ(on.group().target_of("a"), on.partitions("t", {1}));

  beat("a", "west");
  beat("b", "east");
  EXPECT_EQ(on.group().target_of("a"), on.partitions("t", {0}));
}

}  // namespace rack_tests
}  // namespace
}  // namespace moldau::coord
