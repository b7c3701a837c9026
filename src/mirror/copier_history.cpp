// Decides whether a fetched partition continues its copy, and makes the append from it.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "backup/workers.hpp"
#include "mirror/copier.hpp"
#include "mirror/key_check.hpp"
#include "mirror/source_positions.hpp"
#include "wire/restored_batches.hpp"

namespace moldau::mirror {
namespace {

constexpr std::int64_t history_check_poll_ms = 100;
/// A partition is still fetched while it is compared, so that the connection for which the result holds stays open.
constexpr std::chrono::milliseconds fetch_interval_during_check(500);
/// Each fetch of a partition that waits for a checkpoint returns the same batches. The checkpoint ends this wait.
constexpr std::chrono::seconds withheld_fetch_interval(1);

/// The last of the whole batches, whose framing has been checked.
std::optional<wire::batch_view> find_last_batch(bytes_view batches) {
  std::optional<wire::batch_view> last;
  wire::batch_iterator walk(batches);
  for (auto batch = walk.next(); batch && *batch; batch = walk.next()) last = **batch;
  return last;
}

}  // namespace

std::unexpected<error> copier::refuse_history(fetch_slot& slot, const std::string& evidence, bool is_certain) {
  const std::string reason = describe_changed_history(evidence);
  if (is_certain) stop_partition(*slot.copy, reason);
  return fail(errc::offset_out_of_range, is_certain ? reason : reason + ", or its metadata is outdated");
}

rt::task<result<void>> copier::check_epoch(fetch_round& round, fetch_slot& slot) {
  const fingerprint last = *slot.copy->tail->last;
  if (last.epoch == no_leader_epoch) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const epoch_end found, co_await find_epoch_end(round, slot, last.epoch));
  if (found.epoch == last.epoch && found.end >= last.end) co_return result<void>();
  // A former leader doesn't know the later epochs.
  co_return refuse_history(
      slot, fmt::format("its leader epoch {} doesn't reach the copy's end, {}", last.epoch.value(), last.end.value()),
      slot.epoch >= last.epoch);
}

rt::task<result<bool>> copier::check_last_batch(fetch_round& round, fetch_slot& slot, bytes_view batches) {
  const fingerprint last = *slot.copy->tail->last;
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
  std::shared_ptr<partition_copy::history_check>& check = slot.copy->check;
  if (check != nullptr && check->connection.lock() == round.connection && check->epoch == slot.epoch) {
    MOLDAU_ASSERT(check->last == last);
    co_return check->has_passed;
  }
  check.reset();
  MOLDAU_CO_TRY(co_await check_epoch(round, slot));
  // A restored source can reach the same epoch again, so only its records can show another history.
  check = std::make_shared<partition_copy::history_check>(
      partition_copy::history_check{.connection = round.connection, .epoch = slot.epoch, .last = last});
  co_return false;
}

rt::task<void> copier::run_history_checks() {
  while (co_await source_.sleep_ms(history_check_poll_ms)) {
    // One at a time, since each holds its partition's keys.
    for (const partition_ptr& copy : active_partitions()) {
      if (copy->is_active() && copy->awaits_check()) co_await run_history_check(*copy);
    }
  }
}

