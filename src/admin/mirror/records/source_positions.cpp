#include "admin/mirror/records/source_positions.hpp"

#include "admin/copy/log/batches.hpp"
#include "core/wire/record_reader.hpp"

namespace moldau::mirror {
namespace {

void classify_partition(partition_copy& copy, const wire::batch_view& batch) {
  if (batch.is_control()) return;
  wire::codec_context codecs;
  auto reader = wire::record_reader::open(batch, codecs);
  record_view first;
  if (!reader || !reader->next(first).value_or(false)) return;
  copy.is_classified = true;
  if (first.key && copy::is_position_key(*first.key)) copy.progress.holds_positions = true;
}

}  // namespace

result<void> withhold_positions(partition_copy& copy, shared_bytes& batches) {
  copy.withheld_from = no_offset;
  const auto may_hold_positions = [&copy] {
    return copy.progress.holds_positions || (copy.tombstone_retention_ms && !copy.is_classified);
  };
  std::size_t kept_bytes = 0;
  for (wire::batch_iterator walk(batches); may_hold_positions();) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next());
    if (!batch) break;
    if (!copy.progress.holds_positions) classify_partition(copy, *batch);
    if (copy.progress.holds_positions && batch->next_offset() > copy.next() &&
        batch->base_offset() >= copy.released_end) {
      copy.withheld_from = batch->base_offset();
      batches = kept_bytes == 0 ? shared_bytes() : batches.slice(batches.view().first(kept_bytes));
      break;
    }
    kept_bytes += batch->size_bytes();
  }
  return {};
}

}  // namespace moldau::mirror
