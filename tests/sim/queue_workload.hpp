#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"
#include "moldau/client/share_consumer.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::client {

/// Simulated workers of the share group "workers", which has no settings, for any cluster with the topic "jobs". A job
/// is easy, fails once, always fails, or is rejected. The first two kinds must get done, and only the others must
/// become dead letters.
class queue_workload {
 public:
  queue_workload(testing::sim::simulator& world, testing::sim::host& on, client_options to_cluster)
      : world_(world), host_(on), to_cluster_(std::move(to_cluster)) {}

  void send_jobs() { world_.run(host_, send_each_kind()); }
  void start_workers() {
    for (int i = 0; i < 2; ++i) host_.spawn(work());
  }
  void await_first_deliveries() {
    const auto is_delivered = [](const auto& job) { return job.second > 0; };
    EXPECT_TRUE(world_.run_until([&] { return std::ranges::all_of(deliveries_, is_delivered); }, timeout))
        << "a job isn't delivered";
  }

  /// Call it once the faults have ended.
  void finish_and_check() {
    std::set<std::string> feasible;
    std::set<std::string> hopeless;
    for (const auto& [job, count] : deliveries_)
      (job.starts_with("easy") || job.starts_with("flaky") ? feasible : hopeless).insert(job);
    EXPECT_TRUE(world_.run_until([&] { return done_ == feasible; }, timeout)) << "a job isn't done";
    EXPECT_EQ(world_.run(host_, read_dead_letters(hopeless)), hopeless);
    for (const auto& [job, count] : deliveries_) {
      if (job.starts_with("poison")) EXPECT_GT(count, 1) << job << " wasn't tried again";
    }
    is_stopping_ = true;
    EXPECT_TRUE(world_.run_until([&] { return workers_ == 0; }, timeout));
  }

 private:
  /// Far below a job's lock, so that no job may depend on its expiry.
  static constexpr std::chrono::minutes timeout{2};

  rt::task<void> send_each_kind() {
    producer writer = producer::make({.client = to_cluster_}).value();
    for (const std::int32_t partition : {0, 1}) {
      for (const char* kind : {"poison", "easy", "flaky", "rejected", "easy"}) {
        const std::string job = fmt::format("{}-{}", kind, deliveries_.size());
        deliveries_[job] = 0;
        const auto sent =
            co_await writer.send({.topic = "jobs", .partition = partition_id(partition), .value = as_bytes(job)});
        EXPECT_TRUE(sent) << job;
      }
    }
    static_cast<void>(co_await writer.close());
  }

  void handle_job(share_consumer& worker, const share_record& record) {
    const std::string job(as_text(*record.value));
    const int attempt = ++deliveries_.at(job);
    EXPECT_LE(record.delivery_count, 5) << job;
    if (job.starts_with("rejected")) {
      worker.reject(record);
    } else if (job.starts_with("poison") || (job.starts_with("flaky") && attempt == 1)) {
      worker.release(record);
    } else {
      done_.insert(job);
      worker.accept(record);
    }
  }

  rt::task<void> work() {
    ++workers_;
    share_consumer worker = share_consumer::make({.client = to_cluster_, .group_id = "workers"}).value();
    const std::vector<std::string> topics{"jobs"};
    (co_await worker.subscribe(topics)).value();
    while (!is_stopping_) {
      const auto got = co_await worker.poll(std::chrono::seconds(1));
      if (!got) {
        ADD_FAILURE() << got.error().message;
        break;
      }
      for (const share_record& record : got->records) handle_job(worker, record);
    }
    static_cast<void>(co_await worker.close());
    --workers_;
  }

  /// Reads until it has all of `awaited`. A job may have two dead letters after a failover.
  rt::task<std::set<std::string>> read_dead_letters(std::set<std::string> awaited) {
    std::set<std::string> out;
    consumer reader = consumer::make({.client = to_cluster_}).value();
    const std::map<topic_partition, offset> start{{{"dlq.workers", partition_id(0)}, offset(0)}};
    (co_await reader.assign(start)).value();
    const rt::time_point until = host_.core().now() + timeout;
    while (!std::ranges::includes(out, awaited) && host_.core().now() < until) {
      const polled got = (co_await reader.poll(std::chrono::seconds(1))).value();
      for (const record_batch& batch : got.batches) {
        for (const record_view& record : batch) out.emplace(as_text(record.value.value_or(bytes_view())));
      }
    }
    static_cast<void>(co_await reader.close());
    co_return out;
  }

  testing::sim::simulator& world_;
  testing::sim::host& host_;
  const client_options to_cluster_;
  /// Every job that was sent.
  std::map<std::string, int> deliveries_;
  std::set<std::string> done_;
  int workers_ = 0;
  bool is_stopping_ = false;
};

}  // namespace moldau::client
