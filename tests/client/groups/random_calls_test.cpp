#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <set>
#include <tuple>

#include "tests/client/groups/playground.hpp"

// The members of a group make random calls, and a model checks the consumer's promises:
//
// - no record is skipped, and none comes from before a seek;
// - no commit passes the records that a program has seen, and positions and lags go by those records;
// - a lag names every partition that the program owns;
// - a batch of a partition that has moved away isn't committed;
// - every call returns.
//
// Odd seeds have no faults. Then every accepted commit arrives, and a new owner starts exactly at the last one.
namespace moldau::client {
namespace {

/// The facts that all members share about a partition.
struct partition_model {
  std::int64_t produced = 0;
  /// Every record below it has been seen by some member.
  std::int64_t seen = 0;
  /// Where the next owner must start, if that is known.
  std::optional<std::int64_t> next_start = 0;
  std::size_t commits_under_way = 0;
};

struct group_model {
  std::map<topic_partition, partition_model> partitions;
  bool has_faults = false;
  bool auto_commits = false;
  /// At the end, the members only poll.
  bool is_draining = false;
  bool is_over = false;
  std::size_t members_running = 0;
  std::vector<std::string> history;
};

class commit_checker final : public consume_interceptor {
 public:
  explicit commit_checker(group_model& model) : model_(model) {}
  void on_commit(const std::map<topic_partition, committed_offset>& offsets) override {
    for (const auto& [partition, at] : offsets) {
      EXPECT_LE(at.offset.value(), model_.partitions.at(partition).seen) << "a commit passed the seen records";
    }
  }

 private:
  group_model& model_;
};

/// A program that makes one random call after the other.
class random_member {
 public:
  random_member(sim::host& on, consumer_options options, group_model& model, sim::random_source random)
      : host_(on), options_(std::move(options)), model_(model), random_(random) {
    ++model_.members_running;
    host_.spawn(run());
  }

 private:
  struct owned_partition {
    /// Unknown until the first record or seek.
    std::optional<std::int64_t> next;
    /// A seek may come too late for the automatic commit of a revocation.
    bool has_sought = false;
    bool is_paused = false;
  };

  void trace(const std::string& what) {
    const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(host_.core().now().time_since_epoch());
    model_.history.push_back(fmt::format("{} {}: {}", ms.count(), host_.name(), what));
  }
  static std::string text_of(const topic_partition& of) { return fmt::format("{}-{}", of.topic, of.partition.value()); }
  std::chrono::milliseconds up_to_ms(std::uint64_t most) { return std::chrono::milliseconds(random_.below(most + 1)); }
  template <typename T>
  void expect_success(const result<T>& outcome, std::string_view call) {
    if (outcome) return;
    trace(fmt::format("{} failed: {}", call, outcome.error().message));
    EXPECT_TRUE(model_.has_faults) << call << ": " << outcome.error().message;
  }

  rt::task<void> run() {
    co_await open();
    while (!model_.is_draining) co_await call_at_random();
    co_await subscribe({"t", "u"});
    while (!model_.is_over) {
      co_await poll(1s);
      const std::vector<topic_partition> paused = (co_await consumer_->paused()).value();
      for (const topic_partition& partition : paused) co_await set_paused(partition, false);
    }
    co_await close();
    --model_.members_running;
  }

  rt::task<void> call_at_random() {
    const std::uint64_t choice = random_.below(100);
    if (choice < 40) co_return co_await poll(up_to_ms(600));
    if (choice < 48) co_return co_await abandon_poll();
    if (choice < 56) co_return commit_positions();
    if (choice < 58) co_return consumer_->wakeup();
    if (choice < 61) co_return co_await subscribe_at_random();
    if (choice < 62) co_return co_await resubscribe();
    if (choice < 64) co_return co_await restart();
    if (choice < 66) co_return co_await commit_moved_batch();
    if (choice < 68) co_return co_await check_lags();
    if (choice < 72) {
      const bool is_late = model_.has_faults && random_.chance(0.1);
      co_return co_await host_.core().sleep_for(is_late ? 25'000ms : up_to_ms(2'000));
    }
    if (owned_.empty()) co_return;
    const topic_partition partition =
        std::next(owned_.begin(), static_cast<std::ptrdiff_t>(random_.below(owned_.size())))->first;
    if (choice < 78) co_return co_await seek(partition);
    if (choice < 80) co_return co_await commit_beginning(partition);
    if (choice < 88) co_return co_await set_paused(partition, random_.chance(0.4));
    co_await check_position(partition);
  }

