// Recovery's search for segments that were removed from outside.
#include <algorithm>
#include <iterator>
#include <vector>

#include "server/storage/recovery/steps.hpp"
#include "server/storage/segment_inventory.hpp"

namespace moldau::storage::recovery {
namespace {

/// Whether compaction has merged the segments of a gap, which a stale inventory still lists.
bool was_merged(const recovery_state& state, const segment_gap& gap) {
  const auto& [base, before] = *std::prev(state.scan.segments.lower_bound(gap.to));
  const segment_summary* listed = state.summary ? state.summary->find(base) : nullptr;
  return listed != nullptr && listed->end == gap.to && listed->log_bytes == before.log_size;
}

void check_oldest_segments(recovery_state& state) {
  // A log saves its new start in the leader epochs before it deletes segments.
  const auto& epochs = state.out.epochs.entries();
  const offset known = std::max(state.options.log_start, state.summary ? state.summary->log_start : offset(0));
  const offset start = epochs.empty() ? state.out.log_start : std::max(epochs.front().start_offset, known);
  if (start >= state.out.log_start) return;
  state.out.missing_from = start;
  state.log.error(
      "{} lacks its segments from offset {} to {}, and is fetched again once a whole replica is in sync. To free "
      "space, lower the topic's retention instead of deleting files",
      state.out.directory, start.value(), state.out.log_start.value());
}

}  // namespace

result<void> check_inventory(recovery_state& state) {
  MOLDAU_TRY_ASSIGN(const auto listed, read_inventory(state.files, state.out.directory));
  std::vector<offset> bases;
  bases.reserve(state.out.segments.size());
  for (const auto& one : state.out.segments) bases.push_back(one->base);
  // Without an inventory, another program may have compacted or trimmed the log.
  if (listed && !state.starts_anew) {
    if (state.options.replicated) check_oldest_segments(state);
    state.out.gaps = find_gaps(*listed, bases);
    std::erase_if(state.out.gaps,
                  [&](const segment_gap& gap) { return gap.to <= state.out.log_start || was_merged(state, gap); });
  }
  bases.pop_back();
  for (const segment_gap& gap : state.out.gaps) {
    state.log.error(
        "{} lacks its segments from offset {} to {}. Consumers skip these records until another replica has repaired "
        "the log. If none has them, stop the broker and restore the files from a copy, or remove {} in that folder "
        "to accept the loss",
        state.out.directory, gap.bases.front().value(), gap.to.value(), names::inventory);
    bases.insert(bases.end(), gap.bases.begin(), gap.bases.end());
  }
  std::ranges::sort(bases);
  if (listed ? *listed == bases : bases.empty()) return {};
  MOLDAU_TRY_ASSIGN(const bool is_written, write_inventory(state.files, state.out.directory, bases));
  if (!is_written) state.log.warn("the disk is full: deleted segments of {} may go unnoticed", state.out.directory);
  return {};
}

}  // namespace moldau::storage::recovery
