#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <list>
#include <random>

#include "server/coord/tests/consumer_driver.hpp"

namespace moldau::coord {
namespace {

/// Well-behaved members of both protocols, which come, go, crash and lose responses, while topics change, the log
/// refuses appends and the coordinator restarts.
class random_consumers {
 public:
  explicit random_consumers(std::uint64_t seed) : random_(seed) {
    on_.settings.assignment_interval.default_ms = static_cast<std::int32_t>(pick(2) * 1000);
    on_.settings.may_downgrade = pick(3) != 0;
    on_.set_topic("t", 4);
    on_.set_topic("u", 2);
  }

  void step() {
    on_.append_error = pick(25) == 0 ? errc::not_enough_replicas : errc::none;
    const std::size_t choice = pick(40);
    if (choice < 4 && members_.size() < 5) {
      add_member();
    } else if (choice == 4) {
      on_.restart();
      for (member& one : members_) one.forget_requests();
    } else if (choice == 5) {
      change_topic();
    } else if (choice < 9) {
      on_.advance(static_cast<std::int64_t>(pick(choice == 6 ? 15'000 : 1'500)));
    } else if (!members_.empty()) {
      const auto one = std::next(members_.begin(), static_cast<std::ptrdiff_t>(pick(members_.size())));
      if (choice < 11) {
        if (choice == 9) leave(*one);
        members_.erase(one);
      } else {
        if (choice == 11 && !one->is_classic) one->topics = pick_topics();
        run(*one, pick(8) == 0);
      }
    }
    on_.settle();
    expect_single_owners();
  }

  void expect_same_after_replay() { EXPECT_EQ(on_.dump(*on_.replayed()), on_.dump(*on_)); }

