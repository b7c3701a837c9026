// Decides whether a fetched partition continues its copy.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "admin/copy/log/history.hpp"
#include "admin/copy/messages.hpp"
#include "admin/mirror/records/copier.hpp"

namespace moldau::mirror {
namespace {

constexpr std::int64_t history_check_poll_ms = 100;

std::string describe_changed_history(std::string_view evidence) {
  return fmt::format("the source's history has changed, as after an unclean election or a restore: {}", evidence);
}

std::string describe_divergence(const copy::history_report& found) {
  if (found.verdict == history::different)
    return describe_changed_history(fmt::format("it differs from the copy at offset {}", found.at.value()));
  if (found.verdict == history::missed_value)
    return describe_changed_history(fmt::format("the copy lacks its record at offset {}", found.at.value()));
  return fmt::format(
      "the key at offset {} was deleted at the source, and its tombstone expired (delete.retention.ms) before it was "
      "copied, or a restore of the source has removed that record",
      found.at.value());
}

rt::task<result<copy::history_report>> compare_up_to(fingerprint last, site_log& original, site_log& own,
                                                     bool is_compacted) {
  using copy::gaps;
  copy::history_query query{
      .from = last.base, .end = last.end, .allowed = is_compacted ? gaps::ignored : gaps::forbidden};
  MOLDAU_CO_TRY_ASSIGN(const auto in_batch, co_await copy::check_history(original, own, query));
  if (copy::has_diverged(in_batch.verdict)) co_return in_batch;
  // A batch is written as a whole, so one of its records confirms it.
  if (in_batch.common_records > 0) co_return copy::history_report();
  // An earlier common record wouldn't suffice: a tombstone behind it, now expired, may have removed any older key.
  query = {.end = last.end, .allowed = is_compacted ? gaps::in_both : gaps::forbidden};
  co_return co_await copy::check_history(original, own, query);
}

}  // namespace

std::unexpected<error> copier::refuse_history(fetch_slot& slot, const std::string& evidence, bool is_certain) {
  const std::string reason = describe_changed_history(evidence);
  if (is_certain) stop_partition(*slot.copy, reason);
  return fail(errc::offset_out_of_range, is_certain ? reason : reason + ", or its metadata is outdated");
}

rt::task<result<void>> copier::check_epoch(fetch_round& round, fetch_slot& slot) {
  const fingerprint last = *slot.copy->tail()->last;
  if (last.epoch == no_leader_epoch) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const epoch_end found, co_await find_epoch_end(round, slot, last.epoch));
  if (found.epoch == last.epoch && found.end >= last.end) co_return result<void>();
  // A former leader doesn't know the later epochs.
  co_return refuse_history(
      slot, fmt::format("its leader epoch {} doesn't reach the copy's end, {}", last.epoch.value(), last.end.value()),
      slot.epoch >= last.epoch);
}

rt::task<result<bool>> copier::check_last_batch(fetch_round& round, fetch_slot& slot, bytes_view batches) {
  if (!slot.copy->tail()->last) co_return true;
  const fingerprint last = *slot.copy->tail()->last;
  wire::batch_iterator walk(batches);
  MOLDAU_CO_TRY_ASSIGN(const auto first, walk.next());
  if (!first) {
    if (slot.data->last_stable_offset < last.end) MOLDAU_CO_TRY(co_await check_epoch(round, slot));
    co_return false;
  }
  if (!first->is_crc_ok()) {
    co_return fail(errc::corrupt_message, fmt::format("the source: the checksum of the batch at offset {} is wrong",
                                                      first->base_offset().value()));
  }
  const history found = compare_batches(last, fingerprint::of_source(*first));
  if (found == history::different)
    co_return refuse_history(slot, fmt::format("it has another batch at offset {}", slot.from.value()), true);
  if (found == history::same) co_return true;
  if (!slot.copy->is_in(partition_copy::proof::missing)) co_return slot.copy->is_in(partition_copy::proof::compared);
  MOLDAU_CO_TRY(co_await check_epoch(round, slot));
  // A restored source can reach the same epoch again, so only its records can show another history.
  slot.copy->begin_comparison();
  co_return false;
}

rt::task<void> copier::run_history_checks() {
  while (co_await source_.sleep_ms(history_check_poll_ms)) {
    // One at a time, since each holds its partition's keys.
    for (const partition_ptr& copy : active_partitions()) {
      if (copy->is_active() && copy->is_in(partition_copy::proof::comparing)) co_await run_history_check(*copy);
    }
  }
}

