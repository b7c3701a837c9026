#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "core/base/assert.hpp"
#include "sql/query/partition_reader.hpp"
#include "sql/records/view_header.hpp"
#include "sql/views/durable/aborted_results.hpp"
#include "sql/views/durable/committer.hpp"
#include "sql/views/durable/foreign_results.hpp"

/// The committer's work between two transactions: checks, repairs, erasure and the status.
namespace moldau::views {
namespace {

constexpr std::int64_t settings_check_interval_ms = 60'000;
constexpr std::int64_t input_check_interval_ms = 3000;
/// For the checks of a view that commits nothing.
constexpr std::int64_t quiet_upkeep_interval_ms = 10'000;
/// Compaction leaves the active segment alone, so it hasn't yet removed the row that a record of this age overwrote.
constexpr std::int64_t uncompacted_age_ms = 600'000;

}  // namespace

result<void> committer::check_results(const progress& reached) {
  MOLDAU_ASSERT(!transaction_);
  // The first result is compared with the whole topic.
  if (has_key() && !committed_.is_loaded) return {};
  MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(in_.admin, {in_.options.name, result_partition}));
  // The last marker may be on its way.
  const bool is_cut_off = range.end + 1 < result_end_;
  if (has_key() && (is_cut_off || range.begin > committed_.result_begin)) {
    return fail(errc::invalid_request,
                fmt::format("the view's topic has lost rows, because {}. CREATE OR REPLACE MATERIALIZED VIEW with the "
                            "same query builds it again",
                            is_cut_off ? "it is an older copy than the view's state"
                                       : "retention has removed records; it needs cleanup.policy=compact"));
  }
  if (is_cut_off) {
    in_.options.warn(fmt::format("the view's topic is an older copy than its state, and lacks the offsets {} to {}",
                                 range.end.value(), result_end_.value() - 1));
    result_end_ = result_checked_ = seen_end_ = range.end;
  }
  // Aborted transactions take offsets too, so only the records can tell.
  if (range.end > result_end_) MOLDAU_TRY(overwrite_foreign_results(range, reached));
  result_checked_ = std::exchange(seen_end_, range.end);
  std::string problem;
  if (foreign_end_ > range.begin) {
    problem = fmt::format(
        "has another producer's records among its rows, up to offset {}\n  stop that producer. 'moldau topic "
        "delete-records {} 0:{}' removes them with all earlier rows",
        foreign_end_.value() - 1, in_.options.name, foreign_end_.value());
  }
  return std::exchange(problem_, problem) == problem ? result<void>() : in_.status.publish(problem_);
}

result<void> committer::overwrite_foreign_results(const sql::offset_range& range, const progress& reached) {
  MOLDAU_TRY_ASSIGN(const foreign_results found, find_foreign_results(in_.reads, range, result_checked_));
  result_end_ = seen_end_ = range.end;
  if (!found.last) return {};
  if (!has_key()) {
    foreign_end_ = *found.last + 1;
  } else {
    const std::string cause =
        fmt::format("another producer has written to the view's topic, last at offset {}", found.last->value());
    const bool may_be_compacted = in_.options.loop.wall_ms() - found.first_ms > uncompacted_age_ms;
    if (may_be_compacted &&
        std::ranges::any_of(found.rows, [](const auto& row) { return row.second.header.empty(); })) {
      return fail(errc::invalid_request, cause +
                                             ", and compaction may have removed the view's own rows. Stop that "
                                             "producer; CREATE OR REPLACE MATERIALIZED VIEW builds the view again");
    }
    for (const auto& [key, row] : found.rows) MOLDAU_TRY(send_result(key, row.value, row.value ? row.header : header_));
    repair_note_ = cause + "; the view has restored its own rows";
    in_.options.warn(repair_note_);
  }
  result_checked_ = range.end;
  return commit_transaction(reached);
}

