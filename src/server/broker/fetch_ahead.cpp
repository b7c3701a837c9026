#include "server/broker/fetch_ahead.hpp"

#include <algorithm>

#include "core/wire/reader.hpp"
#include "core/wire/writer.hpp"

namespace moldau::broker {
namespace {

constexpr std::size_t sync_report_head_bytes = 5;
constexpr std::size_t sync_report_row_bytes = 40;

}  // namespace

std::optional<bytes_view> find_tagged_field(std::span<const wire::unknown_tag> fields, std::uint32_t tag) {
  const auto found = std::ranges::find(fields, tag, &wire::unknown_tag::tag);
  if (found == fields.end()) return std::nullopt;
  return found->data;
}

ahead_position::encoded ahead_position::encode() const {
  encoded out{};
  wire::writer to(out);
  to.i64(log_end.value());
  to.i64(static_cast<std::int64_t>(copy_id));
  return out;
}

std::optional<ahead_position> ahead_position::find(std::span<const wire::unknown_tag> fields) {
  const auto field = find_tagged_field(fields, fetch_ahead_tag);
  if (!field) return std::nullopt;
  wire::reader in(*field);
  const ahead_position out{.log_end = offset(in.i64()), .copy_id = static_cast<std::uint64_t>(in.i64())};
  if (!in.ok() || out.copy_id == 0) return std::nullopt;
  return out;
}

std::vector<std::byte> sync_report::encode() const {
  std::vector<std::byte> out(sync_report_head_bytes + partitions.size() * sync_report_row_bytes);
  wire::writer to(out);
  to.boolean(wants_response);
  to.array_count(partitions.size(), false);
  for (const synced_partition& one : partitions) {
    to.uuid(one.id.topic);
    to.i32(one.id.partition.value());
    to.i32(one.epoch.value());
    to.i64(static_cast<std::int64_t>(one.copy_id));
    to.i64(one.synced_end.value());
  }
  return out;
}

std::optional<sync_report> sync_report::decode(bytes_view field) {
  wire::reader in(field);
  sync_report out{.wants_response = in.boolean(), .partitions = {}};
  const std::size_t count = in.array_count(false, sync_report_row_bytes);
  if (!in.ok() || count > partitions_max) return std::nullopt;
  out.partitions.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    out.partitions.push_back({.id = {in.uuid(), partition_id(in.i32())},
                              .epoch = leader_epoch(in.i32()),
                              .copy_id = static_cast<std::uint64_t>(in.i64()),
                              .synced_end = offset(in.i64())});
  }
  return out;
}

}  // namespace moldau::broker
