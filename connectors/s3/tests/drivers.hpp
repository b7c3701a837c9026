#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "../sink.hpp"
#include "../source.hpp"
#include "core/values/json.hpp"
#include "fake_store.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connectors::s3::testing {

template <typename Keys>
auto options_of(connect::properties given) {
  // Values come back as they were written, without inferred columns.
  given.emplace("moldau.typed.values", "false");
  auto options = read_options<Keys>({Keys::definition(), with_connection(given)});
  if (!options) throw std::runtime_error(options.error().message);
  return *std::move(options);
}

inline connect::record sink_record(std::int64_t offset, connect::value content, std::int32_t partition = 0) {
  return {.topic = "t",
          .partition = partition,
          .value_schema = content.type(),
          .value = std::move(content),
          .timestamp_ms = 1000 * offset,
          .offset = offset,
          .original_topic = "t",
          .original_partition = partition,
          .original_offset = offset};
}

/// One life of a sink task on the topic "t". It follows seeks, retries and failed flushes as the worker does.
class sink_driver {
 public:
  using partition_logs = std::vector<std::vector<connect::record>>;

  sink_driver(fake_bucket& bucket, const std::int64_t& now_ms, sink_options options, const partition_logs& logs,
              std::vector<std::int64_t> committed)
      : logs_(logs), positions_(committed), safe_(std::move(committed)) {
    EXPECT_TRUE(task.start_with(std::move(options), context_, fake_environment(bucket, now_ms)));
  }

  /// Hands over up to `count` records of each partition. Returns false if there were none.
  bool put(std::size_t count) {
    if (!is_retrying_) {
      pending_.clear();
      for (std::size_t p = 0; p < logs_.size(); ++p) {
        // A position past the end is reset to the start.
        if (positions_[p] > std::ssize(logs_[p])) positions_[p] = 0;
        for (std::size_t i = 0; i < count && positions_[p] < std::ssize(logs_[p]); ++i) {
          pending_.push_back(logs_[p][static_cast<std::size_t>(positions_[p]++)]);
        }
      }
    }
    if (pending_.empty()) return false;
    const auto done = task.put(pending_);
    EXPECT_TRUE(done || done.error().retriable()) << done.error().message;
    is_retrying_ = !done;
    for (const connect::topic_offset& to : std::exchange(worker.positions, {})) {
      const auto p = static_cast<std::size_t>(to.partition);
      positions_[p] = to.offset;
      safe_[p] = std::min(safe_[p], to.offset);
      std::erase_if(pending_, [&](const connect::record& one) { return one.original_partition == to.partition; });
    }
    is_retrying_ = is_retrying_ && !pending_.empty();
    return true;
  }

  /// Returns the offsets that the group may commit.
  std::vector<std::int64_t> pre_commit() {
    std::vector<connect::topic_offset> handed_over;
    for (std::size_t p = 0; p < logs_.size(); ++p) handed_over.push_back({"t", static_cast<int>(p), positions_[p]});
    for (const connect::record& one : is_retrying_ ? pending_ : std::vector<connect::record>()) {
      std::int64_t& offset = handed_over[static_cast<std::size_t>(one.original_partition)].offset;
      offset = std::min(offset, one.original_offset);
    }
    const auto safe = task.pre_commit(handed_over);
    EXPECT_TRUE(worker.positions.empty()) << "a seek outside of put comes too late for the next poll";
    if (safe) {
      for (const connect::topic_offset& one : *safe) safe_[static_cast<std::size_t>(one.partition)] = one.offset;
    } else {
      EXPECT_TRUE(safe.error().retriable()) << safe.error().message;
      positions_ = safe_;
      is_retrying_ = false;
    }
    return safe_;
  }

  std::vector<std::int64_t> put_all() {
    for (int i = 0; put(100); ++i) {
      if (i > 10'000) throw std::runtime_error("the task makes no progress");
    }
    return pre_commit();
  }

  connect::test_worker worker;

 private:
  connect::sink_context context_{worker.host()};
  const partition_logs& logs_;
  std::vector<std::int64_t> positions_;
  std::vector<std::int64_t> safe_;
  std::vector<connect::record> pending_;
  bool is_retrying_ = false;

 public:
  /// Last, since it uses the others.
  sink_task<confluent_sink_keys> task;
};

/// A source task whose offsets are stored at once, and which can be restarted.
class source_driver {
 public:
  source_driver(fake_bucket& bucket, source_options options) : bucket_(bucket), options_(std::move(options)) {
    restart();
  }

  void restart() {
    task_ = std::make_unique<source_task<confluent_source_keys>>();
    EXPECT_TRUE(task_->start_with(options_, context_, fake_environment(bucket_, now_ms_)));
  }
  result<void> poll() {
    MOLDAU_TRY_ASSIGN(const std::vector<connect::record> polled, task_->poll());
    for (const connect::record& one : polled) {
      worker.store(one.source_partition, one.source_offset);
      if (!one.topic.empty()) records.push_back(one);
    }
    return {};
  }
  /// Polls until the task waits for its next listing.
  result<void> read_all() {
    now_ms_ += options_.poll_interval_ms;
    for (const std::int64_t waited = worker.waited_ms; worker.waited_ms == waited;) MOLDAU_TRY(poll());
    return {};
  }
  /// As JSON.
  [[nodiscard]] std::vector<std::string> values() const {
    std::vector<std::string> out;
    for (const connect::record& one : records) out.push_back(values::to_json(one.value));
    return out;
  }

  connect::test_worker worker;
  std::vector<connect::record> records;

 private:
  fake_bucket& bucket_;
  source_options options_;
  std::int64_t now_ms_ = 0;
  connect::source_context context_{worker.host()};
  std::unique_ptr<source_task_base> task_;
};

}  // namespace moldau::connectors::s3::testing
