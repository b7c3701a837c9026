#include "server/metadata/replica_report.hpp"

#include <algorithm>
#include <array>

#include "core/bytes/endian.hpp"

namespace moldau::metadata {
namespace {

// A version byte, then rows of fixed size. The positions of a row's fields follow its topic id.
constexpr std::byte reports_version{0};
constexpr std::size_t partition_at = 16;
constexpr std::size_t current_epoch_at = 20;
constexpr std::size_t last_epoch_at = 24;
constexpr std::size_t log_end_at = 28;
constexpr std::size_t condition_at = 36;
constexpr std::size_t report_bytes = 37;

}  // namespace

std::vector<std::byte> encode_replica_reports(std::span<const replica_report> reports) {
  std::vector<std::byte> out(1 + reports.size() * report_bytes);
  out.front() = reports_version;
  std::byte* row = out.data() + 1;
  for (const replica_report& one : reports) {
    std::ranges::copy(one.partition.topic.bytes(), row);
    bytes::store_be(row + partition_at, one.partition.partition.value());
    bytes::store_be(row + current_epoch_at, one.current_epoch.value());
    bytes::store_be(row + last_epoch_at, one.last_epoch.value());
    bytes::store_be(row + log_end_at, one.log_end.value());
    row[condition_at] = static_cast<std::byte>(one.condition);
    row += report_bytes;
  }
  return out;
}

std::optional<std::vector<replica_report>> decode_replica_reports(bytes_view bytes) {
  if (bytes.empty() || bytes.front() != reports_version || (bytes.size() - 1) % report_bytes != 0) return std::nullopt;
  std::vector<replica_report> out;
  for (std::size_t at = 1; at < bytes.size(); at += report_bytes) {
    const std::byte* row = bytes.data() + at;
    if (row[condition_at] > static_cast<std::byte>(log_condition::ahead_of_leader)) return std::nullopt;
    std::array<std::byte, partition_at> topic{};
    std::copy_n(row, topic.size(), topic.begin());
    out.push_back({.partition = {topic_id(topic), partition_id(bytes::load_be<std::int32_t>(row + partition_at))},
                   .current_epoch = leader_epoch(bytes::load_be<std::int32_t>(row + current_epoch_at)),
                   .last_epoch = leader_epoch(bytes::load_be<std::int32_t>(row + last_epoch_at)),
                   .log_end = offset(bytes::load_be<std::int64_t>(row + log_end_at)),
                   .condition = static_cast<log_condition>(row[condition_at])});
  }
  return out;
}

}  // namespace moldau::metadata
