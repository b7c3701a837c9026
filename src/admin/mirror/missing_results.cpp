#include "admin/mirror/missing_results.hpp"

#include <algorithm>

#include "admin/mirror/log_calls.hpp"
#include "core/wire/record_control.hpp"

namespace moldau::mirror {
namespace {

/// A large transaction is read over several checkpoints.
constexpr int held_fetches_per_checkpoint = 64;

bool is_abort_marker(const wire::batch_view& marker) {
  wire::codec_context codecs;
  bool out = false;
  const auto read = copy::for_each_record(marker.bytes(), codecs, [&](const record_view& record) {
    out = wire::decode_control_key(record.key) == wire::control_record_type::abort;
  });
  return read && out;
}

/// A transaction without a marker may be committed all the same: the marker is on its way, or was lost.
bool is_ongoing(producer_id producer, const topic_partition& in, const transaction_list& unfinished) {
  return std::ranges::any_of(unfinished, [&](const client::described_transaction& one) {
    return one.producer == producer && one.state == "Ongoing" && std::ranges::count(one.partitions, in) > 0;
  });
}

}  // namespace

rt::task<result<bool>> missing_results::read_held_batches(topic_partition of, held_batches& held) {
  site_log log(source_, std::move(of), client::isolation::read_uncommitted);
  MOLDAU_CO_TRY_ASSIGN(const offset end, co_await log.find_end());
  if (end < held.next) co_return fail(errc::offset_out_of_range);
  for (int i = 0; i < held_fetches_per_checkpoint && held.next < end && !held.has_committed_records; ++i) {
    MOLDAU_CO_TRY_ASSIGN(const auto fetched, co_await log.fetch(held.next, copy::open_end));
    for (wire::batch_iterator walk(fetched.bytes);;) {
      MOLDAU_CO_TRY_ASSIGN(const auto batch, walk.next());
      if (!batch) break;
      if (batch->next_offset() <= held.next) continue;
      held.next = batch->next_offset();
      if (batch->is_control()) {
        const bool has_records = held.open_producers.erase(batch->producer_id()) > 0;
        if (has_records && !is_abort_marker(*batch)) held.has_committed_records = true;
      } else if (batch->is_transactional()) {
        held.open_producers.insert(batch->producer_id());
      } else if (batch->record_count() != 0) {
        held.has_committed_records = true;
      }
    }
  }
  co_return held.next >= end;
}

rt::task<missing_results::copy_list> missing_results::find_holders(copy_list blocked,
                                                                   const transaction_list& unfinished) {
  std::map<topic_partition, held_batches> earlier = std::exchange(held_, {});
  copy_list out;
  for (const auto& copy : blocked) {
    // Its leader may have acknowledged records after the mirror's last fetch.
    if (copy->is_offline()) {
      out.push_back(copy);
      continue;
    }
    held_batches held = std::move(earlier[copy->name]);
    const offset from = std::max(copy->progress.end, copy->source_start);
    if (held.from != from) held = {.from = from, .next = from};
    result<bool> is_read = false;
    if (!held.has_committed_records) is_read = co_await read_held_batches(copy->name, held);
    const bool is_harmless = is_read.value_or(false) && !held.has_committed_records &&
                             std::ranges::all_of(held.open_producers, [&](producer_id one) {
                               return is_ongoing(one, copy->name, unfinished);
                             });
    if (!is_harmless) out.push_back(copy);
    if (is_read) held_[copy->name] = std::move(held);
  }
  co_return out;
}

result_coverage missing_results::add_checkpoint(const group_snapshot& groups, const copy_list& holders) {
  result_coverage out{.is_complete = holders.empty()};
  if (out.is_complete) pending_.reset();
  // With one long transaction after another, no checkpoint is complete, but each is covered later.
  const auto is_reached = [](const auto& one) {
    return !one.first->is_active() || one.first->progress.end >= one.second;
  };
  if (pending_ && std::ranges::all_of(pending_->ends, is_reached)) {
    out.covered = std::move(pending_->groups);
    pending_.reset();
  }
  const auto has_unknown_end = [](const auto& copy) { return copy->is_offline(); };
  if (out.is_complete || pending_ || std::ranges::any_of(holders, has_unknown_end)) return out;
  pending_ = pending_checkpoint{.groups = groups.groups};
  for (const auto& copy : holders) pending_->ends.emplace_back(copy, copy->progress.source_end);
  return out;
}

}  // namespace moldau::mirror
