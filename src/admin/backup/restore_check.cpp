#include "admin/backup/restore_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "admin/backup/logs.hpp"
#include "admin/copy/log/history.hpp"

namespace moldau::backup {
namespace {

using copy::batch_mark;
using copy::history;

batch_mark mark_as_restored(const wire::batch_view& batch) {
  if (!batch.delete_horizon_ms()) return copy::mark_of(batch);
  std::vector<std::byte> restored(batch.bytes().begin(), batch.bytes().end());
  copy::clear_delete_horizons(restored);
  return copy::mark_of(wire::batch_view(restored));
}

class continuation_check {
 public:
  continuation_check(const surroundings& with, worker& by, const present_partition& present, const catalog& backup,
                     older_backups& older)
      : by_(by),
        present_(present),
        topic_(backup.topics.at(present.id.topic)),
        saved_(backup.partition(present.id)),
        older_(older),
        log_(with, by, present.id),
        pieces_(by.store, present.id, saved_) {}

  result<void> run() {
    MOLDAU_TRY_ASSIGN(history tail, compare_tail());
    if (tail == history::unknown) {
      MOLDAU_TRY_ASSIGN(tail, compare_last_record());
    }
    if (tail != history::same)
      return refuse("has records that aren't the backup's. Delete the topic first, or leave it out with --exclude");
    return topic_.has_policy("compact") ? check_keys() : check_for_holes();
  }

 private:
  [[nodiscard]] std::unexpected<error> refuse(std::string_view finding) const {
    return fail(errc::topic_already_exists,
                fmt::format("partition {} of '{}' {}", present_.id.partition.value(), present_.id.topic, finding));
  }

  /// The first batch with records from an offset on. A restore writes empty ones in the place of markers.
  result<std::optional<batch_mark>> find_records(offset from) {
    for (offset at = std::max(from, present_.start); at < present_.end;) {
      MOLDAU_TRY_ASSIGN(const fetched_batches got, by_.cluster.fetch(present_.id, at, 1));
      MOLDAU_TRY(wire::first_batch(got.bytes));
      wire::batch_iterator walk(got.bytes);
      for (auto batch = walk.next(); batch && *batch && at < present_.end; batch = walk.next()) {
        if ((*batch)->record_count() != 0 && !copy::is_placeholder(**batch)) return mark_as_restored(**batch);
        at = (*batch)->next_offset();
      }
    }
    return std::nullopt;
  }

  /// The backup's last batch that begins below the partition's end.
  result<std::optional<batch_mark>> find_last_saved() {
    const auto behind = std::ranges::lower_bound(saved_.pieces, present_.end, {}, &piece::base);
    if (behind == saved_.pieces.begin()) return std::nullopt;
    MOLDAU_TRY_ASSIGN(const shared_bytes content, by_.store.read_piece(*std::prev(behind)));
    std::optional<batch_mark> out;
    wire::batch_iterator walk(content);
    for (auto batch = walk.next(); batch && *batch && (*batch)->base_offset() < present_.end; batch = walk.next())
      out = mark_as_restored(**batch);
    return out;
  }

  /// Whether the partition ends with the batch that a restore writes there.
  result<history> compare_tail() {
    if (present_.end > saved_.end) return history::different;
    MOLDAU_TRY_ASSIGN(const auto last, find_last_saved());
    if (last && last->end > present_.end) return history::different;
    const history mismatch = topic_.has_policy("compact") ? history::unknown : history::different;
    const bool is_comparable = last && last->end > present_.start;
    if (is_comparable) {
      MOLDAU_TRY_ASSIGN(const auto found, find_records(last->end - 1));
      if (found != last) return mismatch;
    }
    MOLDAU_TRY_ASSIGN(const auto extra, find_records(is_comparable ? last->end : saved_.start));
    if (extra) return mismatch;
    return is_comparable ? history::same : history::unknown;
  }

  /// This partition in the older backups of the same topic.
  result<std::vector<const saved_partition*>> list_older_copies() {
    MOLDAU_TRY_ASSIGN(const auto all, older_.get_likely(by_.store, present_.id.topic));
    std::vector<const saved_partition*> out;
    for (const catalog* one : all) {
      if (one->has_partition(present_.id) && one->topics.at(present_.id.topic).id == topic_.id)
        out.push_back(&one->partition(present_.id));
    }
    return out;
  }

  result<bool> has_same_record(const saved_partition& saved, offset at) {
    if (at >= saved.end) return false;
    saved_log source(by_.store, present_.id, saved);
    const auto found = copy::run_inline(copy::check_history(source, log_, {.from = at, .end = at + 1}));
    if (source.is_damaged()) return false;
    MOLDAU_TRY(found);
    return found->common_records > 0;
  }

  /// Whether the partition's last record is from this backup, or from an older one.
  result<history> compare_last_record() {
    offset last = no_offset;
    const std::int64_t length = present_.end - present_.start;
    for (std::int64_t back = 0; last == no_offset && back < length;) {
      back += std::min(back + 1, length - back);
      MOLDAU_TRY(copy::run_inline(
          log_.scan(present_.end - back, present_.end, [&](const record_view& one) { last = one.offset; })));
    }
    if (last == no_offset) return history::same;
    MOLDAU_TRY_ASSIGN(const bool is_in_backup, has_same_record(saved_, last));
    if (is_in_backup) return history::same;
    MOLDAU_TRY_ASSIGN(const auto older, list_older_copies());
    for (const saved_partition* one : older) {
      MOLDAU_TRY_ASSIGN(const bool is_there, has_same_record(*one, last));
      if (is_there) return history::same;
    }
    return history::different;
  }

  result<void> check_keys() {
    // Only a topic with the policy `delete` gets the backup's start.
    const copy::history_query query{.from = topic_.has_policy("delete") ? saved_.start : offset(0),
                                    .end = present_.end,
                                    .allowed = copy::gaps::in_both};
    MOLDAU_TRY_ASSIGN(const auto found, copy::run_inline(copy::check_history(pieces_, log_, query)));
    if (!copy::has_diverged(found.verdict)) return {};
    return refuse("is compacted otherwise than in the backup, so deleted keys could come back. Delete the topic first");
  }

  /// The partition may come from an older backup with a hole, which this backup has filled.
  result<void> check_for_holes() {
    MOLDAU_TRY_ASSIGN(const auto older, list_older_copies());
    const auto may_have_hole = [this](const saved_partition* one) {
      return !one->is_gapless && one->end > saved_.start &&
             (one->pieces.empty() || std::ranges::count(saved_.pieces, one->pieces.back()) == 0);
    };
    if (std::ranges::none_of(older, may_have_hole)) return {};
    const offset start = std::max(present_.start, saved_.start);
    MOLDAU_TRY_ASSIGN(const auto wanted, copy::run_inline(pieces_.count(start, present_.end)));
    MOLDAU_TRY_ASSIGN(const auto found, copy::run_inline(log_.count(start, present_.end)));
    if (found.records >= wanted.records) return {};
    return refuse(fmt::format("lacks {} record(s) of the backup, below its end. Delete the topic first",
                              wanted.records - found.records));
  }

  worker& by_;
  const present_partition& present_;
  const saved_topic& topic_;
  const saved_partition& saved_;
  older_backups& older_;
  cluster_log log_;
  saved_log pieces_;
};

}  // namespace

result<void> check_continuable(const surroundings& with, worker& by, const present_partition& present,
                               const catalog& backup, older_backups& older) {
  return continuation_check(with, by, present, backup, older).run();
}

}  // namespace moldau::backup
