/// bench_controller [BROKERS [PARTITIONS [PARTITIONS_A_TOPIC]]]
///
/// Measures the controller alone, without disk or network: its memory, and the processor time of a broker's failure
/// and of its own failover. Every partition has three replicas. docs/reference/capacity.md explains the rows.
#include <fmt/format.h>
#include <malloc.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <memory>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/assert.hpp"
#include "core/config/broker_config.hpp"
#include "core/wire/arena.hpp"
#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "core/wire/protocol/broker_heartbeat_response.hpp"
#include "core/wire/protocol/broker_registration_request.hpp"
#include "core/wire/protocol/broker_registration_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "server/metadata/changes.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/format.hpp"
#include "server/metadata/loader.hpp"
#include "server/metadata/snapshots.hpp"

namespace {

using namespace moldau;

constexpr std::string_view bench_cluster_id = "4L6g3nShT-eMCtK--X86sw";
constexpr double megabyte = 1 << 20;

double heap_mb() {
  const auto heap = ::mallinfo2();
  return static_cast<double>(heap.uordblks + heap.hblkhd) / megabyte;
}

template <typename Work>
double processor_ms(Work work) {
  const std::clock_t before = std::clock();
  work();
  return 1000.0 * static_cast<double>(std::clock() - before) / CLOCKS_PER_SEC;
}

void print_row(std::string_view name, double value) {
  fmt::print("value controller.{} {:.6g}\n", name, value);
}

/// The active controller, and the image that every node builds from its records.
class controller_bench {
 public:
  controller_bench() : config_(*config::broker_config::default_standalone().config) { activate(); }

  /// As after an election: a new controller takes over the committed image.
  void activate() {
    controller_ = std::make_unique<metadata::controller>(metadata::controller_options{
        .node = broker_id(0), .cluster_id = std::string(bench_cluster_id), .config = &config_, .random = [this] {
          return random_();
        }});
    apply(controller_->activate(std::make_shared<const metadata::image>(image_), leader_epoch(1), end_, {}, 0).records);
  }
  /// As every node does once the records are committed.
  void apply(const std::vector<shared_bytes>& records) {
    metadata::image_changes changes;
    for (const shared_bytes& record : records) {
      const auto applied = metadata::apply_record(image_, record, &changes);
      MOLDAU_ASSERT(applied);
    }
    end_ = end_ + std::ssize(records);
    image_.provenance = {.last_offset = end_ - 1, .last_epoch = leader_epoch(1)};
    image_.seal();
  }
  void add_broker(broker_id id) {
    std::array<std::byte, 16> unique{};
    std::ranges::generate(unique, [this] { return static_cast<std::byte>(random_()); });
    wire::protocol::broker_registration_request request;
    request.broker_id = id;
    request.cluster_id = bench_cluster_id;
    request.incarnation_id = uuid(unique);
    request.log_dirs.emplace_back(unique);
    request.rack.reset();
    request.listeners.push_back({.name = "PLAINTEXT", .host = "localhost", .port = 9092});
    for (const auto& [name, range] : metadata::supported_features()) {
      request.features.push_back(
          {.name = name, .min_supported_version = range.min, .max_supported_version = range.max});
    }
    apply(controller_->register_broker(request, 0).records);
    apply(heartbeat(id));
  }
  std::vector<shared_bytes> heartbeat(broker_id id, bool want_fence = false) {
    wire::protocol::broker_heartbeat_request request;
    request.broker_id = id;
    request.broker_epoch = image_.find_broker(id)->epoch;
    request.current_metadata_offset = end_;
    request.want_fence = want_fence;
    wire::arena arena;
    return controller_->heartbeat(request, 0, arena).records;
  }
  void add_topic(const std::string& name, std::int32_t partitions) {
    wire::protocol::create_topics_request request;
    request.topics.push_back({.name = name, .num_partitions = partitions, .replication_factor = 3});
    wire::arena arena;
    const auto made = controller_->create_topics(request, 0, arena);
    MOLDAU_ASSERT(made.response.topics.at(0).error_code == errc::none);
    apply(made.records);
  }
  void drop_controller() { controller_.reset(); }
  [[nodiscard]] const metadata::image& image() const { return image_; }

