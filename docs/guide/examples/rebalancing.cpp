#include <chrono>
#include <iostream>
#include <map>
#include <moldau/client/admin.hpp>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>
#include <utility>

using namespace moldau::client;
using namespace std::chrono_literals;

int main(int, char** arguments) {
  const client_options to_cluster{.bootstrap_servers = {arguments[1]}};
  const moldau::topic_partition first{"jobs", moldau::partition_id(0)};
  auto producer = producer::make({.client = to_cluster}).value();
  producer.send({.topic = "jobs", .partition = first.partition, .value = moldau::as_bytes("paint")}).get().value();
  // [guide
  auto consumer =
      consumer::make(
          {.client = to_cluster, .group_id = "workers", .offset_reset = offset_reset::earliest, .auto_commit = false})
          .value();
  // How far the work has come since the last commit.
  std::map<moldau::topic_partition, committed_offset> done;
  const auto tell = [](const char* what, const std::vector<moldau::topic_partition>& partitions) {
    for (const auto& each : partitions) std::cout << what << ' ' << each.topic << '-' << each.partition.value() << '\n';
  };
  consumer
      .subscribe({"jobs"}, {.on_assigned = [&](const auto& partitions) { tell("given", partitions); },
                            .on_revoked = [&](const auto& partitions) { tell("gone", partitions); },
                            // The group went on without this member: a commit would be refused.
                            .on_lost = [&](const auto&) { done.clear(); },
                            // The others wait for what this returns, and go on from there.
                            .before_revoked = [&](const auto&) { return consumer.commit(std::exchange(done, {})); }})
      .get()
      .value();
  while (done.empty()) {
    for (const record_batch& batch : consumer.poll(1s).get().value().batches) {
      for (const moldau::record_view& record : batch) std::cout << moldau::as_text(*record.value) << '\n';
      done[{batch.topic(), batch.partition()}] = batch.position();
    }
  }
  consumer.close().get().value();
  // guide]
  auto admin = admin::make(to_cluster).value();
  std::cout << "committed " << admin.group_offsets("workers").get().value().at(first).offset.value() << '\n';
}