  /// Without faults, every partition of a subscribed topic comes to one member.
  void expect_convergence() {
    on_.append_error = errc::none;
    for (int round = 0; round < 70; ++round) {
      for (member& one : members_) run(one, false);
      on_.advance(2'000);
      expect_single_owners();
    }
    partition_set wanted;
    partition_set owned;
    for (const member& one : members_) {
      owned.insert(one.owned.begin(), one.owned.end());
      for (const std::string_view name : one.topics) {
        for (const auto& p : on_.image->find_topic(name)->partitions) wanted.insert({on_.id_of(name), p->id});
      }
    }
    // The classic leader of this test assigns nothing.
    if (on_->find_consumer("g") != nullptr) {
      EXPECT_TRUE(owned == wanted) << on_.dump(*on_);
    }
    for (const member& one : members_) EXPECT_TRUE(is_known(one)) << one.id;
  }
  [[nodiscard]] std::size_t changes_of_protocol() const { return changes_of_protocol_; }

 private:
  struct member {
    bool is_classic = false;
    std::string id;
    std::optional<std::string> instance;
    std::vector<std::string_view> topics;
    bool uses_regex = false;
    std::int32_t epoch = 0;
    partition_set owned = {};
    /// The last assignment, which the member follows at some later step.
    partition_set assigned = {};
    bool must_join = true;
    std::shared_ptr<std::optional<join_result>> join = {};
    std::shared_ptr<std::optional<sync_result>> sync = {};

    void lose_all() {
      epoch = 0;
      owned = assigned = {};
      must_join = true;
    }
    void forget_requests() {
      must_join = must_join || join || sync;
      join = nullptr;
      sync = nullptr;
    }
  };

  std::size_t pick(std::size_t below) { return random_() % below; }
  std::vector<std::string_view> pick_topics() {
    return pick(3) == 0 ? std::vector<std::string_view>{"t"} : std::vector<std::string_view>{"t", "u"};
  }
  void add_member() {
    member one{.is_classic = pick(2) == 0, .topics = pick_topics(), .uses_regex = pick(3) == 0};
    if (!one.is_classic) one.id = fmt::format("m{}", ++added_);
    const std::string instance = fmt::format("i{}", pick(6));
    if (instance < "i3" && std::ranges::find(members_, instance, &member::instance) == members_.end()) {
      one.instance = instance;
    }
    members_.push_back(std::move(one));
  }
  void change_topic() {
    if (pick(3) == 0) on_.delete_topic("u");
    const auto* before = on_.image->find_topic("u");
    on_.set_topic("u", before == nullptr ? 2 : static_cast<std::int32_t>(before->partitions.size()) + 1);
  }
  void leave(const member& one) {
    if (one.is_classic) {
      on_.leave({{.id = one.id, .instance_id = one.instance}});
    } else {
      on_.beat({.member = one.id, .epoch = one.instance ? static_leave_epoch : leave_epoch, .instance = one.instance});
    }
  }

  void run(member& one, bool loses_response) {
    if (one.is_classic) return run_classic(one);
    if (loses_response || pick(3) != 0) one.owned = one.assigned;
    partition_set claimed = one.owned;
    claimed.insert(one.assigned.begin(), one.assigned.end());
    const std::string_view regex = !one.uses_regex ? "" : one.topics.size() == 1 ? "t" : "[tu]";
    const auto got = on_.beat({.member = one.id,
                               .epoch = one.epoch,
                               .topics = one.uses_regex ? std::vector<std::string_view>() : one.topics,
                               .regex = regex,
                               .owned = claimed,
                               .instance = one.instance});
    if (got.error == errc::none && !loses_response) {
      one.epoch = got.member_epoch;
      one.assigned = got.assignment.value();
    } else if (got.error != errc::none && got.error != errc::coordinator_not_available) {
      one.lose_all();
    }
  }

  /// A cooperative member. As a leader it assigns nothing, so the members of a classic group give their partitions up.
  void run_classic(member& one) {
    errc code = errc::none;
    if (one.join) {
      if (!*one.join) return;
      const join_result got = **std::exchange(one.join, nullptr);
      code = got.error;
      if (code == errc::none || code == errc::member_id_required) one.id = got.member_id;
      if (code == errc::none) {
        one.epoch = got.generation;
        one.sync = on_.sync({.member = one.id, .generation = one.epoch, .instance = one.instance});
        on_.settle();
        // A classic assignment has names, which must be resolved before a topic is re-created.
        const bool has_assignment = *one.sync && !(*one.sync)->assignment.empty();
        one.assigned = has_assignment ? on_.assigned_in(**one.sync) : partition_set();
      }
    } else if (one.sync) {
      if (!*one.sync) return;
      const sync_result got = **std::exchange(one.sync, nullptr);
      code = got.error;
      if (code == errc::none) take_assignment(one);
    } else if (one.must_join) {
      const std::string metadata = on_.subscription(one.topics, one.owned);
      one.join = on_.join({.member = one.id, .instance = one.instance, .metadata = metadata, .rebalance_ms = 20'000});
    } else {
      code = on_.heartbeat(one.id, one.epoch, "g", one.instance);
    }
    if (code != errc::none) one.must_join = true;
    if (code == errc::unknown_member_id || code == errc::fenced_instance_id) one.id.clear();
    if (one.id.empty() || code == errc::illegal_generation) one.lose_all();
  }
  static void take_assignment(member& one) {
    one.must_join = !std::ranges::includes(one.assigned, one.owned);
    one.owned = one.assigned;
  }

  bool is_known(const member& one) {
    if (const auto* group = on_->find_consumer("g")) return group->find(one.id) != nullptr;
    const auto* group = on_->find_classic("g");
    return group != nullptr && group->find(one.id) != nullptr;
  }
  void expect_single_owners() {
    const bool is_consumer_group = on_->find_consumer("g") != nullptr;
    if (std::exchange(was_consumer_group_, is_consumer_group) != is_consumer_group) ++changes_of_protocol_;
    partition_set owned;
    for (member& one : members_) {
      // A real member that has been removed stops by its own timeouts, or can't commit any more.
      if (!is_known(one)) one.owned = one.assigned = {};
      for (const topic_id_partition& partition : one.owned) {
        if (on_.image->find_topic(partition.topic) == nullptr) continue;
        EXPECT_TRUE(owned.insert(partition).second) << one.id << "\n" << on_.dump(*on_);
      }
    }
  }

  std::mt19937_64 random_;
  testing::consumer_driver on_;
  std::list<member> members_;
  std::size_t added_ = 0;
  std::size_t changes_of_protocol_ = 0;
  bool was_consumer_group_ = false;
};

TEST(RandomConsumers, NeverShareAPartitionAndConvergeAndReplayAlike) {
  const char* wanted = std::getenv("MOLDAU_GROUP_SEEDS");  // NOLINT(concurrency-mt-unsafe): no other thread runs
  const std::uint64_t seeds = wanted == nullptr ? 25 : std::strtoull(wanted, nullptr, 10);
  std::size_t changes_of_protocol = 0;
  for (std::uint64_t seed = 0; seed < seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    random_consumers run(seed);
    for (int i = 1; i <= 400 && !HasFailure(); ++i) {
      run.step();
      if (i % 50 == 0) run.expect_same_after_replay();
    }
    run.expect_convergence();
    run.expect_same_after_replay();
    changes_of_protocol += run.changes_of_protocol();
  }
  EXPECT_GT(changes_of_protocol, seeds);
}

}  // namespace
}  // namespace moldau::coord