  rt::task<void> open() {
    consumer_.emplace(consumer::make(options_).value());
    co_await subscribe_at_random();
  }
  rt::task<void> close() {
    trace("close");
    expect_success(co_await consumer_->close(), "close");
    EXPECT_TRUE(owned_.empty());
    owned_.clear();
    held_.clear();
  }
  rt::task<void> restart() {
    co_await close();
    co_await open();
  }
  rt::task<void> resubscribe() {
    trace("unsubscribe");
    EXPECT_TRUE(co_await consumer_->unsubscribe());
    EXPECT_TRUE(owned_.empty());
    const auto polled = co_await consumer_->poll(1s);
    EXPECT_TRUE(polled && polled->records() == 0);
    co_await subscribe_at_random();
  }
  rt::task<void> subscribe_at_random() {
    std::vector<std::string> topics{"t"};
    if (random_.chance(0.6)) topics.emplace_back("u");
    co_await subscribe(std::move(topics));
  }
  rt::task<void> subscribe(std::vector<std::string> topics) {
    trace(fmt::format("subscribe {}", fmt::join(topics, " ")));
    rebalance_listener listener{.on_assigned = [this](const auto& which) { on_assigned(which); },
                                .on_revoked = [this](const auto& which) { on_gone(which, false); },
                                .on_lost = [this](const auto& which) { on_gone(which, true); }};
    EXPECT_TRUE(co_await consumer_->subscribe(std::move(topics), std::move(listener)));
  }

  void on_assigned(const std::vector<topic_partition>& which) {
    ++changes_;
    for (const topic_partition& partition : which) {
      trace("assigned " + text_of(partition));
      EXPECT_TRUE(owned_.try_emplace(partition).second);
      if (!model_.has_faults) EXPECT_EQ(model_.partitions.at(partition).commits_under_way, 0U);
    }
  }
  void on_gone(const std::vector<topic_partition>& which, bool is_lost) {
    EXPECT_TRUE(!is_lost || model_.has_faults);
    if (!is_lost && random_.chance(0.3)) commit_positions();
    for (const topic_partition& partition : which) {
      trace((is_lost ? "lost " : "revoked ") + text_of(partition));
      const auto at = owned_.find(partition);
      ASSERT_NE(at, owned_.end());
      if (model_.auto_commits && at->second.next) {
        model_.partitions.at(partition).next_start = at->second.has_sought ? std::nullopt : at->second.next;
      }
      owned_.erase(at);
    }
  }

  rt::task<void> poll(std::chrono::milliseconds timeout) {
    const result<polled> got = co_await consumer_->poll(timeout);
    expect_success(got, "poll");
    if (!got) co_return;
    const bool commits_each = random_.chance(0.3);
    for (const record_batch& batch : got->batches) {
      const topic_partition partition{batch.topic(), batch.partition()};
      trace(fmt::format("polled {} from {} to {}", text_of(partition), batch.records().front().offset.value(),
                        batch.next_offset().value()));
      held_.insert_or_assign(partition, batch);
      for (const record_view& record : batch) {
        check_record(partition, record);
        if (commits_each) track(consumer_->commit(batch, record), {{partition, record.offset.value() + 1}});
      }
    }
  }
  void check_record(const topic_partition& partition, const record_view& record) {
    const auto at = owned_.find(partition);
    ASSERT_NE(at, owned_.end()) << "a record of a partition that the program doesn't own";
    partition_model& shared = model_.partitions.at(partition);
    const std::int64_t place = record.offset.value();
    EXPECT_EQ(as_text(*record.value), std::to_string(place));
    EXPECT_FALSE(at->second.is_paused);
    EXPECT_LE(place, shared.seen) << "records were skipped";
    if (at->second.next) {
      EXPECT_EQ(place, *at->second.next);
    } else if (!model_.has_faults && shared.next_start) {
      EXPECT_EQ(place, *shared.next_start) << "the new owner didn't start at the last commit";
    }
    at->second.next = place + 1;
    at->second.has_sought = false;
    shared.seen = std::max(shared.seen, place + 1);
  }
  /// The program never takes this poll's records.
  rt::task<void> abandon_poll() {
    trace("abandon a poll");
    async<polled> unwanted = consumer_->poll(up_to_ms(600));
    co_await host_.core().sleep_for(up_to_ms(400));
    if (random_.chance(0.5)) unwanted.cancel();
  }

