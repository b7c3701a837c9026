#include "backup/record_counts.hpp"

#include <vector>

namespace moldau::backup {
namespace {

constexpr std::int32_t count_fetch_bytes = 4 << 20;

std::uint64_t count_records_in(bytes_view batches, offset start, offset end) {
  std::uint64_t out = 0;
  wire::batch_iterator walk(batches);
  for (auto batch = walk.next(); batch && *batch && (*batch)->base_offset() < end; batch = walk.next()) {
    if ((*batch)->next_offset() > start) out += static_cast<std::uint64_t>((*batch)->record_count().value_or(1));
  }
  return out;
}

}  // namespace

result<std::uint64_t> count_saved_records(archive& store, const saved_partition& saved, offset start, offset end) {
  std::uint64_t out = 0;
  for (const piece& one : saved.pieces) {
    if (one.end <= start || one.base >= end) continue;
    MOLDAU_TRY_ASSIGN(const shared_bytes content, store.read_piece(one));
    out += count_records_in(content, start, end);
  }
  return out;
}

result<log_count> count_log_records(batch_client& cluster, const topic_partition& of, offset start, offset end,
                                    topic_id topic) {
  log_count out;
  read_position at{.next = start};
  for (std::vector<std::byte> batches; at.next < end; batches.clear()) {
    const offset before = at.next;
    MOLDAU_TRY_ASSIGN(const fetched_batches got, cluster.fetch(of, at.next, count_fetch_bytes, topic));
    MOLDAU_TRY(take_committed(got, at, end, batches));
    if (at.next == before) return fail(errc::corrupt_message, name_of(of) + ": a fetch has returned no whole batch");
    out.records += count_records_in(batches, start, end);
  }
  out.has_gap = at.has_gap;
  return out;
}

}  // namespace moldau::backup
