#include "sql/views/durable/committer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_map>

#include "sql/query/partition_reader.hpp"
#include "sql/query/view_table.hpp"
#include "sql/records/view_header.hpp"
#include "sql/views/durable/aborted_results.hpp"
#include "sql/views/durable/foreign_results.hpp"
#include "sql/views/runner/input_windows.hpp"

namespace moldau::views {
namespace {

/// A commit becomes visible in each partition separately, so the result has only one.
constexpr partition_id result_partition{0};
constexpr std::int64_t report_interval_ms = 1000;
constexpr std::int64_t input_check_interval_ms = 3000;
constexpr std::int64_t save_interval_ms = 10'000;
/// Compaction leaves the active segment alone, so it hasn't yet removed the row that a record of this age overwrote.
constexpr std::int64_t uncompacted_age_ms = 600'000;
constexpr std::size_t erased_rows_max = 20'000;
/// No key of a result, which is JSON, is this or greater.
constexpr std::string_view after_all_keys = "\xff";

/// Big-endian, so that earlier generations come first.
std::string generation_prefix(std::uint32_t generation) {
  std::string out;
  for (int shift = 24; shift >= 0; shift -= 8) out.push_back(static_cast<char>(generation >> shift));
  return out;
}

std::string held_prefix(std::uint32_t generation) {
  return generation_prefix(generation) + 'h';
}

/// A row whose types have changed must be written again, even if its JSON is the same.
std::size_t digest_row(std::string_view header, std::string_view value) {
  return (std::hash<std::string_view>()(header) * 31) + std::hash<std::string_view>()(value);
}

}  // namespace

std::string operator_prefix(std::uint32_t generation) {
  return generation_prefix(generation) + 'o';
}

error taken_over_error() {
  return {errc::producer_fenced, "another process has taken over the view, so this one has stopped"};
}

error classify_transaction_error(const client::transaction_error& why) {
  const bool is_final = why.recovery == client::recovery::give_up;
  if (why.code == errc::producer_fenced || (why.code == errc::invalid_producer_epoch && is_final))
    return taken_over_error();
  const bool is_lasting = is_final || why.code == errc::message_too_large || why.code == errc::invalid_record ||
                          why.code == errc::topic_authorization_failed;
  return {is_lasting ? why.code : errc::request_timed_out, "the view can't commit: " + why.message};
}

committer::committer(parts with, std::string header, topic_id state_topic, const progress& start)
    : in_(with),
      header_(std::move(header)),
      state_topic_(sql::view_state_topic(in_.options.name)),
      state_topic_id_(state_topic),
      committed_(start),
      held_(in_.store, held_prefix(start.generation)),
      result_end_(start.result_end),
      result_checked_(start.result_checked),
      foreign_end_(start.foreign_end),
      seen_end_(start.result_checked) {
  for (const input_topic& input : in_.view.inputs) {
    if (input.is_view) input_views_.push_back(input.name);
  }
}

result<void> committer::begin(bool has_new_definition) {
  if (has_new_definition) {
    MOLDAU_TRY(send_definition(committed_.is_loaded));
    MOLDAU_TRY(commit_transaction(committed_));
  }
  MOLDAU_TRY(check_results(committed_));
  if (in_.view.plan.key != key_kind::none) MOLDAU_TRY(overwrite_aborted_results());
  MOLDAU_TRY(erase_other_generations());
  return committed_.is_loaded ? erase_held_rows() : result<void>();
}

result<void> committer::erase_other_generations() {
  std::uint32_t next = 0;
  const bool keeps_previous = in_.previous != nullptr && !committed_.is_loaded;
  for (const std::uint32_t kept : {keeps_previous ? in_.previous->progress.generation : 0U, committed_.generation,
                                   committed_.last_generation + 1}) {
    if (next < kept) MOLDAU_TRY(erase_rows(generation_prefix(next), generation_prefix(kept)));
    next = kept + 1;
  }
  return {};
}

result<void> committer::check_results(const progress& reached) {
  const bool has_key = in_.view.plan.key != key_kind::none;
  // The first result is compared with the whole topic.
  if (has_key && !committed_.is_loaded) return {};
  MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(in_.admin, {in_.options.name, result_partition}));
  // The last marker may be on its way.
  const bool is_cut_off = range.end + 1 < result_end_;
  if (has_key && (is_cut_off || range.begin > committed_.result_begin)) {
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
  if (in_.view.plan.key == key_kind::none) {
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

void committer::complete_progress(progress& reached) const {
  reached.state_bytes = in_.store.size_bytes();
  reached.result_begin = committed_.result_begin;
  reached.result_end = result_end_;
  reached.result_checked = result_checked_;
  reached.foreign_end = foreign_end_;
  const std::int64_t period_ms = find_expiry_period_ms(in_.view);
  if (period_ms == 0) return;
  reached.expired = committed_.expired;
  reached.expiring = committed_.expiring;
  reached.expiring_ms = std::max(reached.expiring_ms, committed_.expiring_ms);
  const std::int64_t now_ms = in_.options.loop.wall_ms();
  if (now_ms - reached.expiring_ms <= period_ms) return;
  for (const auto& [partition, end] : std::exchange(reached.expiring, reached.read))
    reached.expired[partition] = std::max(end, position_in(committed_.expired, partition));
  reached.expiring_ms = now_ms;
}

result<void> committer::overwrite_aborted_results() {
  MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(in_.admin, {in_.options.name, result_partition}));
  MOLDAU_TRY_ASSIGN(const auto rows, find_aborted_results(in_.reads, range));
  for (const auto& [key, row] : rows) MOLDAU_TRY(send_result(key, row.value, row.value ? row.header : header_));
  return rows.empty() ? result<void>() : commit_transaction(committed_);
}

result<void> committer::finish() {
  if (!position_ || transaction_ || in_.store.rows().changes()->has_changes()) return {};
  return in_.store.save(*position_);
}

result<void> committer::begin_transaction() {
  if (transaction_) return {};
  auto begun = in_.producer.begin_transaction();
  if (!begun) return std::unexpected(classify_transaction_error(begun.error()));
  transaction_ = *std::move(begun);
  return {};
}

result<void> committer::abort_after(const client::transaction_error& why) {
  // A partition refuses a fenced producer as it refuses one whose transaction has timed out. The abort tells them
  // apart.
  const auto aborted =
      why.recovery == client::recovery::abort ? transaction_->abort().get() : client::transaction_result<>();
  const bool is_fenced = !aborted && classify_transaction_error(aborted.error()).code == errc::producer_fenced;
  return std::unexpected(is_fenced ? taken_over_error() : classify_transaction_error(why));
}

result<void> committer::send(const client::outgoing_record& record) {
  MOLDAU_TRY(begin_transaction());
  const auto sent = transaction_->send(record, 0);
  if (sent) return {};
  if (const auto status = transaction_->status(); !status) return abort_after(status.error());
  return fail(sent.error().code == errc::out_of_memory ? errc::request_timed_out : sent.error().code,
              fmt::format("a record for '{}' can't be written: {}", record.topic, sent.error().message));
}

result<void> committer::send_result(std::string_view key, std::optional<std::string_view> value,
                                    std::string_view types) {
  const header_view header{records::view_header_name, as_bytes(types)};
  client::outgoing_record record{.topic = in_.options.name, .partition = result_partition, .headers = {&header, 1}};
  if (in_.view.plan.key != key_kind::none) record.key = as_bytes(key);
  if (value) record.value = as_bytes(*value);
  result_end_ = result_end_ + (std::exchange(has_sent_results_, true) ? 1 : 2);
  if (++report_.records_written % 1024 == 0) report_if_due();
  return send(record);
}

result<void> committer::send_definition(bool is_loaded) {
  const std::string text = write_definition_record(in_.view, is_loaded ? nullptr : in_.previous);
  std::vector<header_view> headers = {{records::view_header_name, as_bytes(header_)}};
  if (!is_loaded) headers.push_back({sql::view_loading_header, {}});
  for (const std::string& input : input_views_) headers.push_back({sql::view_input_header, as_bytes(input)});
  return send({.topic = state_topic_,
               .partition = sql::view_definition_partition,
               .key = as_bytes(definition_key),
               .value = as_bytes(text),
               .headers = headers});
}

result<void> committer::write(std::vector<result_change> changes) {
  const bool is_held = !committed_.is_loaded && in_.view.plan.key != key_kind::none;
  const bool waits_for_commit = !input_views_.empty() && in_.view.plan.key != key_kind::none;
  for (result_change& change : changes) {
    if (!is_held && waits_for_commit) {
      unsent_.insert_or_assign(std::move(change.key), std::move(change.value));
    } else if (!is_held) {
      MOLDAU_TRY(send_result(change.key, change.value, header_));
    } else if (change.value) {
      held_.put(change.key, *change.value);
    } else {
      held_.erase(change.key);
    }
  }
  return {};
}

result<void> committer::check_skipping(const bad_record& bad) const {
  if (bad.is_valid) return fail(misfit_code, bad.message);
  if (in_.options.may_skip()) return {};
  if (bad.is_misfit)
    return fail(misfit_code,
                bad.message + "\n  if the record is wrong, the view's property errors.tolerance=all skips it");
  return fail(errc::invalid_record, bad.message +
                                        "\n  the view's property errors.tolerance=all skips such records, and "
                                        "errors.deadletterqueue.topic.name also keeps them");
}

result<void> committer::skip(const bad_record& bad) {
  ++report_.records_skipped;
  if (const std::int64_t now_ms = in_.options.loop.steady_ms(); now_ms >= next_warning_ms_) {
    next_warning_ms_ = now_ms + save_interval_ms;
    in_.options.warn("skipped: " + bad.message);
  }
  if (in_.options.dead_letter_topic.empty()) return {};
  const std::pair<std::string_view, std::string> context[] = {
      {"__connect.errors.topic", bad.partition.topic},
      {"__connect.errors.partition", std::to_string(bad.partition.partition.value())},
      {"__connect.errors.offset", std::to_string(bad.record.offset.value())},
      {"__connect.errors.connector.name", in_.options.name},
      {"__connect.errors.exception.message", bad.message}};
  std::vector<header_view> headers(bad.record.headers.begin(), bad.record.headers.end());
  for (const auto& [name, text] : context) headers.push_back({name, as_bytes(text)});
  return send(
      {.topic = in_.options.dead_letter_topic, .key = bad.record.key, .value = bad.record.value, .headers = headers});
}

result<void> committer::publish_held_rows() {
  MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(in_.admin, {in_.options.name, result_partition}));
  // The rows of the query that this one replaces.
  std::unordered_map<std::string, std::size_t> published;
  MOLDAU_TRY(sql::for_each_record(in_.reads, range, [&](const record_view& record) -> result<void> {
    const std::string key(as_text(record.key.value_or(bytes_view())));
    if (record.value) {
      published[key] = digest_row(records::find_view_header(record.headers).value_or(""), as_text(*record.value));
    } else {
      published.erase(key);
    }
    report_if_due();
    return {};
  }));
  committed_.result_begin = range.begin;
  result_end_ = result_checked_ = seen_end_ = range.end;
  result<void> sent;
  try {
    held_.walk("", after_all_keys, [&](std::string_view key, std::string_view value) {
      const auto before = published.extract(std::string(key));
      if (!before || before.mapped() != digest_row(header_, value)) sent = send_result(key, value, header_);
      return sent.has_value();
    });
  } catch (const error& why) {
    return std::unexpected(why);
  }
  MOLDAU_TRY(sent);
  for (const auto& [key, digest] : published) MOLDAU_TRY(send_result(key, std::nullopt, header_));
  return {};
}

result<void> committer::commit(const progress& reached) {
  // The limit is for one state, but a rebuild keeps the previous one until it has its first result.
  const std::uint64_t previous_bytes =
      in_.previous != nullptr && !committed_.is_loaded ? in_.previous->progress.state_bytes : 0;
  if (in_.store.size_bytes() > in_.options.state_bytes_max + previous_bytes) {
    return fail(errc::invalid_request,
                fmt::format("the view's state takes {} bytes, and view.state.max.bytes allows {}. Raise that property, "
                            "or let rows expire with a condition on now(); EXPLAIN names the state that grows",
                            in_.store.size_bytes(), in_.options.state_bytes_max));
  }
  for (const auto& [key, value] : std::exchange(unsent_, {})) MOLDAU_TRY(send_result(key, value, header_));
  if (!reached.is_loaded || committed_.is_loaded) return commit_transaction(reached);
  if (in_.view.plan.key != key_kind::none) MOLDAU_TRY(publish_held_rows());
  // The first query after a long load must not take that load for a stall.
  MOLDAU_TRY(in_.status.publish(problem_, in_.options.loop.wall_ms()));
  MOLDAU_TRY(send_definition(true));
  MOLDAU_TRY(commit_transaction(reached));
  MOLDAU_TRY(erase_other_generations());
  return erase_held_rows();
}

result<void> committer::commit_transaction(progress reached) {
  MOLDAU_TRY(in_.store.status());
  client::outgoing_record record{.topic = state_topic_, .partition = changelog_partition};
  result<void> sent;
  in_.store.rows().changes()->take([&](const streams::changelog_record& change) {
    record.key = change.key;
    record.value = change.value;
    return (sent = send(record)).has_value();
  });
  MOLDAU_TRY(sent);
  complete_progress(reached);
  const std::string text = write_progress(reached);
  record.key = as_bytes(progress_key);
  record.value = as_bytes(text);
  MOLDAU_TRY(begin_transaction());
  auto delivery = transaction_->send(record);
  if (const auto done = transaction_->commit().get(); !done) return abort_after(done.error());
  transaction_.reset();
  has_sent_results_ = false;
  MOLDAU_TRY_ASSIGN(const client::delivery last, delivery.get());
  position_ = last.offset + 1;
  committed_ = std::move(reached);
  ++report_.commits;
  const std::int64_t now_ms = in_.options.loop.steady_ms();
  if (!in_.store.needs_saving() && now_ms < next_save_ms_) return {};
  next_save_ms_ = now_ms + save_interval_ms;
  return in_.store.save(*position_);
}

result<void> committer::erase_rows(std::string from, const std::string& to) {
  while (true) {
    std::vector<std::string> keys;
    in_.store.rows().walk(as_bytes(from), as_bytes(to), [&](bytes_view key, bytes_view, std::int64_t) {
      keys.emplace_back(as_text(key));
      return keys.size() < erased_rows_max;
    });
    if (keys.empty()) return in_.store.status();
    for (const std::string& key : keys) in_.store.rows().put(as_bytes(key), std::nullopt, 0);
    MOLDAU_TRY(commit_transaction(committed_));
    report_if_due();
    from = keys.back();
  }
}

result<void> committer::erase_held_rows() {
  const std::string prefix = held_prefix(committed_.generation);
  return erase_rows(prefix, prefix + std::string(after_all_keys));
}

result<void> committer::check_own_topics() {
  for (const auto& [name, id] :
       {std::pair(in_.options.name, committed_.result_topic), {state_topic_, state_topic_id_}}) {
    MOLDAU_TRY_ASSIGN(const auto described, describe_topic(in_.admin, name));
    if (described && described->id == id) continue;
    return fail(errc::invalid_request,
                fmt::format("the view's topic '{}' was deleted. Run DROP MATERIALIZED VIEW {} DELETE TOPIC, and create "
                            "the view again",
                            name, sql::quote_name(in_.options.name)));
  }
  return {};
}

result<void> committer::check_result_policy() {
  if (in_.view.plan.key == key_kind::none) return {};
  MOLDAU_TRY_ASSIGN(const auto configs, read_topic_configs(in_.admin, in_.options.name));
  if (configs.empty() || configs.at("cleanup.policy") == "compact") return {};
  return fail(errc::invalid_request,
              fmt::format("the view's topic '{0}' needs cleanup.policy=compact, or retention removes its rows\n  run "
                          "'moldau topic alter {0} -c cleanup.policy=compact', and restart the view",
                          in_.options.name));
}

result<void> committer::observe(const progress& reached, std::uint64_t records_read) {
  report_.records_read = records_read;
  is_behind_ = in_.options.loop.wall_ms() - reached.caught_up_ms > sql::view_delay_max_ms;
  report_if_due();
  if (transaction_ || !unsent_.empty() || in_.options.loop.steady_ms() < next_check_ms_) return {};
  next_check_ms_ = in_.options.loop.steady_ms() + report_interval_ms;
  // A heartbeat would create a deleted state topic again.
  MOLDAU_TRY(check_own_topics());
  if (in_.options.loop.steady_ms() >= next_input_check_ms_) {
    // At first, the brokers may not show a policy yet that this start has set.
    if (next_input_check_ms_ != 0) MOLDAU_TRY(check_result_policy());
    const std::string cause = sql::describe_stopped_input(in_.reads, in_.admin, input_views_);
    stale_note_ = cause.empty() ? "" : "the view isn't up to date, because " + cause;
    next_input_check_ms_ = in_.options.loop.steady_ms() + input_check_interval_ms;
  }
  MOLDAU_TRY(check_results(reached));
  in_.status.refresh(reached.caught_up_ms, problem_);
  return {};
}

std::string committer::describe_state() const {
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
  report_.is_owner = true;
  in_.options.report(report_);
}

}  // namespace moldau::views
