#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/rt/spawn.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/transactional_processor.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::client {

/// Simulated programs for any cluster with the topics "in" and "out", two partitions each. Writers commit, abort and
/// drop transactions to "in"; two of them share an id and fence each other. A group of two copies "in" to "out".
class transaction_workload {
 public:
  static constexpr std::int32_t partitions = 2;

  transaction_workload(testing::sim::simulator& world, testing::sim::host& on, client_options to_cluster)
      : world_(world), host_(on), to_cluster_(std::move(to_cluster)) {}

  void start() {
    for (const char* id : {"alone", "shared", "shared"}) host_.spawn(write(id));
    for (const char* id : {"copier-1", "copier-2"}) host_.spawn(copy(id));
  }
  [[nodiscard]] std::size_t count(std::string_view outcome) const {
    return static_cast<std::size_t>(std::ranges::count(ledger_, outcome, &entry::outcome));
  }

  /// Call it once the faults have ended.
  void finish_and_check() {
    using namespace std::chrono_literals;
    const std::size_t before = count("committed");
    EXPECT_TRUE(world_.run_until([&] { return count("committed") > before + 2; }, 5min)) << "no progress";
    writers_stop_ = true;
    ASSERT_TRUE(world_.run_until([&] { return writers_ == 0; }, 5min));
    const std::vector<std::string> written = world_.run(host_, read_committed("in"));
    check_against_ledger(written);
    for (int i = 0; i < 60 && world_.run(host_, read_committed("out")).size() < written.size(); ++i) world_.run_for(3s);
    copiers_stop_ = true;
    ASSERT_TRUE(world_.run_until([&] { return copiers_ == 0; }, 5min));
    EXPECT_EQ(world_.run(host_, read_committed("out")), written);
  }

 private:
  struct entry {
    std::size_t records = 0;
    /// "committed", "aborted" or "unknown".
    std::string_view outcome = "unknown";
  };