rt::task<void> copier::run_history_check(partition_copy& copy) {
  const std::shared_ptr<partition_copy::history_check> check = copy.check;
  const std::string name = backup::name_of(copy.name);
  note_(fmt::format("{} waits for a comparison with the source, because compaction has changed its last batch", name));
  const auto found = co_await compare_histories(source_, destination_, copy.name, check->last,
                                                copy.tombstone_retention_ms.has_value());
  if (copy.check != check || !copy.is_active()) co_return;
  if (!found) {
    copy.check.reset();
    co_return note_failure(copy, found.error(), true);
  }
  if (found->difference) co_return stop_partition(copy, *found->difference);
  std::string outcome = "the source has confirmed its records";
  if (found->unconfirmed_from) {
    outcome = fmt::format("no key differs, but the source has replaced or deleted the records at the offsets {} to {}",
                          found->unconfirmed_from->value(), check->last.end.value() - 1);
    if (has_strict_history_) {
      copy.progress.is_unconfirmed = true;
      co_return stop_partition(copy, outcome +
                                         ", so a restore can't be ruled out. If there was none, it goes on "
                                         "with strict.history=false");
    }
  }
  check->has_passed = true;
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
    const leader_epoch copied_in = copy.tail->last ? copy.tail->last->epoch : no_leader_epoch;
    co_return refuse_history(slot,
                             fmt::format("it ends at offset {}, and the copy at {}", end.value(), copy.next.value()),
                             copied_in != no_leader_epoch && slot.epoch >= copied_in);
  }
  // The source has deleted all that the copy has. The copy does the same first, since nothing can be compared any more.
  if (copy.tail->last) MOLDAU_CO_TRY(co_await check_epoch(round, slot));
  if (!copy.tail->is_empty()) {
    std::map<topic_partition, offset> before{{copy.name, copy.tail->end}};
    MOLDAU_CO_TRY(co_await destination_.wait_for_all(destination_.admin().delete_records(std::move(before))));
  }
  copy.note_emptied();
  if (start > copy.next && copy.next > offset(0)) {
    missed_offsets_ += static_cast<std::uint64_t>(start.value() - copy.next.value());
    note_(fmt::format("the source has deleted the offsets {} to {} of {} before they were copied", copy.next.value(),
                      start.value() - 1, backup::name_of(copy.name)));
  }
  copy.next = std::max(copy.next, start);
  co_return result<void>();
}

rt::task<result<void>> copier::take(fetch_round& round, fetch_slot& slot) {
  partition_copy& copy = *slot.copy;
  const auto& data = *slot.data;
  if (data.error_code == errc::offset_out_of_range) co_return co_await handle_out_of_range(round, slot);
  backup::fetched_batches fetched = batches_of(round.response.bytes, data);
  if (slot.is_check) {
    MOLDAU_CO_TRY_ASSIGN(const bool is_proven, co_await check_last_batch(round, slot, fetched.bytes));
    if (!is_proven) {
      if (copy.awaits_check()) {
        copy.progress.source_end = data.high_watermark;
        copy.retry_at = source_.world().now() + fetch_interval_during_check;
      } else {
        note_no_records(round, slot);
      }
      co_return result<void>();
    }
  }
  copy.check.reset();
  copy.proven = {round.connection, slot.epoch, round.proven_until};
  copy.source_start = std::max(data.log_start_offset, offset(0));

  MOLDAU_CO_TRY(withhold_positions(copy, fetched.bytes));
  const bool is_withheld = copy.withheld_from != no_offset;
  if (is_withheld) copy.retry_at = source_.world().now() + withheld_fetch_interval;
  const std::optional<wire::batch_view> last_fetched = find_last_batch(fetched.bytes);
  std::vector<std::byte> field = begin_append(copy.tail->end);
  field.reserve(field.size() + fetched.bytes.size() + wire::batch_layout::header_size);
  backup::read_position position{.next = copy.next};
  MOLDAU_CO_TRY(backup::take_committed(fetched, position, offset(INT64_MAX), field, backup::source_epochs::kept));
  copy.note_fetch(round.broker, position.has_gap, round.sent_ms);
  track_open_transaction(slot);
  const bool has_advanced = position.next > copy.next;
  if (!has_advanced && !is_withheld && data.last_stable_offset > copy.next) {
    copy.progress.source_end = data.high_watermark;
    note_no_records(round, slot);
    co_return result<void>();
  }
  if (position.next == copy.tail->end) {
    // A leader whose high watermark is below the copy's end proves nothing about the lag.
    if (data.high_watermark >= copy.next) copy.note_success(data.high_watermark, round.sent_ms);
    co_return result<void>();
  }
  const auto find_last_taken = [&] { return find_last_batch(bytes_view(field).subspan(wire::restored_batches_at)); };
  if (const auto taken = find_last_taken(); !taken || taken->next_offset() < position.next) {
    const shared_bytes filler =
        has_advanced ? make_placeholder(*last_fetched) : backup::empty_batch_at(position.next - 1);
    field.insert(field.end(), filler.view().begin(), filler.view().end());
  }
  slot.last = fingerprint::of_copy(*find_last_taken());
  MOLDAU_ASSERT(slot.last.end == position.next);
  slot.field = std::move(field);
  co_return result<void>();
}

}  // namespace moldau::mirror
