#include "streams/runtime/live/sender.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <set>
#include <utility>

#include "core/base/assert.hpp"
#include "moldau/streams/steps.hpp"
#include "streams/runtime/task/failures.hpp"

namespace moldau::streams {
namespace {

/// Whether the record itself is the reason, so that others may succeed.
bool blames_record(errc code) {
  return code == errc::message_too_large || code == errc::record_list_too_large || code == errc::invalid_record ||
         code == errc::invalid_timestamp;
}

std::string_view refusal_advice(errc code) {
  if (code == errc::invalid_timestamp) {
    return "; raise the topic's message.timestamp.after.max.ms or message.timestamp.before.max.ms";
  }
  return code == errc::invalid_record ? ""
                                      : "; raise the topic's max.message.bytes and the producer's max.request.size";
}

}  // namespace

sender::sender(client::producer_options producer, rt::world& home, const application_options& options,
               record_counts& counts, std::function<bool()> may_write)
    : producer_options_(std::move(producer)),
      home_(home),
      options_(options),
      counts_(counts),
      may_write_(std::move(may_write)),
      keeps_copies_(!is_transactional() && options.on_write_error.fixed() != on_error::fail),
      change_bytes_max_(options.state_memory_bytes / 16 / std::max<std::size_t>(options.threads, 1)),
      is_ready_(!is_transactional()) {
  // A blocked thread couldn't watch its session.
  producer_options_.when_full = client::when_full::fail;
  producer_options_.on_delivery = [this](const client::delivery_report& report) { take_report(report); };
}

result<std::unique_ptr<sender>> sender::make(client::producer_options producer, rt::world& home,
                                             const application_options& options, record_counts& counts,
                                             std::function<bool()> may_write) {
  std::unique_ptr<sender> out(new sender(std::move(producer), home, options, counts, std::move(may_write)));
  MOLDAU_TRY_ASSIGN(out->producer_, client::producer::make(out->producer_options_));
  return out;
}

rt::task<result<void>> sender::prepare(std::stop_token stop) {
  MOLDAU_ASSERT(!is_ready_ && !transaction_);
  if (needs_new_producer_) {
    static_cast<void>(co_await producer_->close(1));
    MOLDAU_CO_TRY_ASSIGN(producer_, client::producer::make(producer_options_));
    needs_new_producer_ = false;
  }
  const client::transaction_result<> done = co_await producer_->init_transactions().stopped_by(stop);
  is_ready_ = done.has_value();
  if (done) co_return result<void>();
  needs_new_producer_ = done.error().recovery != client::recovery::retry;
  co_return fail(done.error().code, "transactions can't be initialised: " + done.error().message);
}

result<void> sender::open_transaction() {
  if (transaction_) return {};
  MOLDAU_ASSERT(is_ready_);
  MOLDAU_TRY_ASSIGN(transaction_, producer_->begin_transaction());
  journal_.clear();
  renewal_time_ = home_.now() + (std::chrono::milliseconds(producer_options_.transaction_timeout_ms) * 3 / 4);
  return {};
}

bool sender::is_transaction_large() const {
  constexpr std::size_t journal_bytes_max = std::size_t{32} << 20U;
  return transaction_ && journal_.size_bytes() >= journal_bytes_max;
}

rt::task<result<void>> sender::renew_expiring_transaction(std::stop_token stop) {
  if (failure_ || !is_transaction_expiring()) co_return status();
  // The reports of refused records come first: those would be refused again.
  MOLDAU_CO_TRY(co_await wait_for_reports());
  if (has_refusals_) co_return result<void>();
  MOLDAU_ASSERT(records_.size() == waiting_);
  std::deque<tracked_record> results;
  journal_.for_each([&](const client::outgoing_record& record) {
    results.push_back(
        {.node = "a repeated transaction", .copy = std::make_unique<kept_record>(record), .is_repeated = true});
  });
  // A new producer ends the transaction, whether or not the brokers have done so.
  transaction_.reset();
  is_ready_ = false;
  needs_new_producer_ = true;
  if (result<void> prepared = co_await prepare(std::move(stop)); !prepared) abort(std::move(prepared).error());
  MOLDAU_CO_TRY(status());
  waiting_ += results.size();
  records_.insert(records_.begin(), std::make_move_iterator(results.begin()), std::make_move_iterator(results.end()));
  co_return result<void>();
}

result<void> sender::hand_over(const client::outgoing_record& record, std::uint64_t tag,
                               const tracked_record& tracked) {
  if (!is_transactional()) return producer_->send(record, tag);
  result<void> sent = open_transaction();
  if (sent) sent = transaction_->send(record, tag);
  if (sent && tracked.changelog_end == nullptr) journal_.add(record);
  if (!sent && (!transaction_ || !transaction_->status())) {
    abort({sent.error().code, "the transaction has failed: " + sent.error().message});
  }
  return sent;
}

rt::task<result<void>> sender::commit(client::group_offsets offsets, std::stop_token stop) {
  MOLDAU_CO_TRY(status());
  MOLDAU_ASSERT(is_idle() && !offsets.offsets.empty());
  MOLDAU_CO_TRY(open_transaction());
  client::transaction_result<> done = transaction_->add_offsets(std::move(offsets));
  if (done) done = co_await transaction_->commit().stopped_by(stop);
  if (!done) {
    const client::transaction_error& why = done.error();
    co_return fail(stop.stop_requested() ? errc::timed_out : why.code,
                   fmt::format("{}: {}",
                               why.outcome_unknown ? "it is unknown whether the transaction was committed"
                                                   : "the transaction can't be committed",
                               why.message));
  }
  transaction_.reset();
  co_return result<void>();
}

result<void> sender::status() const {
  if (failure_) return std::unexpected(*failure_);
  return {};
}

result<void> sender::add(const client::outgoing_record& record, tracked_record tracked) {
  // The next flush fails anyway.
  if (failure_) return {};
  // A watermark must not overtake the updates before it.
  if (tracked.is_regrouped ? !is_transactional() : !held_.empty() && regrouped_topics_.contains(record.topic)) {
    if (!regrouped_topics_.contains(record.topic)) regrouped_topics_.emplace(record.topic);
    tracked.copy = std::make_unique<kept_record>(record);
    held_.push_back(std::move(tracked));
    return {};
  }
  // A slow step's result waits for `renew_expiring_transaction`.
  if (waiting_ == 0 && !tracked.needs_lookup && (tracked.changelog_end != nullptr || !is_transaction_expiring())) {
    result<void> sent = hand_over(record, first_tag_ + records_.size(), tracked);
    if (failure_) return {};
    if (sent) {
      tracked.state = progress::in_flight;
    } else if (blames_record(sent.error().code)) {
      return sent;
    } else if (sent.error().code != errc::out_of_memory) {
      abort(std::move(sent).error());
      return {};
    }
  }
  const bool waits = tracked.state == progress::waiting;
  if (waits || (keeps_copies_ && tracked.changelog_end == nullptr))
    tracked.copy = std::make_unique<kept_record>(record);
  ++(waits ? waiting_ : in_flight_);
  records_.push_back(std::move(tracked));
  return {};
}

result<void> sender::send(const client::outgoing_record& record) {
  return add(record, {});
}

sender::tracked_record sender::track_result(std::string_view node) const {
  tracked_record tracked{.node = node, .source = source_};
  if (source_batch_ != nullptr) tracked.source_batch = *source_batch_;
  if (stored_ != nullptr && options_.on_write_error.fixed().value_or(on_error::dead_letter) == on_error::dead_letter) {
    const record_view& bytes = stored_->bytes;
    tracked.stored = std::make_unique<kept_record>(client::outgoing_record{.topic = stored_->store,
                                                                           .key = bytes.key,
                                                                           .value = bytes.value,
                                                                           .headers = bytes.headers,
                                                                           .timestamp_ms = bytes.timestamp_ms});
  }
  return tracked;
}

result<void> sender::send_result(const client::outgoing_record& record, std::string_view node) {
  return add(record, track_result(node));
}

result<void> sender::send_regrouped(const client::outgoing_record& record, std::string_view node) {
  const result<void> sent = add(record, {.node = node, .is_regrouped = true});
  if (!sent) {
    tracked_record refused{.node = node, .is_regrouped = true};
    take_failure(refused, record.topic, sent.error());
  }
  return {};
}

void sender::release_regrouped() {
  waiting_ += held_.size();
  for (tracked_record& each : std::exchange(held_, {})) records_.push_back(std::move(each));
}

result<void> sender::send_routed(const client::outgoing_record& record, std::string_view node,
                                 std::optional<bytes_view> partition_key) {
  tracked_record tracked = track_result(node);
  client::outgoing_record placed = record;
  if (const auto known = routed_partitions_.find(record.topic); known == routed_partitions_.end()) {
    tracked.needs_lookup = true;
    if (partition_key) tracked.partition_key = std::make_unique<std::string>(as_text(*partition_key));
  } else if (partition_key) {
    placed.partition = partition_of_key(*partition_key, known->second);
  }
  return add(placed, std::move(tracked));
}

void sender::send_change(const client::outgoing_record& record, std::int64_t& end) {
  if (!check_session()) return;
  change_bytes_ +=
      sizeof(tracked_record) + record.key.value_or(bytes_view()).size() + record.value.value_or(bytes_view()).size();
  const result<void> sent = add(record, {.changelog_end = &end, .lowest_offset = end});
  if (sent) return;
  tracked_record refused{.changelog_end = &end};
  take_failure(refused, record.topic, sent.error());
}

bool sender::check_session() {
  if (may_write_()) return true;
  abort({errc::unknown_member_id, "the session in the group may have expired"});
  return false;
}

void sender::abort(error why) {
  if (failure_) return;
  failure_ = std::move(why);
  static_cast<void>(producer_->purge({.waiting = true, .in_flight = true}));
  lookups_.request_stop();
}

void sender::take_report(const client::delivery_report& report) {
  // Ignore reports about discarded records.
  if (report.tag < first_tag_ || report.tag - first_tag_ >= records_.size()) return;
  tracked_record& record = records_[report.tag - first_tag_];
  --in_flight_;
  if (record.copy && report.partition.value() >= 0) record.copy->partition = report.partition;
  if (report.error != nullptr) return take_failure(record, report.topic, *report.error);
  record.state = progress::written;
  if (record.changelog_end != nullptr) {
    if (report.offset.value() >= 0 && report.offset.value() < record.lowest_offset) {
      lost_changelog_ = {std::string(report.topic), report.partition};
      abort({errc::offset_out_of_range,
             fmt::format("the changelog {} has lost rows, because it was deleted or truncated: a row went to offset {} "
                         "of partition {}, which had reached offset {}",
                         report.topic, report.offset.value(), report.partition.value(), record.lowest_offset)});
    }
    *record.changelog_end = std::max(*record.changelog_end, report.offset.value() + 1);
  } else if (!record.is_repeated) {
    ++counts_.written;
  }
  while (!records_.empty() && records_.front().state == progress::written) {
    records_.pop_front();
    ++first_tag_;
  }
}

void sender::take_failure(tracked_record& record, std::string_view topic, const error& why) {
  // A refused batch leaves a gap in a transaction's sequence numbers. The refusal is the error to report.
  const bool is_cancelled = why.code == errc::cancelled ||
                            (why.code == errc::out_of_order_sequence_number && has_refusals_ && is_transactional());
  record.state = is_cancelled ? progress::cancelled : progress::refused;
  if (failure_) return;
  if (is_cancelled) {
    has_refusals_ = true;
  } else if (!blames_record(why.code)) {
    const errc code = why.code == errc::out_of_memory ? errc::timed_out : why.code;
    abort({code, fmt::format("topic {} takes no records: {}", topic, why.message)});
  } else if (record.changelog_end != nullptr) {
    // Going on would leave a row in the store that its changelog lacks.
    abort(
        {why.code, fmt::format("the changelog {} refuses a row: {}{}", topic, why.message, refusal_advice(why.code))});
  } else if (record.is_regrouped) {
    abort({why.code, fmt::format("topic {} refuses an update of a regrouped table, which no handler can skip, because "
                                 "the aggregate would go wrong: {}{}",
                                 topic, why.message, refusal_advice(why.code))});
  } else if (record.node.empty()) {
    abort({why.code, fmt::format("the dead-letter topic {} refuses a record: {}", topic, why.message)});
  } else {
    record.refusal = std::make_unique<error>(error{why.code, fmt::format("no record for {}: {}", topic, why.message)});
    has_refusals_ = true;
  }
}

rt::task<result<void>> sender::wait_for_reports() {
  // The producer's flush doesn't wait for a thread that was too busy to take its reports.
  while (in_flight_ > 0 && !failure_) MOLDAU_CO_TRY(co_await producer_->flush());
  co_return status();
}

rt::task<result<void>> sender::look_up_topic() {
  const std::string topic = records_[records_.size() - waiting_].copy->topic();
  if (!routed_partitions_.contains(topic)) {
    const auto found = co_await producer_->partitions_of(topic).stopped_by(lookups_.get_token());
    MOLDAU_CO_TRY(status());
    if (found && !found->empty()) {
      routed_partitions_[topic] = static_cast<std::int32_t>(found->size());
    } else if (found) {
      abort({errc::leader_not_available, fmt::format("topic {} has no partitions yet", topic)});
    } else if (const error& why = found.error(); why.code != errc::unknown_topic_or_partition) {
      abort({why.code, fmt::format("topic {} can't be looked up: {}", topic, why.message)});
    }
    MOLDAU_CO_TRY(status());
  }
  const auto next = records_.end() - static_cast<std::ptrdiff_t>(waiting_);
  if (const auto known = routed_partitions_.find(topic); known != routed_partitions_.end()) {
    next->needs_lookup = false;
    if (next->partition_key) next->copy->partition = partition_of_key(as_bytes(*next->partition_key), known->second);
    co_return result<void>();
  }
  // Waiting records have no tags yet, so the others' tags stay right.
  tracked_record missing = std::move(*next);
  records_.erase(next);
  --waiting_;
  // The code isn't a retriable one: processing the record again would choose the same topic.
  missing.refusal = std::make_unique<error>(
      error{errc::invalid_topic_exception, fmt::format("no record for {}: the topic doesn't exist", topic)});
  if (result<void> decided = ask_about(missing); !decided) abort(std::move(decided).error());
  co_return status();
}

rt::task<result<void>> sender::send_waiting() {
  std::vector<header_view> headers;
  while (waiting_ > 0) {
    // Reports remove only written records, so this one stays where it is.
    tracked_record& next = records_[records_.size() - waiting_];
    if (next.needs_lookup) {
      MOLDAU_CO_TRY(status());
      MOLDAU_CO_TRY(co_await look_up_topic());
      continue;
    }
    const bool is_isolated = next.is_isolated;
    if (is_isolated) MOLDAU_CO_TRY(co_await wait_for_reports());
    if (!check_session() || failure_) co_return status();
    const client::outgoing_record record = next.copy->view(headers);
    const result<void> sent = hand_over(record, first_tag_ + records_.size() - waiting_, next);
    if (!sent && sent.error().code == errc::out_of_memory) {
      const result<void> room = co_await producer_->wait_for_room(record);
      if (!room) take_failure(next, record.topic, room.error());
      MOLDAU_CO_TRY(status());
      continue;
    }
    --waiting_;
    if (!sent) {
      take_failure(next, record.topic, sent.error());
      continue;
    }
    next.state = progress::in_flight;
    ++in_flight_;
    if (is_isolated) MOLDAU_CO_TRY(co_await wait_for_reports());
  }
  co_return status();
}

rt::task<result<void>> sender::catch_up() {
  MOLDAU_CO_TRY(co_await send_waiting());
  if (is_blocked()) co_return co_await flush();
  co_return result<void>();
}

rt::task<result<void>> sender::flush() {
  change_bytes_ = 0;
  while (!records_.empty()) {
    MOLDAU_CO_TRY(co_await send_waiting());
    MOLDAU_CO_TRY(co_await wait_for_reports());
    if (!has_refusals_) break;
    if (result<void> resolved = resolve_refusals(); !resolved) abort(std::move(resolved).error());
  }
  MOLDAU_CO_TRY(status());
  MOLDAU_ASSERT(records_.empty() && waiting_ == 0 && in_flight_ == 0);
  co_return result<void>();
}

result<void> sender::ask_about(const tracked_record& refused) {
  failed_record record{.at = failed_step::write, .node = refused.node, .why = *refused.refusal};
  if (refused.source != nullptr) {
    record.topic = refused.source_batch->topic();
    record.partition = refused.source_batch->partition();
    record.offset = refused.source->offset;
  }
  if (is_transactional() && !refused.needs_lookup) {
    return fail(record.why.code, fmt::format("{}; with exactly-once, no handler can skip a refused record{}",
                                             describe(record), refusal_advice(record.why.code)));
  }
  on_error decided = on_error::fail;
  try {
    decided = ask_handler(options_, record, counts_);
  } catch (...) {
    record.why.message += "; the error handler failed too: " + current_exception_text();
  }
  if (decided == on_error::fail) return fail(record.why.code, describe(record));
  if (decided == on_error::skip) return {};
  if (!refused.stored) return send_dead_letter(*this, options_.dead_letter_topic, record, refused.source);
  std::vector<header_view> headers;
  const client::outgoing_record kept = refused.stored->view(headers);
  const record_view stored{
      .timestamp_ms = kept.timestamp_ms.value_or(-1), .key = kept.key, .value = kept.value, .headers = kept.headers};
  return send_dead_letter(*this, options_.dead_letter_topic, record, &stored, kept.topic);
}

/// A refusal hits the whole batch. Its other records are sent again, and so is every later record of their partition:
/// duplicates are allowed, but an older result must not end up behind a newer one.
result<void> sender::resolve_refusals() {
  MOLDAU_ASSERT(waiting_ == 0 && in_flight_ == 0);
  has_refusals_ = false;
  const auto is_refused = [](const tracked_record& each) { return each.state == progress::refused; };
  const auto first_refused = std::ranges::find_if(records_, is_refused);
  if (first_refused == records_.end()) {
    if (transaction_) MOLDAU_TRY(transaction_->status());
    return fail(errc::timed_out, "the producer gave up records without a reason");
  }
  if (!keeps_copies_) return ask_about(*first_refused);

  const auto partition_of = [](const tracked_record& each) {
    return topic_partition{each.copy->topic(), each.copy->partition.value_or(partition_id(-1))};
  };
  std::map<topic_partition, std::size_t> refusals;
  for (const tracked_record& each : records_) {
    // Results are flushed before the changelogs are sent.
    MOLDAU_ASSERT(each.copy != nullptr);
    if (is_refused(each)) ++refusals[partition_of(each)];
  }
  first_tag_ += records_.size();
  std::set<topic_partition> repeated;
  std::vector<tracked_record> refused;
  for (tracked_record& each : std::exchange(records_, {})) {
    const topic_partition partition = partition_of(each);
    if (each.state == progress::written && !repeated.contains(partition)) continue;
    // Brokers don't always say which record of a batch they refuse. The producer splits batches that are too large.
    if (is_refused(each) &&
        (each.is_isolated || refusals[partition] == 1 || each.refusal->code == errc::message_too_large)) {
      refused.push_back(std::move(each));
      continue;
    }
    repeated.insert(partition);
    each.is_isolated = is_refused(each);
    each.state = progress::waiting;
    records_.push_back(std::move(each));
    ++waiting_;
  }
  for (const tracked_record& each : refused) MOLDAU_TRY(ask_about(each));
  return {};
}

rt::task<void> sender::discard() {
  first_tag_ += records_.size();
  records_.clear();
  held_.clear();
  waiting_ = in_flight_ = change_bytes_ = 0;
  has_refusals_ = false;
  routed_partitions_.clear();
  if (is_transactional()) {
    // A new producer recovers from every kind of error alike: a fenced id, a timeout, an unknown outcome.
    transaction_.reset();
    is_ready_ = false;
    needs_new_producer_ = true;
  }
  static_cast<void>(co_await producer_->purge({.waiting = true, .in_flight = true}));
  failure_.reset();
  lookups_ = std::stop_source();
}

result<std::int32_t> sender::partitions_of(std::string_view topic) {
  const auto found = partitions_->find(topic);
  // Tasks start only after `learn_partitions`.
  MOLDAU_ASSERT(found != partitions_->end());
  return found->second;
}

rt::task<result<void>> sender::learn_partitions(std::vector<std::string> topics, std::stop_token stop) {
  for (const std::string& topic : topics) {
    MOLDAU_CO_TRY_ASSIGN(const std::vector<partition_id> all,
                         co_await producer_->partitions_of(topic).stopped_by(stop));
    (*partitions_)[topic] = static_cast<std::int32_t>(all.size());
  }
  co_return result<void>();
}

void sender::refresh_partitions() {
  routed_partitions_.clear();
  for (const auto& entry : *partitions_) {
    producer_->partitions_of(entry.first).then([known = partitions_, topic = entry.first](const auto& all) {
      if (all && !all->empty()) (*known)[topic] = static_cast<std::int32_t>(all->size());
    });
  }
}

rt::task<void> sender::close(std::int64_t within_ms) {
  held_.clear();
  transaction_.reset();
  static_cast<void>(co_await producer_->close(within_ms));
}

}  // namespace moldau::streams