result<void> committer::overwrite_aborted_results() {
  MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(in_.admin, {in_.options.name, result_partition}));
  MOLDAU_TRY_ASSIGN(const auto rows, find_aborted_results(in_.reads, range));
  for (const auto& [key, row] : rows) MOLDAU_TRY(send_result(key, row.value, row.value ? row.header : header_));
  return rows.empty() ? result<void>() : commit_transaction(committed_);
}

result<void> committer::check_own_topics() {
  MOLDAU_TRY_ASSIGN(const auto topics, in_.admin.describe_topics({in_.options.name, state_topic_}).get());
  for (const auto& [name, id] :
       {std::pair(in_.options.name, committed_.result_topic), {state_topic_, state_topic_id_}}) {
    if (topics.at(name) && topics.at(name)->id == id) continue;
    // This tells a deletion from other errors.
    MOLDAU_TRY_ASSIGN(const auto described, describe_topic(in_.admin, name));
    if (described && described->id == id) continue;
    if (name == in_.options.name) {
      return fail(errc::invalid_request,
                  fmt::format("the view's topic '{}' was deleted. CREATE OR REPLACE MATERIALIZED VIEW with the same "
                              "query writes it again",
                              name));
    }
    return fail(errc::invalid_request,
                fmt::format("the view's topic '{}' was deleted. Run DROP MATERIALIZED VIEW {} DELETE TOPIC, and create "
                            "the view again",
                            name, sql::quote_name(in_.options.name)));
  }
  return {};
}

result<void> committer::check_result_policy() {
  if (!has_key()) return {};
  MOLDAU_TRY_ASSIGN(const auto configs, read_topic_configs(in_.admin, in_.options.name));
  if (configs.empty() || configs.at("cleanup.policy") == "compact") return {};
  return fail(errc::invalid_request,
              fmt::format("the view's topic '{0}' needs cleanup.policy=compact, or retention removes its rows\n  run "
                          "'moldau topic alter {0} -c cleanup.policy=compact', and restart the view",
                          in_.options.name));
}

result<void> committer::delete_earlier_rows() {
  if (committed_.rows_begin == offset(0)) return {};
  const topic_partition partition{in_.options.name, result_partition};
  MOLDAU_TRY_ASSIGN(const auto outcomes, in_.admin.delete_records({{partition, committed_.rows_begin}}).get());
  const auto& done = outcomes.at(partition);
  if (done) return {};
  return fail(done.error().code, "the rows of the view's earlier query can't be deleted: " + done.error().message);
}

result<void> committer::update_settings() {
  if (in_.options.loop.steady_ms() < next_settings_check_ms_) return {};
  next_settings_check_ms_ = in_.options.loop.steady_ms() + settings_check_interval_ms;
  MOLDAU_TRY(settings_.update(retention_ms_));
  // After a crash, the new value would look like the user's.
  return retention_ms_ != committed_.retention_ms ? commit_transaction(committed_) : result<void>();
}

result<void> committer::erase_deleted_rows(const progress& reached) {
  const std::int64_t now_ms = in_.options.loop.wall_ms();
  const std::int64_t period_ms = settings_.compaction_lag_ms() + report_interval_ms;
  if (deleted_ms_ != 0 && now_ms - deleted_ms_ > period_ms) {
    deleted_ms_ = 0;
    MOLDAU_TRY(repeat_last_deletion());
    MOLDAU_TRY(commit_transaction(reached));
  }
  if (now_ms - compacted_ms_ <= period_ms) return {};
  // The time is stored only after the files are compacted, so a crash repeats that.
  if (position_) MOLDAU_TRY(in_.store.save(*position_));
  MOLDAU_TRY(in_.store.compact());
  compacted_ms_ = in_.options.loop.wall_ms();
  return commit_transaction(reached);
}

