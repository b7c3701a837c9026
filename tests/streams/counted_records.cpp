#include <cstdint>
#include <sstream>
#include <string>

#include "moldau/streams/record_processor.hpp"
#include "tests/streams/until_terminated.hpp"

/// The exactly-once application of the long run (tests/soak/long_run). It runs until SIGTERM:
///
///     streams_counted_records BOOTSTRAP STATE_DIR BUCKETS
///
/// The key of a record in `records` is its sequence in its partition. The application repartitions the records into
/// BUCKETS groups for each partition, and counts each group in a store. It writes `COUNT PARTITION SEQUENCE SIZE` to
/// `results` for every record, so a result shows both a lost or repeated record and a wrong store.
namespace {

namespace ms = moldau::streams;

/// Replaces a value by `PARTITION SEQUENCE SIZE`.
class describe_record final : public ms::value_processor<std::string, std::string> {
  void on_record(const ms::record<std::string, std::string>& in) override {
    forward(std::to_string(here().origin().partition.value()) + ' ' + in.key + ' ' + std::to_string(in.value.size()));
  }
};

std::string bucket_of(const std::string& description, std::int64_t buckets) {
  std::int64_t partition = 0;
  std::int64_t sequence = 0;
  std::istringstream(description) >> partition >> sequence;
  return std::to_string(partition) + '-' + std::to_string(sequence % buckets);
}

void count_record(std::string& latest, const std::string& description) {
  latest = std::to_string(std::stoll(latest) + 1) + ' ' + description;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  const std::int64_t buckets = std::stoll(argv[3]);
  ms::builder flow({.watermarks = false});
  flow.stream<std::string, std::string>("records")
      .process_values<describe_record>()
      .group_by([buckets](const std::string& description) { return bucket_of(description, buckets); })
      .aggregate(std::string("0"), count_record, {.name = "counts"})
      .to_stream()
      .to("results");
  ms::application_options options{.application_id = "counter",
                                  .state_dir = argv[2],
                                  // The stores fill this during the warm-up.
                                  .state_memory_bytes = std::size_t{8} << 20U,
                                  .guarantee = ms::guarantee::exactly_once};
  options.standby_replicas = 1;
  options.client_properties = {{"session.timeout.ms", "10000"}};
  std::istringstream servers(argv[1]);
  for (std::string server; std::getline(servers, server, ',');) options.bootstrap_servers.push_back(server);
  return run_until_terminated(flow, options);
}
