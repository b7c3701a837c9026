// The coordinator's log, timers and markers. The clients' requests are in transaction_requests.cpp.
#include "server/coord/transaction_coordinator.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace moldau::coord {
namespace {

/// The pause before a refused write of the coordinator's own is tried again.
constexpr std::int64_t transaction_write_backoff_ms = 100;

/// A write that failed may still be committed, so the client must never hear an error that sounds final.
errc transaction_write_error(errc why) {
  switch (why) {
    case errc::none:
    case errc::not_coordinator:
      return why;
    case errc::not_leader_or_follower:
    case errc::kafka_storage_error:
      return errc::not_coordinator;
    case errc::record_list_too_large:
      // This one was never appended.
      return errc::unknown_server_error;
    default:
      return errc::coordinator_not_available;
  }
}

}  // namespace

transaction_coordinator::transaction_coordinator(transaction_options options, runtime::appender append,
                                                 base::logger log)
    : options_(std::move(options)),
      log_(log),
      runtime_(*this, std::move(append), {.commit_timeout_ms = options_.commit_timeout_ms}) {}

void transaction_coordinator::apply(bytes_view key, std::optional<bytes_view> value, record_place place) {
  const auto skip = [&](const error& why) {
    log_.error("the record at offset {} of the transaction log is skipped: {}", place.offset.value(), why.message);
  };
  const auto id = decode_transaction_key(key);
  if (!id) return skip(id.error());
  auto known = entries_.find(*id);
  bool is_open = false;
  if (value) {
    auto metadata = decode_transaction_value(*value);
    if (!metadata) return skip(metadata.error());
    if (known == entries_.end()) known = entries_.try_emplace(std::string(*id)).first;
    known->second.metadata = *std::move(metadata);
    known->second.record_offset = place.offset;
    is_open = known->second.metadata.is_open();
  } else if (known != entries_.end()) {
    MOLDAU_ASSERT(known->second.parked.empty());
    entries_.erase(known);
  }
  const auto listed = open_.find(*id);
  if (is_open == (listed != open_.end())) return;
  if (is_open) {
    open_.emplace(*id);
  } else {
    open_.erase(listed);
  }
  if (is_active_) options_.on_open_changed(is_open ? 1 : -1);
}

void transaction_coordinator::set_time(instant now) {
  now_ = now;
  runtime_.set_time(now.monotonic_ms);
}

transaction_coordinator::entry* transaction_coordinator::entry_of(std::string_view transactional_id) {
  const auto found = entries_.find(transactional_id);
  return found == entries_.end() ? nullptr : &found->second;
}

const transaction_metadata* transaction_coordinator::find(std::string_view transactional_id) const {
  const auto found = entries_.find(transactional_id);
  return found == entries_.end() ? nullptr : &found->second.metadata;
}

void transaction_coordinator::for_each(
    const std::function<void(const std::string&, const transaction_metadata&)>& visit) const {
  for (const auto& [id, one] : entries_) visit(id, one.metadata);
}

void transaction_coordinator::loaded(instant now) {
  set_time(now);
  is_active_ = true;
  for (const auto& [id, one] : entries_) committed_end_ = std::max(committed_end_, one.record_offset + 1);
  options_.on_open_changed(static_cast<std::int64_t>(open_.size()));
  for (const std::string& id : open_) {
    if (find(id)->is_prepared()) start_markers(id);
  }
  // Coordinators may change more often than the checks come round.
  abort_timed_out();
  expire_ids();
  schedule_checks();
}

void transaction_coordinator::resign() {
  if (!std::exchange(is_active_, false)) return;
  options_.on_open_changed(-static_cast<std::int64_t>(open_.size()));
  timers_.clear();
  decisions_.clear();
  for (const std::string& id : open_) unpark(*entry_of(id), errc::not_coordinator);
}

void transaction_coordinator::unload() {
  resign();
  runtime_.fail(errc::not_coordinator);
}

