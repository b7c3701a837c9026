#include "sql/views/durable/committer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_map>

#include "core/base/assert.hpp"
#include "sql/query/partition_reader.hpp"
#include "sql/query/view_table.hpp"
#include "sql/records/view_header.hpp"
#include "sql/views/runner/input_windows.hpp"

namespace moldau::views {
namespace {

constexpr std::int64_t save_interval_ms = 10'000;
constexpr std::size_t erased_rows_max = 20'000;
/// No key of a result, which is JSON, is this or greater.
constexpr std::string_view after_all_keys = "\xff";
/// No row is this text, because each is a JSON object.
constexpr std::string_view held_tombstone = "null";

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
      seen_end_(start.result_checked),
      settings_(in_.admin, in_.options.name, in_.view, in_.options.warn),
      retention_ms_(start.retention_ms),
      compacted_ms_(start.compacted_ms != 0 ? start.compacted_ms : in_.options.loop.wall_ms()),
      deleted_ms_(start.deleted_ms) {
  for (const input_topic& input : in_.view.inputs) {
    if (input.is_view) input_views_.push_back(input.name);
  }
}

void committer::enter(phase next) {
  using enum phase;
  const bool is_running = phase_ == loading || phase_ == following || phase_ == holding;
  MOLDAU_ASSERT(next == finished    ? is_running
                : next == following ? phase_ != following && phase_ != finished
                : next == holding   ? has_key() && (phase_ == starting || phase_ == following)
                                    : next == loading && phase_ == starting);
  // A row of an open transaction would become visible in the wrong phase.
  MOLDAU_ASSERT(next == finished || !has_sent_results_);
  phase_ = next;
}

result<void> committer::begin(bool has_new_definition) {
  MOLDAU_ASSERT(phase_ == phase::starting);
  if (has_new_definition) {
    MOLDAU_TRY(send_definition(committed_.is_loaded));
    MOLDAU_TRY(commit_transaction(committed_));
  }
  MOLDAU_TRY(update_settings());
  if (!committed_.is_loaded) MOLDAU_TRY(delete_earlier_rows());
  MOLDAU_TRY(check_results(committed_));
  if (has_key()) MOLDAU_TRY(overwrite_aborted_results());
  MOLDAU_TRY(erase_other_generations());
  // An import that a crash has ended starts over.
  if (committed_.needs_import)
    MOLDAU_TRY(erase_rows(generation_prefix(committed_.generation), generation_prefix(committed_.generation + 1)));
  enter(!committed_.is_loaded                ? phase::loading
        : committed_.is_partial && has_key() ? phase::holding
                                             : phase::following);
  return phase_ == phase::following ? erase_held_rows() : result<void>();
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

void committer::complete_progress(progress& reached) const {
  reached.state_bytes = in_.store.size_bytes();
  reached.result_begin = committed_.result_begin;
  reached.result_end = result_end_;
  reached.result_checked = result_checked_;
  reached.foreign_end = foreign_end_;
  reached.retention_ms = retention_ms_;
  reached.compacted_ms = compacted_ms_;
  reached.deleted_ms = deleted_ms_;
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

result<void> committer::finish() {
  enter(phase::finished);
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
  MOLDAU_TRY(begin_transaction());
  if (has_sent_results_) MOLDAU_TRY(send(last_result({records::view_header_name, as_bytes(last_types_)})));
  last_key_ = key;
  last_value_ = value.value_or("");
  last_types_ = types;
  is_last_tombstone_ = !value;
  has_sent_deletion_ |= !value;
  result_end_ = result_end_ + (std::exchange(has_sent_results_, true) ? 1 : 2);
  if (++report_.records_written % 1024 == 0) report_if_due();
  return {};
}

client::outgoing_record committer::last_result(const header_view& types) const {
  client::outgoing_record record{.topic = in_.options.name, .partition = result_partition, .headers = {&types, 1}};
  if (has_key()) record.key = as_bytes(last_key_);
  if (!is_last_tombstone_) record.value = as_bytes(last_value_);
  return record;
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
  MOLDAU_ASSERT(phase_ != phase::starting && phase_ != phase::finished);
  for (const result_change& change : changes) {
    if (phase_ == phase::following || !has_key()) {
      MOLDAU_TRY(send_result(change.key, change.value, header_));
    } else if (change.value || phase_ == phase::holding) {
      held_.put(change.key, change.value ? std::string_view(*change.value) : held_tombstone);
    } else {
      held_.erase(change.key);
    }
  }
  return {};
}

result<void> committer::hold(std::vector<result_change> changes) {
  if (phase_ != phase::holding) enter(phase::holding);
  return write(std::move(changes));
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

result<void> committer::publish_held_changes() {
  result<void> sent;
  try {
    held_.walk("", after_all_keys, [&](std::string_view key, std::string_view value) {
      sent = send_result(key, value == held_tombstone ? std::nullopt : std::optional(value), header_);
      return sent.has_value();
    });
  } catch (const error& why) {
    return std::unexpected(why);
  }
  return sent;
}

result<void> committer::commit(const progress& reached) {
  MOLDAU_ASSERT(phase_ != phase::starting && phase_ != phase::finished);
  MOLDAU_ASSERT(phase_ == phase::loading ||
                (reached.is_loaded && (!reached.is_partial || !has_key() || phase_ == phase::holding)));
  // The limit is for one state, but a rebuild keeps the previous one until it has its first result.
  const std::uint64_t previous_bytes =
      in_.previous != nullptr && !committed_.is_loaded ? in_.previous->progress.state_bytes : 0;
  if (in_.store.size_bytes() > in_.options.state_bytes_max + previous_bytes) {
    return fail(errc::invalid_request,
                fmt::format("the view's state takes {} bytes, and view.state.max.bytes allows {}. Raise that property, "
                            "or let rows expire with a condition on now(); EXPLAIN names the state that grows",
                            in_.store.size_bytes(), in_.options.state_bytes_max));
  }
  if (phase_ == phase::following || !reached.is_loaded || reached.is_partial) return commit_transaction(reached);
  const bool is_first = phase_ == phase::loading;
  if (has_key()) MOLDAU_TRY(is_first ? publish_held_rows() : publish_held_changes());
  if (is_first) {
    // The first query after a long load must not take that load for a stall.
    MOLDAU_TRY(in_.status.publish(problem_, in_.options.loop.wall_ms()));
    MOLDAU_TRY(send_definition(true));
  }
  MOLDAU_TRY(commit_transaction(reached));
  enter(phase::following);
  if (is_first) MOLDAU_TRY(erase_other_generations());
  return erase_held_rows();
}

void committer::announce(const cut& reached) {
  MOLDAU_ASSERT(phase_ == phase::following && !has_sent_results_);
  report_.caught_up_ms = reached.caught_up_ms;
  cut own = reached;
  own.rows_begin = committed_.rows_begin;
  own.read[{in_.options.name, result_partition}] = std::max(published_end_, result_end_);
  own.views.insert(in_.options.name);
  in_.status.announce(write_cut(own), problem_);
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
  if (has_sent_results_) {
    const std::int64_t wall_ms = in_.options.loop.wall_ms();
    if (wall_ms - deleted_ms_ > settings_.compaction_lag_ms()) deleted_ms_ = 0;
    if (std::exchange(has_sent_deletion_, false)) deleted_ms_ = wall_ms;
  }
  complete_progress(reached);
  const std::string text = write_progress(reached);
  record.key = as_bytes(progress_key);
  record.value = as_bytes(text);
  MOLDAU_TRY(begin_transaction());
  std::optional<async<client::delivery>> result_delivery;
  if (has_sent_results_)
    result_delivery = transaction_->send(last_result({records::view_header_name, as_bytes(last_types_)}));
  auto delivery = transaction_->send(record);
  if (const auto done = transaction_->commit().get(); !done) return abort_after(done.error());
  transaction_.reset();
  has_sent_results_ = false;
  if (result_delivery) {
    MOLDAU_TRY_ASSIGN(const client::delivery last_row, result_delivery->get());
    published_end_ = last_row.offset + 2;
  }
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

}  // namespace moldau::views
