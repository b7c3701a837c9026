#include "admin/cli/records/expiry_guard.hpp"

#include <fmt/format.h>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "connect/retention.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"

namespace moldau::cli {
namespace {

/// Kafka's default.
constexpr std::int64_t usual_retention_ms = 604'800'000;

/// Has the brokers create the topic as its first record would. A producer can't ask for that without sending.
result<void> auto_create_topic(const context& in, const std::string& topic) {
  MOLDAU_TRY_ASSIGN(const auto properties, in.client_properties());
  MOLDAU_TRY_ASSIGN(auto options, client::producer_options::from_properties(properties));
  MOLDAU_TRY_ASSIGN(auto probe,
                    client::consumer::make({.client = std::move(options.client), .allow_auto_create_topics = true}));
  return probe.assign(std::vector<topic_partition>{{topic, partition_id(0)}}).get();
}

result<std::int64_t> read_retention_ms(const context& in, const std::string& topic) {
  MOLDAU_TRY_ASSIGN(const auto properties, in.client_properties());
  MOLDAU_TRY_ASSIGN(auto options, client::producer_options::from_properties(properties));
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(std::move(options.client)));
  const client::config_resource resource{.name = topic};
  const std::int64_t deadline_ns = io::steady_ns() + (in.timeout_ms * 1'000'000);
  while (true) {
    MOLDAU_TRY_ASSIGN(const auto described, admin.describe_configs({resource}).get());
    const auto& entries = described.at(resource);
    if (entries) return connect::retention_by_timestamp_ms(*entries);
    // This broker may not know a new topic yet.
    if (entries.error().code != errc::unknown_topic_or_partition || io::steady_ns() >= deadline_ns)
      return std::unexpected(entries.error());
    io::sleep_until_ns(io::steady_ns() + 50'000'000);
  }
}

}  // namespace

result<void> expiry_guard::check(client::producer& writer, std::int64_t timestamp_ms) {
  if (!retention_ms_) {
    // A new topic has settings only once it is created.
    if (const auto known = writer.partitions_of(topic_).get(); !known) {
      if (known.error().code != errc::unknown_topic_or_partition) return std::unexpected(known.error());
      MOLDAU_TRY(auto_create_topic(in_, topic_));
    }
    const auto found = read_retention_ms(in_, topic_);
    is_retention_hidden_ = !found && found.error().code == errc::topic_authorization_failed;
    if (!is_retention_hidden_) MOLDAU_TRY(found);
    retention_ms_ = found.value_or(usual_retention_ms);
  }
  if (*retention_ms_ < 0 || io::wall_ms() - timestamp_ms <= *retention_ms_) return {};
  if (is_retention_hidden_) {
    retention_ms_ = -1;
    io::note(fmt::format("'{}' may delete old records on arrival: checking that needs the right DescribeConfigs on it",
                         topic_));
    return {};
  }
  return fail(
      errc::invalid_timestamp,
      fmt::format("a record from {0} is older than the retention of '{1}' ({2} ms), so the brokers would delete "
                  "it\n  leave out old records or their timestamps, or run 'moldau config set topic {1} "
                  "retention.ms=-1'",
                  show_timestamp(timestamp_ms), topic_, *retention_ms_));
}

}  // namespace moldau::cli
