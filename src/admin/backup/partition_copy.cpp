#include "admin/backup/partition_copy.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/backup/logs.hpp"
#include "admin/copy/log/history.hpp"
#include "core/bytes/crc32c.hpp"
#include "core/wire/record_batch.hpp"

namespace moldau::backup {
namespace {

constexpr int copy_attempts_max = 10;

class partition_copier {
 public:
  partition_copier(const surroundings& with, worker& by, const copy_request& request, partition_copy& copy)
      : with_(with),
        by_(by),
        request_(request),
        copy_(copy),
        log_(with, by, request.of, copy.topic),
        pieces_(by.store, request.of, copy.saved),
        start_(request.start),
        end_(request.end) {}

  result<copy_outcome> run() {
    adopt_or_restart();
    if (is_unproven_ && request_.verifies) {
      MOLDAU_TRY_ASSIGN(const std::string flaw, find_flaw());
      if (!flaw.empty()) {
        with_.note(fmt::format("{} is copied anew, because its earlier copy {}", name_of(request_.of), flaw));
        restart();
      }
    }
    std::string_view obstacle;
    for (int attempt = 0; attempt < copy_attempts_max; ++attempt) {
      MOLDAU_TRY_ASSIGN(const bool is_continuous, read_to_end());
      if (!is_continuous) {
        MOLDAU_TRY(restart_after_break());
        obstacle = "its records are deleted faster than they are copied. Raise its retention";
        continue;
      }
      MOLDAU_TRY_ASSIGN(const bool has_all_tombstones, check_tombstones());
      if (!has_all_tombstones) {
        restart();
        obstacle = "its tombstones expire before they are copied. Raise its delete.retention.ms";
        continue;
      }
      if (!std::exchange(has_gap_, false)) return outcome_;
      // Compaction removes a record only for a later one below the last stable offset.
      MOLDAU_TRY_ASSIGN(const offset latest, log_.find_offset(client::offset_spec::latest()));
      if (latest <= end_) return outcome_;
      if (!request_.follows_compaction) return std::max(outcome_, copy_outcome::needs_new_end);
      end_ = latest;
      outcome_ = std::max(outcome_, copy_outcome::later_state);
      obstacle = "it is compacted faster than it is copied. Raise its min.compaction.lag.ms";
    }
    return fail(errc::invalid_update_version,
                fmt::format("{} can't be copied: {}, or leave it out with --exclude", name_of(request_.of), obstacle));
  }

 private:
  void restart() {
    copy_.restart_at(start_);
    copy_.since_ms = with_.time.wall_ms();
    is_unproven_ = has_gap_ = has_changed_leader_ = false;
    leader_.clear();
  }

  void adopt_or_restart() {
    saved_partition& saved = copy_.saved;
    if (!saved.last_batch || saved.start > start_ || saved.end <= start_ || saved.end > end_) return restart();
    saved.start = start_;
    std::erase_if(saved.pieces, [&](const piece& one) { return one.end <= start_; });
    is_unproven_ = copy_.from != partition_copy::origin::this_run;
  }

  /// Continues "its earlier copy ...". Empty if that is undamaged and complete.
  result<std::string> find_flaw() {
    saved_partition& saved = copy_.saved;
    const auto in_copy = copy::run_inline(pieces_.count(start_, saved.end));
    if (!in_copy && is_store_outage(in_copy.error())) return std::unexpected(in_copy.error());
    if (!in_copy) return "can't be read: " + in_copy.error().message;
    // A broker may have served tiered segments that it didn't know of as a gap.
    if (saved.is_gapless || !request_.is_tiered) return std::string();
    const auto in_log = copy::run_inline(log_.count(start_, saved.end));
    if (!in_log && in_log.error().code == errc::offset_out_of_range)
      return std::string("can't be compared with the log");
    MOLDAU_TRY(in_log);
    if (in_log->records > in_copy->records)
      return fmt::format("lacks {} record(s)", in_log->records - in_copy->records);
    saved.is_gapless = !in_log->has_gap;
    return std::string();
  }