  void commit_positions() {
    trace("commit");
    std::map<topic_partition, std::int64_t> offsets;
    for (const auto& [partition, state] : owned_) {
      if (state.next) offsets[partition] = *state.next;
    }
    if (!offsets.empty()) track(consumer_->commit(), offsets);
  }
  /// Nobody waits for a commit.
  void track(async<void> commit, const std::map<topic_partition, std::int64_t>& offsets) {
    for (const auto& [partition, next] : offsets) {
      model_.partitions.at(partition).next_start = next;
      ++model_.partitions.at(partition).commits_under_way;
    }
    std::move(commit).then([this, offsets](const result<void>& done) {
      expect_success(done, "commit");
      for (const auto& [partition, next] : offsets) --model_.partitions.at(partition).commits_under_way;
    });
  }

  rt::task<void> commit_moved_batch() {
    const std::vector<topic_partition> assigned = (co_await consumer_->assignment()).value();
    const std::vector<std::string> topics = (co_await consumer_->subscription()).value();
    for (const auto& [partition, batch] : held_) {
      if (std::ranges::find(assigned, partition) != assigned.end()) continue;
      // The group hasn't taken away a topic that the program has dropped.
      if (std::ranges::find(topics, partition.topic) == topics.end()) continue;
      // A partition that is being revoked still takes commits.
      if (co_await consumer_->position(partition)) co_return;
      trace("commit an old batch of " + text_of(partition));
      const result<void> done = co_await consumer_->commit(batch);
      if (!done) co_return;
      const std::vector<topic_partition> now = (co_await consumer_->assignment()).value();
      EXPECT_NE(std::ranges::find(now, partition), now.end()) << "a batch of a partition that has moved was committed";
      model_.partitions.at(partition).next_start.reset();
      co_return;
    }
  }
  /// The commit is made before the seek has found its offset.
  rt::task<void> commit_beginning(topic_partition partition) {
    trace("seek to the beginning of " + text_of(partition));
    owned_.at(partition).next = 0;
    owned_.at(partition).has_sought = true;
    async<void> sought = consumer_->seek_to_beginning({partition});
    commit_positions();
    const result<void> done = co_await std::move(sought);
    if (owned_.contains(partition)) expect_success(done, "seek_to_beginning");
  }
  rt::task<void> check_lags() {
    const std::uint64_t changes = changes_;
    const auto lags = co_await consumer_->lag();
    expect_success(lags, "lag");
    if (!lags || model_.has_faults || changes != changes_) co_return;
    for (const auto& [partition, state] : owned_) EXPECT_TRUE(lags->contains(partition)) << text_of(partition);
  }

  /// A call for a partition fails if a poll that nobody awaits has just given it up.
  rt::task<void> seek(topic_partition partition) {
    const auto to =
        static_cast<std::int64_t>(random_.between(0, static_cast<std::uint64_t>(model_.partitions.at(partition).seen)));
    trace(fmt::format("seek {} to {}", text_of(partition), to));
    owned_.at(partition).next = to;
    owned_.at(partition).has_sought = true;
    const result<void> done = co_await consumer_->seek(partition, offset(to));
    if (owned_.contains(partition)) expect_success(done, "seek");
  }
  rt::task<void> set_paused(topic_partition partition, bool is_paused) {
    if (const auto at = owned_.find(partition); at != owned_.end()) at->second.is_paused = is_paused;
    const std::vector<topic_partition> which{partition};
    async<void> call = is_paused ? consumer_->pause(which) : consumer_->resume(which);
    const result<void> done = co_await std::move(call);
    if (owned_.contains(partition)) expect_success(done, "pause or resume");
  }
  rt::task<void> check_position(topic_partition partition) {
    const std::optional<std::int64_t> next = owned_.at(partition).next;
    if (!next) co_return;
    const auto is_unchanged = [&] { return owned_.contains(partition) && owned_.at(partition).next == next; };
    const result<offset> position = co_await consumer_->position(partition);
    if (!is_unchanged()) co_return;
    expect_success(position, "position");
    if (position) EXPECT_EQ(position->value(), *next);
    const auto ends = co_await consumer_->end_offsets({partition});
    const auto lags = co_await consumer_->lag();
    if (!is_unchanged() || !ends || !lags || !lags->contains(partition)) co_return;
    EXPECT_GE(lags->at(partition), ends->at(partition).value() - *next);
    EXPECT_LE(lags->at(partition), model_.partitions.at(partition).produced - *next);
  }

  sim::host& host_;
  consumer_options options_;
  group_model& model_;
  sim::random_source random_;
  std::optional<consumer> consumer_;
  std::map<topic_partition, owned_partition> owned_;
  /// The number of calls of `on_assigned`.
  std::uint64_t changes_ = 0;
  /// The last batch of each partition that this consumer has read.
  std::map<topic_partition, record_batch> held_;
};

class RandomCalls : public ::testing::WithParamInterface<std::tuple<rebalancing, std::uint64_t>>, public Groups {
 protected:
  RandomCalls() : Groups(std::get<1>(GetParam())) {}