 private:
  config::broker_config config_;
  std::mt19937_64 random_{std::random_device{}()};
  std::unique_ptr<metadata::controller> controller_;
  metadata::image image_;
  offset end_{0};
};

void measure_broker_failure(controller_bench& bench, broker_id id) {
  std::vector<shared_bytes> records;
  print_row("broker_failure.decide_ms", processor_ms([&] { records = bench.heartbeat(id, true); }));
  print_row("broker_failure.apply_ms", processor_ms([&] { bench.apply(records); }));
  std::size_t bytes = 0;
  for (const shared_bytes& record : records) bytes += record.size();
  print_row("broker_failure.records", static_cast<double>(records.size()));
  print_row("broker_failure.records_mb", static_cast<double>(bytes) / megabyte);
  bench.image().topics.for_each([&](const topic_id&, const auto& topic) {
    for (const auto& partition : topic->partitions)
      MOLDAU_ASSERT(partition->leader != id && partition->leader != no_broker);
  });
}

void measure_snapshot(const metadata::image& image) {
  std::vector<std::byte> file;
  raft::snapshot_id id;
  {
    metadata::made_snapshot made;
    print_row("snapshot.write_ms", processor_ms([&] { made = metadata::make_snapshot(image, {}, 0); }));
    id = made.id;
    for (const shared_bytes& part : made.file) file.insert(file.end(), part.view().begin(), part.view().end());
  }
  print_row("snapshot.size_mb", static_cast<double>(file.size()) / megabyte);
  metadata::loader loader;
  print_row("snapshot.load_ms", processor_ms([&] { static_cast<void>(loader.load_snapshot(id, file)); }));
  const auto loaded = loader.publish();
  MOLDAU_ASSERT(loaded && loaded->image->same_contents(image));
}

}  // namespace

int main(int count, char** words) {
  const std::span arguments(words, static_cast<std::size_t>(count));
  const auto number = [&](std::size_t index, std::int32_t otherwise) {
    return index < arguments.size() ? static_cast<std::int32_t>(std::strtol(arguments[index], nullptr, 10)) : otherwise;
  };
  const std::int32_t brokers = number(1, 100);
  const std::int32_t partitions = number(2, 1'000'000);
  const std::int32_t partitions_a_topic = number(3, 100);
  if (brokers < 3 || partitions_a_topic < 1 || partitions_a_topic > 9'000 || partitions < partitions_a_topic) {
    fmt::print(stderr, "usage: bench_controller [BROKERS (3 or more) [PARTITIONS [PARTITIONS_A_TOPIC (1 to 9000)]]]\n");
    return 2;
  }
  controller_bench bench;
  const double empty_mb = heap_mb();
  for (std::int32_t id = 1; id <= brokers; ++id) bench.add_broker(broker_id(id));
  for (std::int32_t i = 0; i < partitions / partitions_a_topic; ++i) {
    bench.add_topic(fmt::format("topic-{}", i), partitions_a_topic);
  }
  print_row("memory.active_at_most_mb", heap_mb() - empty_mb);
  bench.drop_controller();
  print_row("memory.image_mb", heap_mb() - empty_mb);
  print_row("activation_ms", processor_ms([&] { bench.activate(); }));
  print_row("memory.active_at_first_mb", heap_mb() - empty_mb);
  print_row("heartbeats_of_all_ms", processor_ms([&] {
              for (std::int32_t id = 1; id <= brokers; ++id) bench.apply(bench.heartbeat(broker_id(id)));
            }));
  measure_broker_failure(bench, broker_id(1));
  measure_snapshot(bench.image());
}
