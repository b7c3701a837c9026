#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <tuple>
#include <vector>

#include "moldau/streams/builder.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/runtime/task/task.hpp"

/// Operators that pause after every result, and are restarted in their pauses, give the results of those that don't.
namespace moldau::streams {
namespace {
namespace result_burst_cases {

using namespace std::chrono_literals;
using text = std::string;
/// Key, value and timestamp.
using output_record = std::tuple<text, text, std::int64_t>;

class kept_changes final : public change_log {
 public:
  void write(const changelog_record& change) override {
    changes_.emplace_back(as_text(change.key),
                          change.value.transform([](bytes_view all) { return text(as_text(all)); }),
                          change.timestamp_ms);
  }
  void restore(state_store& into) const {
    for (const auto& [key, value, timestamp_ms] : changes_) {
      into.restore({.key = as_bytes(key),
                    .value = value ? std::optional(as_bytes(*value)) : std::nullopt,
                    .timestamp_ms = timestamp_ms});
    }
  }

 private:
  std::vector<std::tuple<text, std::optional<text>, std::int64_t>> changes_;
};

/// A task whose stores are restored from their changelogs.
class paced_task final : task_surroundings, record_output {
 public:
  paced_task(const builder& flow, bool is_slow) : flow_(flow.graph()), groups_(subtopologies_of(flow_->parts())) {
    if (is_slow) timer_ = burst_timer(0ns, [now = 0ns]() mutable { return ++now; });
    settle(flow_->parts());
    open({});
  }

  void pipe(const char* topic, const text& key, std::int64_t time_ms, std::mt19937& random) {
    std::size_t before = results.size();
    task_->process(topic, partition_id(0), {.timestamp_ms = time_ms, .key = as_bytes(key), .value = as_bytes(key)});
    while (true) {
      longest_step = std::max(longest_step, results.size() - std::exchange(before, results.size()));
      ASSERT_FALSE(task_->failure()) << task_->failure()->message;
      if (!task_->has_due_results()) return;
      if (random() % 4 == 0) restart();
      task_->announce_watermark();
    }
  }

  std::vector<output_record> results;
  std::size_t longest_step = 0;

 private:
  void restart() {
    task_->before_commit();
    const std::int64_t time_ms = std::min(task_->stream_time_ms(), task_->due_from_ms());
    open(read_commit(flow_->parts(), "in", write_commit({.restore_time_ms = time_ms, .times = task_->times()}).text));
  }

  void open(const task_commit& committed) {
    task_.reset();
    rows_.clear();
    committed_time_ms_ = committed.restore_time_ms;
    task_.emplace(task_id{}, flow_->parts(), groups_.front(), static_cast<task_surroundings&>(*this));
    task_->add_committed_times(committed.times);
    task_->release_joined_windows(committed.times);
    for (const auto& [name, log] : logs_) log.restore(*task_->find_store(name));
    task_->start();
  }

  burst_timer* bursts() override { return &timer_; }
  record_output& output() override { return *this; }
  [[nodiscard]] text topic_in_cluster(std::string_view topic) const override { return text(topic); }
  store_parts parts_of(task_id, const store_spec& store) override {
    return {.rows = rows_[store.name], .log = logs_[store.name], .committed_time_ms = committed_time_ms_};
  }
  state_store* global_store(std::string_view) override { return nullptr; }
  on_error decide(const failed_record&) override { return on_error::fail; }
  [[nodiscard]] text dead_letter_topic() const override { return {}; }
  void count_dropped(std::string_view, std::string_view) override {}
  [[nodiscard]] std::int64_t wall_clock_ms() const override { return 0; }
  result<void> send(const client::outgoing_record& record) override {
    results.emplace_back(as_text(*record.key), record.value ? as_text(*record.value) : "-", *record.timestamp_ms);
    return {};
  }
  result<std::int32_t> partitions_of(std::string_view) override { return 1; }

  std::shared_ptr<topology> flow_;
  std::vector<subtopology> groups_;
  burst_timer timer_;
  std::int64_t committed_time_ms_ = -1;
  std::map<text, rows_in_memory> rows_;
  std::map<text, kept_changes> logs_;
  std::optional<task> task_;
};

class ResultBursts : public ::testing::Test {
 protected:
  /// Many keys share a timestamp, and the time leaps past all retentions now and then.
  static void feed(paced_task& task, std::uint32_t seed) {
    std::mt19937 input(seed);
    std::mt19937 restarts(seed);
    std::int64_t time_ms = 1'000;
    for (int i = 0; i < 150; ++i) {
      if (input() % 8 == 0) time_ms += input() % 4 == 0 ? 500'000 : 7;
      const char* const topic = input() % 2 == 0 ? "left" : "right";
      task.pipe(topic, text(1, static_cast<char>('a' + (input() % 12))), time_ms, restarts);
    }
    for (const std::int64_t later_ms : {1'000'000, 2'000'000}) {
      for (const char* topic : {"left", "right"}) task.pipe(topic, "end", time_ms + later_ms, restarts);
    }
  }