errc transaction_coordinator::append(std::vector<record> records) {
  MOLDAU_ASSERT(is_active_ && !runtime_.has_gathered());
  errc error = errc::none;
  append_error_ = &error;
  // The callback runs inside these two calls only if the append fails. Replies wait by `when_committed`.
  runtime_.write(std::move(records), {.atomic = false}, [this](errc why) {
    if (append_error_ != nullptr) *append_error_ = why;
  });
  runtime_.flush();
  append_error_ = nullptr;
  schedule_checks();
  return transaction_write_error(error);
}

errc transaction_coordinator::store(std::string_view transactional_id, transaction_metadata next) {
  next.updated_ms = now_.wall_ms;
  return append({{encode_transaction_key(transactional_id), encode_transaction_value(next, options_.feature_level())}});
}

void transaction_coordinator::when_committed(const entry* of, runtime::callback done) {
  if (of != nullptr && of->record_offset < committed_end_) return done(errc::none);
  // Without an entry, a tombstone may be under way.
  runtime_.after_writes([done = std::move(done)](errc why) mutable { done(transaction_write_error(why)); });
}

void transaction_coordinator::respond(const entry* of, producer_result outcome, reply<producer_result> done) {
  when_committed(of, [outcome, done = std::move(done)](errc why) mutable {
    done(why == errc::none ? outcome : producer_result{.error = why, .producer = {}});
  });
}

void transaction_coordinator::respond(const entry* of, errc outcome, reply<errc> done) {
  when_committed(of, [outcome, done = std::move(done)](errc why) mutable { done(why == errc::none ? outcome : why); });
}

void transaction_coordinator::park(std::string_view transactional_id, entry& of, parked_request request) {
  MOLDAU_ASSERT(of.metadata.is_prepared());
  if (now_.monotonic_ms >= of.parks_until_ms) return request(errc::concurrent_transactions);
  of.parked.push_back(std::move(request));
  timers_.set({timer_kind::unpark, std::string(transactional_id)}, of.parks_until_ms);
}

void transaction_coordinator::unpark(entry& of, errc error) {
  of.parks_until_ms = 0;
  for (parked_request& request : std::exchange(of.parked, {})) request(error);
}

errc transaction_coordinator::prepare(std::string_view transactional_id, entry& of, bool commit, std::int16_t protocol,
                                      epoch_change change) {
  MOLDAU_ASSERT(!of.metadata.is_prepared());
  const transaction_writer before = of.metadata.producer;
  transaction_metadata next = of.metadata;
  if (next.state != transaction_state::ongoing) {
    MOLDAU_ASSERT(!commit);
    next.partitions.clear();
    next.started_ms = now_.wall_ms;
  }
  next.state = commit ? transaction_state::prepare_commit : transaction_state::prepare_abort;
  next.protocol = protocol;
  next.previous_id = no_producer_id;
  next.next_id = no_producer_id;
  if (change == epoch_change::raise && before.epoch <= last_client_epoch) ++next.producer.epoch;
  if (protocol >= epoch_bump_protocol && next.producer.epoch > last_client_epoch) {
    const auto fresh = options_.take_producer_id();
    if (!fresh) return errc::would_block;
    next.next_id = *fresh;
  }
  if (const errc error = store(transactional_id, std::move(next)); error != errc::none) return error;
  if (change == epoch_change::raise) of.raised_from = before;
  decisions_.emplace_back(of.record_offset, transactional_id);
  return errc::none;
}

errc transaction_coordinator::abort_and_fence(std::string_view transactional_id, entry& of) {
  return prepare(transactional_id, of, false, options_.feature_level(), epoch_change::raise);
}

void transaction_coordinator::committed(offset end, instant now) {
  set_time(now);
  committed_end_ = std::max(committed_end_, end);
  while (!decisions_.empty() && decisions_.front().first < end) {
    const std::string id = std::move(decisions_.front().second);
    decisions_.pop_front();
    options_.on_event(find(id)->commits() ? transaction_event::committed : transaction_event::aborted);
    start_markers(id);
  }
  runtime_.committed(end);
}