  [[nodiscard]] producer_options writing_as(const std::string& id) const {
    return {.client = to_cluster_,
            .linger_ms = 1,
            .batch_bytes = 120,
            .max_block_ms = 3'000,
            .delivery_timeout_ms = 4'000,
            .transactional_id = id,
            .transaction_timeout_ms = 10'000};
  }
  [[nodiscard]] std::uint64_t below(std::uint64_t bound) { return host_.core().random() % bound; }
  rt::task<void> pause(std::uint64_t most_ms) {
    co_await host_.core().sleep_for(std::chrono::milliseconds(below(most_ms)));
  }

  /// Repeats a call for as long as it says so.
  template <typename Call>
  static rt::task<transaction_result<>> until_final(Call call) {
    while (true) {
      transaction_result<> done = co_await call();
      if (done || done.error().recovery != recovery::retry) co_return done;
    }
  }

  /// False if the producer has given up.
  rt::task<bool> write_one(producer& by) {
    if (!co_await until_final([&] { return by.init_transactions(); })) co_return false;
    transaction_result<transaction> open = by.begin_transaction();
    if (!open) co_return false;
    const std::size_t number = ledger_.size();
    ledger_.push_back({.records = 1 + below(6)});
    for (std::size_t i = 0; i < ledger_[number].records; ++i) {
      const std::string value = fmt::format("{}/{}", number, i);
      const partition_id partition(static_cast<std::int32_t>(below(partitions)));
      static_cast<void>(open->send({.topic = "in", .partition = partition, .value = as_bytes(value)}));
      if (below(3) == 0) co_await pause(60);
    }
    const std::uint64_t ending = below(8);
    if (ending > 1) {
      const transaction_result<> done = co_await until_final([&] { return open->commit(); });
      if (done || done.error().outcome_unknown) {
        if (done) ledger_[number].outcome = "committed";
        co_return done.has_value();
      }
    }
    ledger_[number].outcome = "aborted";
    if (ending == 0) co_return true;
    co_return (co_await until_final([&] { return open->abort(); })).has_value();
  }

  rt::task<void> write(std::string id) {
    ++writers_;
    while (!writers_stop_) {
      producer by = producer::make(writing_as(id)).value();
      while (!writers_stop_) {
        if (!co_await write_one(by)) break;
        co_await pause(500);
      }
      static_cast<void>(co_await by.close());
      co_await pause(3'000);
    }
    --writers_;
  }

  rt::task<void> copy(std::string id) {
    ++copiers_;
    const consumer_options reading{.client = to_cluster_,
                                   .group_id = "copiers",
                                   .offset_reset = offset_reset::earliest,
                                   .session_timeout_ms = 6'000,
                                   .heartbeat_interval_ms = 1'000,
                                   .max_poll_interval_ms = 15'000,
                                   .poll_records_max = 7};
    const transactional_processor::async_handler work = [this](const polled& records, transaction& out) -> async<void> {
      for (const record_batch& batch : records.batches) {
        for (const record_view& record : batch) {
          MOLDAU_TRY(out.send({.topic = "out", .partition = batch.partition(), .value = record.value}, 0));
        }
      }
      if (below(10) == 0) return fail(errc::invalid_argument, "the work fails now and then");
      return result<void>();
    };
    const std::vector<std::string> topics{"in"};
    while (!copiers_stop_) {
      transactional_processor copier = transactional_processor::make(reading, writing_as(id)).value();
      bool goes_on = (co_await copier.input().subscribe(topics)).has_value();
      // Leaving now and then makes the group rebalance.
      while (goes_on && !copiers_stop_ && below(40) > 0) {
        const transaction_result<std::size_t> done = co_await copier.process_async(work);
        goes_on = done || done.error().recovery != recovery::give_up;
      }
      static_cast<void>(co_await copier.close());
      co_await pause(500);
    }
    --copiers_;
  }

  /// Each partition's values in order. It reads to the high watermark, so a transaction that stays open fails the test.
  rt::task<std::vector<std::string>> read_committed(std::string topic) {
    using namespace std::chrono_literals;
    std::vector<std::string> out;
    admin asking = admin::make(to_cluster_).value();
    consumer reader = consumer::make({.client = to_cluster_, .isolation = isolation::read_committed}).value();
    for (std::int32_t i = 0; i < partitions; ++i) {
      const topic_partition place{topic, partition_id(i)};
      const std::map<topic_partition, offset_spec> latest{{place, offset_spec::latest()}};
      const offset end = (co_await asking.list_offsets(latest)).value().at(place).value().offset;
      const std::map<topic_partition, offset> start{{place, offset(0)}};
      (co_await reader.assign(start)).value();
      const rt::time_point until = host_.core().now() + 2min;
      while ((co_await reader.position(place)).value() < end) {
        if (host_.core().now() >= until) break;
        const polled got = (co_await reader.poll(500ms)).value();
        for (const record_batch& batch : got.batches) {
          for (const record_view& record : batch) out.emplace_back(as_text(*record.value));
        }
      }
      EXPECT_LT(host_.core().now(), until) << "a transaction stays open in " << topic << "-" << i;
    }
    static_cast<void>(co_await reader.close());
    static_cast<void>(co_await asking.close());
    co_return out;
  }

  void check_against_ledger(const std::vector<std::string>& values) const {
    EXPECT_EQ(std::set(values.begin(), values.end()).size(), values.size()) << "a record was read twice";
    std::vector<std::size_t> read(ledger_.size());
    for (const std::string& value : values) ++read.at(std::stoul(value));
    for (std::size_t i = 0; i < ledger_.size(); ++i) {
      const bool is_visible = ledger_[i].outcome == "committed" || (ledger_[i].outcome == "unknown" && read[i] > 0);
      EXPECT_EQ(read[i], is_visible ? ledger_[i].records : 0) << "transaction " << i << " is " << ledger_[i].outcome;
    }
  }

  testing::sim::simulator& world_;
  testing::sim::host& host_;
  const client_options to_cluster_;
  std::vector<entry> ledger_;
  bool writers_stop_ = false;
  bool copiers_stop_ = false;
  int writers_ = 0;
  int copiers_ = 0;
};

}  // namespace moldau::client