  /// A step may send `step_max` results.
  void expect_same_results(std::size_t step_max) const {
    std::size_t longest_usual_step = 0;
    for (std::uint32_t seed = 1; seed <= 20; ++seed) {
      paced_task usual(flow_, false);
      paced_task slow(flow_, true);
      feed(usual, seed);
      feed(slow, seed);
      std::ranges::sort(usual.results);
      std::ranges::sort(slow.results);
      ASSERT_EQ(slow.results, usual.results) << "seed " << seed;
      ASSERT_LE(slow.longest_step, step_max) << "seed " << seed;
      longest_usual_step = std::max(longest_usual_step, usual.longest_step);
    }
    EXPECT_GT(longest_usual_step, 2 * step_max);
  }

  static auto final_counts(const stream<text, text>& of) {
    return of.group_by_key().windowed(hopping(20ms, 10ms)).emit_on_close().count();
  }

  builder flow_{{.watermarks = false}};
  stream<text, text> left_ = flow_.stream<text, text>("left");
};

TEST_F(ResultBursts, FinalWindowsLeaveOneByOne) {
  final_counts(left_.flat_map_values([](const text& value) { return std::vector{value, value}; }))
      .to_stream()
      .to("out");
  expect_same_results(1);
}

TEST_F(ResultBursts, FinalSessionsLeaveOneByOne) {
  left_.group_by_key().windowed(sessions(8ms)).emit_on_close().count().to_stream().to("out");
  expect_same_results(1);
}

TEST_F(ResultBursts, FinalSlidingWindowsLeaveOneByOne) {
  left_.group_by_key().windowed(sliding(10ms)).emit_on_close().count().to_stream().to("out");
  expect_same_results(1);
}

TEST_F(ResultBursts, SuppressedWindowsLeaveOneByOne) {
  left_.group_by_key().windowed(hopping(20ms, 10ms)).count().suppress(until_window_closes()).to_stream().to("out");
  expect_same_results(1);
}

TEST_F(ResultBursts, BufferedRecordsOfAJoinLeaveOneByOne) {
  const auto rows = flow_.table<text, text>("right", {.name = "rows", .history_ms = 10'000'000});
  left_
      .left_join(
          rows, [](const text& left, const text* right) { return right == nullptr ? left : left + *right; },
          join_grace(10ms))
      .to("out");
  expect_same_results(1);
}

TEST_F(ResultBursts, UnmatchedRecordsAreNotLateInTheNextWindows) {
  left_.outer_join(
           flow_.stream<text, text>("right"), [](const text*, const text*) { return text("any"); }, within(5ms))
      .group_by_key()
      .windowed(tumbling(10ms).grace(30ms))
      .emit_on_close()
      .count()
      .to_stream()
      .to("out");
  expect_same_results(1);
}

TEST_F(ResultBursts, AJoinOfFinalWindowsSeesEachOnce) {
  final_counts(left_)
      .join(final_counts(flow_.stream<text, text>("right")), std::plus<std::int64_t>())
      .to_stream()
      .to("out");
  expect_same_results(1);
}

TEST_F(ResultBursts, AJoinOfFinalWindowsWithOneSourceSeesEachOnce) {
  final_counts(left_).join(final_counts(left_), std::plus<std::int64_t>()).to_stream().to("out");
  // The first burst shows that the steps are slow, and has few results.
  paced_task usual(flow_, false);
  paced_task slow(flow_, true);
  std::mt19937 restarts(1);
  for (paced_task* task : {&usual, &slow}) {
    for (const std::int64_t time_ms : {0, 100}) task->pipe("left", "first", time_ms, restarts);
    task->longest_step = 0;
    feed(*task, 1);
    std::ranges::sort(task->results);
  }
  EXPECT_EQ(slow.results, usual.results);
  EXPECT_EQ(slow.longest_step, 1);
}

}  // namespace result_burst_cases
}  // namespace
}  // namespace moldau::streams