void transaction_coordinator::start_markers(const std::string& transactional_id) {
  entry& one = *entry_of(transactional_id);
  MOLDAU_ASSERT(one.metadata.is_prepared() && one.record_offset < committed_end_);
  one.parks_until_ms = now_.monotonic_ms + options_.marker_wait_ms;
  options_.write_markers(transactional_id, one.metadata, one.record_offset);
}

void transaction_coordinator::markers_written(const std::string& transactional_id, instant now) {
  set_time(now);
  entry* one = entry_of(transactional_id);
  MOLDAU_ASSERT(one != nullptr && one->metadata.is_prepared());
  transaction_metadata next = one->metadata;
  next.state = next.commits() ? transaction_state::complete_commit : transaction_state::complete_abort;
  next.partitions.clear();
  next.previous_id = next.next_id == no_producer_id ? no_producer_id : next.producer.id;
  next.producer = next.successor();
  next.next_id = no_producer_id;
  if (store(transactional_id, std::move(next)) != errc::none) {
    return timers_.set({timer_kind::complete, transactional_id}, now.monotonic_ms + transaction_write_backoff_ms);
  }
  timers_.cancel({timer_kind::unpark, transactional_id});
  unpark(*one, errc::none);
}

void transaction_coordinator::schedule_checks() {
  if (!open_.empty() && !std::exchange(checks_timeouts_, true)) {
    timers_.set({timer_kind::timeouts, {}}, now_.monotonic_ms + options_.timeout_check_interval_ms);
  }
  if (!entries_.empty() && !std::exchange(checks_expiration_, true)) {
    timers_.set({timer_kind::expiration, {}}, now_.monotonic_ms + options_.expiration_check_interval_ms);
  }
}

void transaction_coordinator::abort_timed_out() {
  // An abort leaves the id in `open_`.
  for (const std::string& id : open_) {
    entry& one = *entry_of(id);
    const std::int32_t timeout_ms = one.metadata.timeout_ms;
    if (one.metadata.state != transaction_state::ongoing || one.metadata.started_ms >= now_.wall_ms - timeout_ms)
      continue;
    // The next check tries again.
    if (abort_and_fence(id, one) != errc::none) continue;
    options_.on_event(transaction_event::timed_out);
    log_.info("the transaction of {:?} is aborted: it was open for more than its timeout of {} ms", id, timeout_ms);
  }
}

void transaction_coordinator::expire_ids() {
  std::vector<record> tombstones;
  for (const auto& [id, one] : entries_) {
    if (one.metadata.is_open() || one.metadata.updated_ms > now_.wall_ms - options_.id_expiration_ms) continue;
    tombstones.push_back({encode_transaction_key(id), std::nullopt});
  }
  // After an error, the next check tries again.
  if (!tombstones.empty()) static_cast<void>(append(std::move(tombstones)));
}

void transaction_coordinator::poll(instant now) {
  set_time(now);
  runtime_.expire();
  while (const auto due = timers_.take_due(now.monotonic_ms)) {
    switch (due->first) {
      case timer_kind::timeouts:
        checks_timeouts_ = false;
        abort_timed_out();
        break;
      case timer_kind::expiration:
        checks_expiration_ = false;
        expire_ids();
        break;
      case timer_kind::unpark:
        unpark(*entry_of(due->second), errc::concurrent_transactions);
        break;
      case timer_kind::complete:
        markers_written(due->second, now);
        break;
    }
    schedule_checks();
  }
}

std::optional<std::int64_t> transaction_coordinator::next_deadline_ms() const {
  const auto timer = timers_.next_deadline_ms();
  const auto commit = runtime_.next_deadline_ms();
  if (!timer || !commit) return timer ? timer : commit;
  return std::min(*timer, *commit);
}

}  // namespace moldau::coord