  result<void> restart_after_break() {
    // The break may only concern an earlier backup's records, which leaves the requested range valid.
    if (is_unproven_) {
      restart();
      return {};
    }
    MOLDAU_TRY_ASSIGN(start_, log_.find_offset(client::offset_spec::earliest()));
    MOLDAU_TRY_ASSIGN(const offset latest, log_.find_offset(client::offset_spec::latest()));
    end_ = std::max(start_, latest);
    const bool was_deleted = start_ > break_at_;
    outcome_ = std::max(outcome_, was_deleted ? copy_outcome::later_state : copy_outcome::other_history);
    restart();
    return {};
  }

  /// Empty if the offset is outside the log.
  result<std::optional<fetched_batches>> fetch(offset at, std::int32_t max_bytes) {
    auto got = by_.cluster.fetch(request_.of, at, max_bytes, copy_.topic);
    if (!got && got.error().code == errc::offset_out_of_range) return std::nullopt;
    MOLDAU_TRY(got);
    has_changed_leader_ = has_changed_leader_ || (!leader_.empty() && leader_ != got->leader);
    leader_ = got->leader;
    return *std::move(got);
  }

  result<void> take(const fetched_batches& from, read_position& at, offset end, std::vector<std::byte>& into) const {
    const offset before = at.next;
    auto taken = take_committed(from, at, end, into);
    if (taken && at.next == before) taken = fail(errc::corrupt_message, "a fetch has returned no whole batch");
    if (taken) return {};
    return fail(taken.error().code, fmt::format("{}: {}", name_of(request_.of), taken.error().message));
  }

  /// Whether the log still has the last batch that was read. Topic ids and leader epochs can't tell: they come again
  /// when a disk is put back to a snapshot.
  result<bool> has_last_batch(const read_position& at) {
    if (!at.last_batch) return true;
    const copy::batch_mark& mark = *at.last_batch;
    break_at_ = mark.end - 1;
    MOLDAU_TRY_ASSIGN(const auto got, fetch(break_at_, 1));
    if (!got) return false;
    MOLDAU_TRY_ASSIGN(const wire::batch_view found, wire::first_batch(got->bytes));
    const copy::history verdict = copy::compare_batches(mark, at.last_epoch, found);
    if (is_unproven_ || verdict != copy::history::unknown) return verdict == copy::history::same;
    // Within one run, the leader epoch has to stand in for a batch that compaction has changed.
    if (at.last_epoch == no_leader_epoch) return true;
    MOLDAU_TRY_ASSIGN(const auto ends, with_.wait_for_all(with_.admin.epoch_ends({{request_.of, at.last_epoch}})));
    return ends.at(request_.of)->leader_epoch == at.last_epoch && ends.at(request_.of)->end_offset >= mark.end;
  }

  /// Returns false if the log no longer continues the copy.
  result<bool> read_to_end() {
    saved_partition& saved = copy_.saved;
    read_position at{.next = saved.end, .last_epoch = saved.last_epoch, .last_batch = saved.last_batch};
    std::vector<std::byte> batches;
    do {
      std::optional<fetched_batches> got;
      if (at.next < end_) {
        break_at_ = at.next;
        MOLDAU_TRY_ASSIGN(got, fetch(at.next, request_.fetch_bytes));
        if (!got) return false;
      }
      // This comes after the fetch, so that it vouches for the fetched batches too.
      MOLDAU_TRY_ASSIGN(const bool is_continued, has_last_batch(at));
      if (!is_continued) return false;
      is_unproven_ = false;
      if (got) MOLDAU_TRY(take(*got, at, end_, batches));
      if (batches.size() >= request_.piece_bytes || at.next >= end_) MOLDAU_TRY(save(at, std::exchange(batches, {})));
    } while (at.next < end_);
    end_ = at.next;
    has_gap_ = at.has_gap;
    return true;
  }

