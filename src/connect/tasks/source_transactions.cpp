#include "connect/tasks/source_transactions.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connect {
namespace {

constexpr std::int64_t transaction_retry_ms = 250;

/// Whether JSON gives the value back. The task would resume at another place otherwise.
bool survives_json(const value& what) {
  switch (what.kind()) {
    case value_kind::null:
    case value_kind::boolean:
    case value_kind::int8:
    case value_kind::int16:
    case value_kind::int32:
    case value_kind::int64:
      return true;
    case value_kind::float32:
    case value_kind::float64:
      return std::isfinite(what.number());
    case value_kind::string:
      return is_utf8(what.text());
    case value_kind::array:
      return std::ranges::all_of(what.items(), survives_json);
    case value_kind::map:
      for (std::size_t i = 0; i < what.map_size(); ++i) {
        const value& key = what.map_key(i);
        if (key.kind() != value_kind::string || !survives_json(key) || !survives_json(what.map_value(i))) return false;
      }
      return true;
    default:
      return false;
  }
}

/// A timeout of the transaction, or a fault of the brokers. A refused record or a missing right would come again.
bool is_passing_failure(const error& why) {
  return why.retriable() || why.code == errc::invalid_producer_epoch || why.code == errc::invalid_txn_state ||
         why.code == errc::transaction_abortable || why.code == errc::unknown_producer_id ||
         why.code == errc::out_of_order_sequence_number || why.code == errc::producer_fenced;
}

bool is_lasting_refusal(const error& why) {
  return why.code == errc::transactional_id_authorization_failed || why.code == errc::topic_authorization_failed ||
         why.code == errc::cluster_authorization_failed || why.code == errc::unsupported_version;
}

}  // namespace

source_transactions::source_transactions(const environment& env, task_status& status, const source_offsets& stored)
    : env_(env),
      status_(status),
      stored_(stored),
      boundary_(boundary_of(env.config)),
      interval_(boundary_interval_ms(*env.worker, env.config)) {}

void source_transactions::configure(client::producer_options& producer) const {
  make_transactional(producer, *env_.worker, env_.id, env_.config);
}

result<void> source_transactions::start(client::producer& producer) {
  MOLDAU_ASSERT(!open_);
  producer_ = &producer;
  // After an earlier producer, only the offsets topic tells where the task stands.
  may_retry_ = false;
  offsets_.clear();
  poll_requests_.clear();
  for (offset_table::entry& one : committed_.everything()) committed_.load(std::move(one.key), std::nullopt);
  {
    const std::lock_guard held(mutex_);
    requests_.clear();
  }
  MOLDAU_TRY(repeat_on_core(env_.admit, "the leader to fence the earlier tasks"));
  MOLDAU_TRY(repeat([&] { return producer.init_transactions(); }, "the transaction coordinator"));
  // A fencing for newer tasks may have come just before this producer's epoch, and missed it.
  MOLDAU_TRY(repeat_on_core(env_.admit, "the config topic"));
  MOLDAU_TRY(repeat_on_core(env_.read_offsets, "open transactions in the offsets topic"));
  while (true) {
    const auto partitions = status_.wait(producer.partitions_of(stored_.topic()), stall::brokers, "the offsets topic");
    if (partitions && !partitions->empty()) {
      offset_partitions_ = static_cast<std::int32_t>(partitions->size());
      return {};
    }
    if (!partitions && !partitions.error().retriable()) {
      return fatal(fmt::format("offsets topic {}: {}", stored_.topic(), partitions.error().message));
    }
    if (!env_.wishes->wait_ms(transaction_retry_ms)) return fail(errc::cancelled, "the task is stopping");
  }
}

result<void> source_transactions::repeat_on_core(const std::function<std::future<result<void>>()>& call,
                                                 std::string_view subject) {
  for (bool is_first = true;; is_first = false) {
    // A stall of its own kind: `wait` ends the one that it is given.
    const result<void> done = status_.wait(call(), stall::brokers, subject);
    if (done) status_.recovered(stall::commit);
    if (done || is_lasting_refusal(done.error())) return done;
    if (!is_first) status_.stalled(stall::commit, fmt::format("waiting for {}: {}", subject, done.error().message));
    if (!env_.wishes->wait_ms(transaction_retry_ms)) return done;
  }
}

result<void> source_transactions::repeat(const std::function<client::transaction_call<>()>& call,
                                         std::string_view subject) {
  while (true) {
    const auto done =
        client::transaction_call<>::flatten(status_.wait(call().nested(), stall::brokers, subject), false);
    if (done) return {};
    if (done.error().recovery != client::recovery::retry || !env_.wishes->wait_ms(transaction_retry_ms)) {
      return note_failure(done.error());
    }
    env_.say(severity::warning, fmt::format("still waiting for {}: {}", subject, done.error().message));
  }
}

std::unexpected<error> source_transactions::note_failure(const client::transaction_error& why) {
  may_retry_ = why.recovery == client::recovery::abort && is_passing_failure(why);
  env_.counts->failed_commits.fetch_add(1, std::memory_order_relaxed);
  if (why.code == errc::invalid_producer_id_mapping) {
    // The code tells the task that it needs a new producer.
    may_retry_ = true;
    return fail(why.code, "the transaction has failed: " + why.message);
  }
  if (why.code == errc::producer_fenced && !may_retry_) {
    return fatal("the task was fenced, because a newer one has started or its connector has changed: " + why.message);
  }
  return fatal("the transaction has failed: " + why.message);
}

