#include "client/share/acquired_records.hpp"

#include <algorithm>

namespace moldau::client {
namespace {

using acquired_range = wire::protocol::share_fetch_response::acquired_records;

/// The offset after the first batch that ends beyond `position`.
std::optional<offset> end_of_batch_at(bytes_view bytes, offset position) {
  wire::batch_iterator batches(bytes);
  while (true) {
    const auto batch = batches.next();
    if (!batch || !*batch) return std::nullopt;
    if ((*batch)->next_offset() > position) return (*batch)->next_offset();
  }
}

/// Takes the acquired offsets in [from, end), of which `decoded` has all data records.
void take_readable(const std::shared_ptr<share_acquisition>& of, std::span<const record_view> decoded, offset from,
                   offset end, std::span<const acquired_range> ranges, acquired_records& out) {
  for (const acquired_range& range : ranges) {
    offset next = std::max(range.first_offset, from);
    const offset last = std::min(range.last_offset, end - 1);
    for (auto at = std::ranges::lower_bound(decoded, next, {}, &record_view::offset);
         at != decoded.end() && at->offset <= last; ++at) {
      if (at->offset > next) out.gaps.push_back({next, at->offset - 1, acknowledgement::gap});
      out.records.push_back({{*at, of->name->topic, of->name->partition}, range.delivery_count, of});
      next = at->offset + 1;
    }
    if (next <= last) out.gaps.push_back({next, last, acknowledgement::gap});
  }
}

void take_unreadable(offset from, offset end, std::span<const acquired_range> ranges, acquired_records& out) {
  for (const acquired_range& range : ranges) {
    const offset first = std::max(range.first_offset, from);
    const offset last = std::min(range.last_offset, end - 1);
    if (first <= last) out.unreadable.push_back({first, last, acknowledgement::release});
  }
}

}  // namespace

acquired_records acquired_record_decoder::decode(const std::shared_ptr<share_acquisition>& into,
                                                 const shared_bytes& batches, std::vector<acquired_range> ranges) {
  acquired_records out;
  if (ranges.empty()) return out;
  std::ranges::sort(ranges, {}, &acquired_range::first_offset);
  offset position = ranges.front().first_offset;
  while (true) {
    // With read_committed, the broker leaves aborted records out of the acquired ranges.
    fetched_partition part(into->name, batches, position, {}, {}, isolation::read_uncommitted, check_crcs_);
    std::optional<error> wrong;
    const record_batch::body& body = *into->bodies.emplace_back(part.open(*bodies_, context_, wrong));
    take_readable(into, body.decoded.records, position, body.next_offset, ranges, out);
    position = body.next_offset;
    if (!wrong) break;
    out.corruption = std::move(wrong);
    // Skip only the corrupt batch, so that the records after it don't use up their deliveries with it.
    const std::optional<offset> after = end_of_batch_at(batches, position);
    if (!after) break;
    take_unreadable(position, *after, ranges, out);
    position = *after;
  }
  take_unreadable(position, offset(INT64_MAX), ranges, out);
  return out;
}

}  // namespace moldau::client