/// A repeated tombstone changes nothing for any consumer. A repeated row serves if none is near the end.
result<void> committer::repeat_last_deletion() {
  constexpr std::int64_t searched_records_max = 1000;
  MOLDAU_TRY_ASSIGN(sql::offset_range range, list_range(in_.admin, {in_.options.name, result_partition}));
  MOLDAU_TRY_ASSIGN(range.begin, sql::find_tail(in_.reads, range, searched_records_max));
  std::map<std::string, committed_row> rows;
  MOLDAU_TRY(sql::for_each_record(in_.reads, range, [&](const record_view& record) -> result<void> {
    const auto header = records::find_view_header(record.headers);
    if (!header || !record.key) return {};
    committed_row& row = rows[std::string(as_text(*record.key))] = {.header = std::string(*header)};
    if (record.value) row.value = as_text(*record.value);
    return {};
  }));
  if (rows.empty()) return {};
  const auto& [key, row] =
      *std::ranges::min_element(rows, {}, [](const auto& one) { return one.second.value.has_value(); });
  MOLDAU_TRY(send_result(key, row.value, row.value ? row.header : header_));
  has_sent_deletion_ = false;
  return {};
}

result<void> committer::observe(const progress& reached, std::uint64_t records_read) {
  report_.records_read = records_read;
  is_behind_ = in_.options.loop.wall_ms() - reached.caught_up_ms > sql::view_delay_max_ms;
  report_if_due();
  // A repair commits, so the loop must have nothing that it hasn't passed on.
  const bool is_committed =
      !transaction_ && reached.read == committed_.read && !in_.store.rows().changes()->has_changes();
  if (!is_committed || in_.options.loop.steady_ms() < next_check_ms_) return {};
  next_check_ms_ = in_.options.loop.steady_ms() + report_interval_ms;
  // A heartbeat would create a deleted state topic again.
  MOLDAU_TRY(check_own_topics());
  find_stopped_input();
  MOLDAU_TRY(check_and_repair(reached));
  in_.status.refresh(reached.caught_up_ms, problem_);
  return {};
}

result<void> committer::check_and_repair(const progress& reached) {
  const std::int64_t now_ms = in_.options.loop.steady_ms();
  if (checked_commits_ == report_.commits && now_ms < next_quiet_check_ms_) return {};
  next_quiet_check_ms_ = now_ms + quiet_upkeep_interval_ms;
  if (now_ms >= next_policy_check_ms_) {
    // At first, the brokers may not show a policy yet that this start has set.
    if (checked_commits_) MOLDAU_TRY(check_result_policy());
    next_policy_check_ms_ = now_ms + input_check_interval_ms;
  }
  checked_commits_ = report_.commits;
  MOLDAU_TRY(check_results(reached));
  MOLDAU_TRY(update_settings());
  return erase_deleted_rows(reached);
}

void committer::find_stopped_input() {
  // The search reads the status of each view below. None of them has stopped while this view's cuts are recent.
  if (in_.options.loop.wall_ms() - report_.caught_up_ms <= input_check_interval_ms) return stale_note_.clear();
  if (in_.options.loop.steady_ms() < next_input_check_ms_) return;
  const std::string cause = sql::describe_stopped_input(in_.reads, in_.admin, input_views_);
  stale_note_ = cause.empty() ? "" : "the view isn't up to date, because " + cause;
  next_input_check_ms_ = in_.options.loop.steady_ms() + input_check_interval_ms;
}

std::string committer::describe_state() const {
  if (!wait_note_.empty()) return wait_note_;
  if (!committed_.is_loaded) return "the view is reading the records that existed at its creation";
  if (!stale_note_.empty()) return stale_note_;
  if (is_behind_) return "the view hasn't caught up with its inputs for over 30 s; restart it if its lag never falls";
  if (!problem_.empty()) return "the view " + problem_;
  if (!repair_note_.empty()) return repair_note_;
  return committed_.skipped_records > 0 ? "the view has skipped bad records" : "";
}

void committer::report_if_due() {
  const std::int64_t now_ms = in_.options.loop.steady_ms();
  if (now_ms < next_report_ms_) return;
  next_report_ms_ = now_ms + report_interval_ms;
  report_.note = describe_state();
  if (report_.caught_up_ms == 0) report_.caught_up_ms = committed_.caught_up_ms;
  report_.state_bytes = in_.store.size_bytes();
  report_.is_owner = true;
  in_.options.report(report_);
}

}  // namespace moldau::views