result<void> source_transactions::begin() {
  auto begun = producer_->begin_transaction();
  if (!begun) return note_failure(begun.error());
  open_ = *std::move(begun);
  opened_at_ = env_.now();
  return {};
}

result<void> source_transactions::add(const value& partition, const value& offset) {
  if (!open_) MOLDAU_TRY(begin());
  if (partition.is_null() || offset.is_null()) return {};
  if (last_used_ >= offsets_.size() || offsets_[last_used_].first != partition) {
    last_used_ =
        static_cast<std::size_t>(std::ranges::find(offsets_, partition, &source_offset::first) - offsets_.begin());
    if (last_used_ == offsets_.size()) offsets_.emplace_back(partition, value());
  }
  offsets_[last_used_].second = offset;
  return {};
}

bool source_transactions::is_due() const {
  return boundary_ == transaction_boundary::poll ||
         (boundary_ == transaction_boundary::interval && env_.now() - opened_at_ >= interval_);
}

result<void> source_transactions::status() {
  if (!open_) return {};
  const client::transaction_result<> known = open_->status();
  if (!known) return note_failure(known.error());
  return {};
}

result<void> source_transactions::send_offsets() {
  for (const auto& [partition, offset] : offsets_) {
    // A partition is only looked up by its text, and never given back.
    if (survives_json(offset) && values::parse_json(values::to_json(partition))) continue;
    return fatal(
        fmt::format("the offset of source partition {} can't be stored unchanged as JSON, so nothing is committed",
                    values::to_json(partition)));
  }
  for (const offset_table::entry& one : stored_.to_write(offsets_)) {
    // The connector's partitioner must not spread one key's offsets, or an older one could be read last.
    const client::outgoing_record out{
        .topic = stored_.topic(),
        .partition = client::partition_of_key(client::partitioner::java, as_bytes(one.key), offset_partitions_),
        .key = as_bytes(one.key),
        .value = as_bytes(*one.bytes)};
    while (true) {
      const result<void> sent = open_->send(out, offset_tag);
      if (sent) break;
      MOLDAU_TRY(status());
      if (sent.error().code != errc::out_of_memory || env_.wishes->is_stopping()) {
        return fatal(fmt::format("an offset can't be sent to topic {}: {}", stored_.topic(), sent.error().message));
      }
      static_cast<void>(status_.wait(producer_->wait_for_room(out), stall::brokers, "the brokers to take records"));
    }
  }
  return {};
}

result<void> source_transactions::commit() {
  MOLDAU_ASSERT(open_.has_value());
  MOLDAU_TRY(send_offsets());
  MOLDAU_TRY(repeat([&] { return open_->commit(); }, "the transaction to commit"));
  open_.reset();
  status_.recovered(stall::commit);
  env_.counts->commits.fetch_add(1, std::memory_order_relaxed);
  for (offset_table::entry& one : stored_.to_write(offsets_)) committed_.load(std::move(one.key), std::move(one.bytes));
  const std::lock_guard held(mutex_);
  for (source_offset& one : std::exchange(offsets_, {})) {
    const auto same = std::ranges::find(untaken_, one.first, &source_offset::first);
    if (same != untaken_.end()) {
      same->second = std::move(one.second);
    } else {
      untaken_.push_back(std::move(one));
    }
  }
  return {};
}

result<void> source_transactions::abort(bool keep_offsets) {
  if (open_) MOLDAU_TRY(repeat([&] { return open_->abort(); }, "the transaction to abort"));
  open_.reset();
  may_retry_ = false;
  // The reports of the discarded records come before those of the next transaction are counted.
  MOLDAU_TRY(status_.wait(producer_->flush(), stall::brokers, "the transaction to abort"));
  if (keep_offsets) return begin();
  offsets_.clear();
  poll_requests_.clear();
  const std::lock_guard held(mutex_);
  requests_.clear();
  return {};
}

value source_transactions::find(const value& partition) const {
  value found = committed_.find(env_.id.connector, partition);
  return found.is_null() ? stored_.find(partition) : found;
}

std::vector<source_offset> source_transactions::take_committed() {
  const std::lock_guard held(mutex_);
  return std::exchange(untaken_, {});
}

void source_transactions::request(transaction_end how, std::int64_t record_index) {
  if (!is_ended_by_task()) return;
  const std::lock_guard held(mutex_);
  transaction_end& known = requests_.try_emplace(record_index < 0 ? INT64_MAX : record_index, how).first->second;
  if (how == transaction_end::abort) known = how;
}

void source_transactions::take_requests() {
  const std::lock_guard held(mutex_);
  poll_requests_ = std::exchange(requests_, {});
}

std::optional<transaction_end> source_transactions::request_after(std::int64_t record_index) {
  if (poll_requests_.empty() || poll_requests_.begin()->first != record_index) return std::nullopt;
  return poll_requests_.extract(poll_requests_.begin()).mapped();
}

std::optional<transaction_end> source_transactions::last_request() {
  const auto left = std::exchange(poll_requests_, {});
  if (left.empty()) return std::nullopt;
  return left.begin()->second;
}

}  // namespace moldau::connect