  result<void> save(const read_position& at, const std::vector<std::byte>& batches) {
    saved_partition& saved = copy_.saved;
    if (!batches.empty()) {
      copy_.has_written = true;
      MOLDAU_TRY_ASSIGN(piece written, by_.store.write_piece(request_.backup_id, request_.of, copy_.generation,
                                                             shared_bytes::copy_of(batches)));
      saved.pieces.push_back(std::move(written));
    }
    saved.end = at.next;
    saved.last_epoch = at.last_epoch;
    saved.last_batch = at.last_batch;
    saved.is_gapless = saved.is_gapless && !at.has_gap;
    if (!batches.empty()) request_.on_piece(batches.size());
    return {};
  }

  /// Returns false if compaction may have removed a tombstone that wasn't read, after its key's value was. The key
  /// would come back with a restore.
  result<bool> check_tombstones() {
    const bool is_compacted = copy_.tombstone_retention_ms.has_value();
    // An interrupted run may have read a gap without checking it.
    const bool has_unchecked_gap =
        copy_.from == partition_copy::origin::interrupted_backup && (is_compacted || !copy_.saved.is_gapless);
    // A tombstone's time runs from the start of a cleaning, so half of it is kept as a margin. Each replica has its
    // own cleaner.
    const bool may_have_expired = is_compacted && (has_changed_leader_ || with_.time.wall_ms() - copy_.since_ms >=
                                                                              *copy_.tombstone_retention_ms / 2);
    const bool needs_all_records = has_unchecked_gap || (has_gap_ && may_have_expired);
    // The topic may have had other settings for a while, as for a forced purge.
    if (needs_all_records || (has_gap_ && (is_compacted || copy_.from != partition_copy::origin::this_run))) {
      // A tombstone goes only after its key's values, so none is missing while the log has all copied records.
      for (const piece& one : copy_.saved.pieces) {
        MOLDAU_TRY_ASSIGN(const bool is_there, is_in_log(one));
        if (is_there) continue;
        if (needs_all_records) return false;
        MOLDAU_TRY_ASSIGN(const bool has_same_keys, compare_keys(one.base));
        if (!has_same_keys) return false;
        break;
      }
    }
    copy_.from = partition_copy::origin::this_run;
    return true;
  }

  /// False also if a piece is damaged, or the log loses a part of the range meanwhile.
  result<bool> compare_keys(offset from) {
    const auto found = copy::run_inline(
        copy::check_history(log_, pieces_, {.from = from, .end = copy_.saved.end, .allowed = copy::gaps::in_source}));
    if (!found && (pieces_.is_damaged() || found.error().code == errc::offset_out_of_range)) return false;
    MOLDAU_TRY(found);
    return !copy::has_diverged(found->verdict);
  }

  result<bool> is_in_log(const piece& which) {
    read_position at{.next = std::max(which.base, start_)};
    std::vector<std::byte> batches;
    while (at.next < which.end) {
      MOLDAU_TRY_ASSIGN(const auto got, fetch(at.next, request_.fetch_bytes));
      if (!got) return false;
      MOLDAU_TRY(take(*got, at, which.end, batches));
    }
    return batches.size() == which.size_bytes && bytes::crc32c(batches) == which.crc;
  }

  const surroundings& with_;
  worker& by_;
  const copy_request& request_;
  partition_copy& copy_;
  cluster_log log_;
  saved_log pieces_;
  offset start_;
  offset end_;
  copy_outcome outcome_ = copy_outcome::exact;
  /// The copy is an earlier run's, and the log hasn't confirmed it yet.
  bool is_unproven_ = false;
  bool has_gap_ = false;
  bool has_changed_leader_ = false;
  std::string leader_;
  /// The offset that the log lacked or had replaced, when `read_to_end` has returned false.
  offset break_at_{0};
};

}  // namespace

void partition_copy::restart_at(offset start) {
  saved = {.start = start, .end = start, .is_gapless = true};
  from = origin::this_run;
  if (std::exchange(has_written, false)) ++generation;
}

result<copy_outcome> copy_partition(const surroundings& with, worker& by, const copy_request& request,
                                    partition_copy& copy) {
  return partition_copier(with, by, request, copy).run();
}

}  // namespace moldau::backup
