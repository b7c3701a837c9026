// Moves a share group's state back when the log has lost records that the state covers. New records take their offsets,
// and would pass for finished.
#include <algorithm>

#include "server/broker/shard.hpp"
#include "server/broker/share/share_partition.hpp"
#include "server/broker/share/state_calls.hpp"

namespace moldau::broker {
namespace {

/// The offset after the last one that the state tells anything about.
offset end_of_share_state(const coord::share_state& state) {
  offset out = state.start;
  for (const coord::state_range& range : coord::merge_ranges(state.ranges, state.start)) out = range.last + 1;
  return out;
}

void truncate_share_state(coord::share_state& state, offset end) {
  state.start = std::min(state.start, end);
  state.ranges = coord::merge_ranges(std::move(state.ranges), state.start);
  std::erase_if(state.ranges, [&](const coord::state_range& one) { return one.first >= end; });
  std::int64_t complete = 0;
  for (coord::state_range& one : state.ranges) {
    one.last = std::min(one.last, end - 1);
    if (coord::is_finished(one.state)) complete += one.last - one.first + 1;
  }
  state.complete_count = static_cast<std::int32_t>(std::min<std::int64_t>(complete, INT32_MAX));
}

/// The stored epoch alone proves nothing: Kafka and earlier releases don't store one with a reset.
bool may_have_lost_records_since(const replica::partition& of, leader_epoch written_in) {
  return of.state().unclean_epoch > written_in || (of.log().has_lost_records() && of.epoch() > written_in);
}

}  // namespace

rt::task<result<leader_epoch>> share_partition::check_for_truncation() {
  coord::share_state_request request{coord::share_operation::summarize, key_, {.epoch = no_leader_epoch}};
  const auto summary = co_await ask_share_coordinator(shard_, request);
  if (summary.error != errc::none) co_return fail(summary.error);
  if (partition() == nullptr) co_return fail(errc::fenced_leader_epoch);
  if (summary.state.start == no_offset) co_return epoch_;
  const leader_epoch written_in = summary.state.epoch;
  if (!may_have_lost_records_since(*partition(), written_in)) co_return written_in;
  // Without an epoch: a read that stored this leader's would destroy the evidence before the rewind is stored.
  request.operation = coord::share_operation::read;
  auto read = co_await ask_share_coordinator(shard_, request);
  if (read.error != errc::none) co_return fail(read.error);
  // The offsets have been reset in between.
  if (read.state.state_epoch != summary.state.state_epoch) co_return fail(errc::coordinator_load_in_progress);
  MOLDAU_CO_TRY(co_await rewind_if_truncated(read.state, written_in));
  co_return written_in;
}

rt::task<result<void>> share_partition::rewind_if_truncated(coord::share_state& stored, leader_epoch written_in) {
  const replica::partition* found = partition();
  if (found == nullptr) co_return fail(errc::fenced_leader_epoch);
  const offset state_end = end_of_share_state(stored);
  const offset log_end = found->log().log_end();
  if (state_end <= log_end && !may_have_lost_records_since(*found, written_in)) co_return result<void>{};
  const offset epoch_end = found->end_offset_for_epoch(written_in).end_offset;
  const offset valid_end = epoch_end == no_offset ? log_end : epoch_end;
  if (state_end <= valid_end) co_return result<void>{};

  truncate_share_state(stored, valid_end);
  stored.epoch = epoch_;
  // No write lowers the start, so the state is replaced. Its epoch stays, and a reset still wins.
  coord::share_state_request request{coord::share_operation::initialize, key_, stored};
  errc outcome = (co_await ask_share_coordinator(shard_, request)).error;
  if (outcome == errc::none && !stored.ranges.empty()) {
    request.operation = coord::share_operation::write;
    outcome = (co_await ask_share_coordinator(shard_, request)).error;
  }
  if (outcome != errc::none) co_return fail(outcome);
  shard_.log().warn("share group {:?} goes back from offset {} to {} in {}-{}, because the log has lost records",
                    key_.group, state_end.value(), valid_end.value(), topic_, key_.id.partition.value());
  if (is_closed_) co_return fail(errc::fenced_leader_epoch);
  co_return result<void>{};
}

}  // namespace moldau::broker