  void add_member() {
    sim::host& on = add_host(fmt::format("member-{}", members.size()));
    consumer_options chosen = options(on);
    use(std::get<0>(GetParam()), chosen);
    chosen.auto_commit = model.auto_commits;
    chosen.auto_commit_interval_ms = static_cast<std::int64_t>(world.random().between(0, 5'000));
    chosen.max_poll_interval_ms = model.has_faults ? 20'000 : 300'000;
    chosen.poll_records_max = world.random().between(0, 8);
    if (world.random().chance(0.3)) chosen.prefetch_bytes_max = 200;
    if (world.random().chance(0.3)) chosen.instance_id = on.name();
    chosen.interceptors = {std::make_shared<commit_checker>(model)};
    members.emplace_back(on, std::move(chosen), model, world.random().split());
  }
  void produce_some() {
    for (auto& [partition, shared] : model.partitions) {
      std::vector<std::string> values(world.random().between(0, 6));
      for (std::string& value : values) value = std::to_string(shared.produced++);
      if (!values.empty()) produce(partition.topic, partition.partition.value(), values);
    }
  }
  void cause_fault() {
    const std::uint64_t choice = world.random().below(10);
    if (choice == 0) {
      broker.restart();
      ASSERT_TRUE(until([&] { return broker.ready(); }));
    } else if (choice < 3) {
      world.net().partition(world.host_named(fmt::format("member-{}", world.random().below(3))), broker_host);
      world.run_for(std::chrono::milliseconds(world.random().between(1'000, 12'000)));
      world.net().heal_all();
    } else {
      world.net().cut_all();
    }
  }
  [[nodiscard]] bool all_partitions(const std::function<bool(const partition_model&)>& holds) const {
    return std::ranges::all_of(model.partitions, [&](const auto& entry) { return holds(entry.second); });
  }

  group_model model;
  std::list<random_member> members;
};

TEST_P(RandomCalls, KeepTheConsumersPromises) {
  model.has_faults = world.seed() % 2 == 0;
  model.auto_commits = world.seed() % 4 < 2;
  create_topic("t", 3);
  create_topic("u", 1);
  for (const topic_partition& partition : of("t", {0, 1, 2})) model.partitions[partition];
  model.partitions[of("u", {0}).front()];
  for (int i = 0; i < 3; ++i) add_member();
  for (int step = 0; step < 30 && !HasFailure(); ++step) {
    produce_some();
    if (model.has_faults && world.random().chance(0.25)) cause_fault();
    world.run_for(std::chrono::milliseconds(world.random().between(500, 3'500)));
  }
  if (!HasFailure()) {
    model.is_draining = true;
    EXPECT_TRUE(until([&] { return all_partitions([](const auto& one) { return one.seen == one.produced; }); }, 4min));
    model.is_over = true;
    EXPECT_TRUE(until([&] { return model.members_running == 0; })) << "a call didn't return";
    EXPECT_TRUE(all_partitions([](const auto& one) { return one.commits_under_way == 0; })) << "a commit didn't return";
  }
  if (HasFailure()) {
    const std::size_t shown = std::min<std::size_t>(model.history.size(), 100);
    ADD_FAILURE() << fmt::format("{}", fmt::join(std::span(model.history).last(shown), "\n"));
  }
}

std::set<std::uint64_t> random_call_seeds() {
  const char* wanted = std::getenv("MOLDAU_GROUP_SEEDS");  // NOLINT(concurrency-mt-unsafe): no other thread runs
  // In seed 83, a partition is revoked while a commit still looks up another partition's seek. In seed 274, a member
  // asks for the position of a partition that it has lost and regained since its last poll.
  std::set<std::uint64_t> seeds{83, 274};
  for (std::uint64_t seed = wanted == nullptr ? 10 : std::strtoull(wanted, nullptr, 10); seed > 0; --seed) {
    seeds.insert(seed);
  }
  return seeds;
}

INSTANTIATE_TEST_SUITE_P(, RandomCalls, ::testing::Combine(all_protocols, ::testing::ValuesIn(random_call_seeds())),
                         [](const auto& run) {
                           return ::testing::PrintToString(std::get<0>(run.param)) + "Seed" +
                                  std::to_string(std::get<1>(run.param));
                         });

}  // namespace
}  // namespace moldau::client