rt::task<void> copier::run_history_check(partition_copy& copy) {
  const std::uint64_t comparison = copy.comparison();
  const fingerprint last = *copy.tail()->last;
  const std::string name = copy::name_of(copy.name);
  note_(fmt::format("{} waits for a comparison with the source, because compaction has changed its last batch", name));
  site_log original(source_, copy.name);
  site_log own(destination_, copy.name);
  const auto found = co_await compare_up_to(last, original, own, copy.tombstone_retention_ms.has_value());
  if (copy.comparison() != comparison || !copy.is_active()) co_return;
  if (!found) {
    copy.end_comparison(false);
    co_return note_failure(copy, found.error(), true);
  }
  if (copy::has_diverged(found->verdict)) co_return stop_partition(copy, describe_divergence(*found));
  std::string outcome = "the source has confirmed its records";
  if (found->verdict == history::unknown) {
    outcome = fmt::format("no key differs, but the source has replaced or deleted the records at the offsets {} to {}",
                          found->unconfirmed_from->value(), last.end.value() - 1);
    if (has_strict_history_) {
      copy.progress.is_unconfirmed = true;
      co_return stop_partition(copy, outcome +
                                         ", so a restore can't be ruled out. If there was none, it goes on "
                                         "with strict.history=false");
    }
  }
  copy.end_comparison(true);
  note_(fmt::format("{} goes on: {}", name, outcome));
}

rt::task<result<void>> copier::handle_out_of_range(fetch_round& round, fetch_slot& slot) {
  partition_copy& copy = *slot.copy;
  const std::vector<topic_partition> name{copy.name};
  const auto starts = co_await list_offsets(source_, name, client::offset_spec::earliest(), persistence::once);
  MOLDAU_CO_TRY_ASSIGN(const offset start, starts.at(copy.name));
  if (start <= slot.from) {
    const auto ends = co_await list_offsets(source_, name, client::offset_spec::latest(), persistence::once);
    MOLDAU_CO_TRY_ASSIGN(const offset end, ends.at(copy.name));
    // The log has grown again. The next fetch compares the batches.
    if (end >= slot.from) co_return fail(errc::offset_out_of_range, "the source refuses an offset that it has");
    const leader_epoch copied_in = copy.tail()->last ? copy.tail()->last->epoch : no_leader_epoch;
    co_return refuse_history(slot,
                             fmt::format("it ends at offset {}, and the copy at {}", end.value(), copy.next().value()),
                             copied_in != no_leader_epoch && slot.epoch >= copied_in);
  }
  // The source has deleted all that the copy has. The copy does the same first, since nothing can be compared any more.
  if (copy.tail()->last) MOLDAU_CO_TRY(co_await check_epoch(round, slot));
  if (!copy.tail()->is_empty()) {
    std::map<topic_partition, offset> before{{copy.name, copy.tail()->end}};
    MOLDAU_CO_TRY(co_await destination_.wait_for_all(destination_.admin().delete_records(std::move(before))));
  }
  if (start > copy.next() && copy.next() > offset(0)) {
    missed_offsets_ += static_cast<std::uint64_t>(start.value() - copy.next().value());
    note_(fmt::format("the source has deleted the offsets {} to {} of {} before they were copied", copy.next().value(),
                      start.value() - 1, copy::name_of(copy.name)));
  }
  copy.note_emptied(start);
  co_return result<void>();
}

rt::task<result<void>> copier::check_keys(partition_copy& copy) {
  const std::uint64_t requests = copy.key_check_requests;
  site_log original(source_, copy.name);
  site_log own(destination_, copy.name);
  copy::history_query query{.allowed = copy::gaps::in_both};
  MOLDAU_CO_TRY_ASSIGN(query.end, co_await own.find_end());
  query.await_copy = [&](offset end) -> rt::task<result<void>> {
    client::retry_timer timer(*destination_.cluster(), destination_.cluster()->options().api_timeout_ms);
    do {
      MOLDAU_CO_TRY_ASSIGN(const offset reached, co_await own.find_end());
      if (reached >= end) co_return result<void>();
    } while (co_await timer.wait());
    co_return fail(errc::timed_out, "the copy lags behind the source");
  };
  MOLDAU_CO_TRY_ASSIGN(const auto found, co_await copy::check_history(original, own, query));
  if (copy::has_diverged(found.verdict) && copy.is_active()) {
    stop_partition(copy, describe_divergence(found));
  } else if (copy.key_check_requests == requests) {
    copy.progress.needs_key_check = false;
  }
  co_return result<void>();
}

}  // namespace moldau::mirror
