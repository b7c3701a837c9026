// The background work of a share partition: loading and storing its state, dead letters, and timeouts.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "core/values/backoff.hpp"
#include "server/broker/remote_storage.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/share/dead_letters.hpp"
#include "server/broker/share/share_partition.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/share/state_calls.hpp"

namespace moldau::broker {
namespace {

/// A partition without fetches and locks leaves the memory after this time.
constexpr std::int64_t share_partition_idle_ms = 300'000;
constexpr std::int64_t share_backoff_min_ms = 20;
constexpr std::int64_t share_backoff_max_ms = 500;
/// The longest that a request waits for a load.
constexpr std::int64_t share_load_wait_ms = 1500;
constexpr std::int64_t share_stuck_after_ms = 10'000;

}  // namespace

class share_partition::retry {
 public:
  /// `task` continues "cannot".
  retry(share_partition& of, std::string_view task) : of_(of), task_(task) {}
  retry(const retry&) = delete;
  retry& operator=(const retry&) = delete;
  ~retry() = default;

  /// Waits before the next attempt. False if there should be none.
  rt::task<bool> back_off(std::string why) {
    if (of_.is_closed_ || of_.shard_.stopping()) co_return false;
    of_.stuck_reason_ = fmt::format("The broker cannot {}: {}.", task_, why);
    waited_ms_ += delay_ms_;
    if (waited_ms_ >= share_stuck_after_ms && !std::exchange(is_stuck_, true)) {
      of_.service_.metrics().stuck->add(1);
      of_.shard_.log().warn("share group {:?} waits in {}-{}: cannot {}: {}", of_.key_.group, of_.topic_,
                            of_.key_.id.partition.value(), task_, why);
    }
    co_await of_.shard_.world().sleep_for(std::chrono::milliseconds(delay_ms_));
    delay_ms_ = values::backoff_ms(delay_ms_, 1, share_backoff_max_ms);
    co_return !of_.is_closed_;
  }
  /// Call after a success, and at the end.
  void reset() {
    if (std::exchange(is_stuck_, false)) of_.service_.metrics().stuck->add(-1);
    if (std::exchange(waited_ms_, 0) > 0) of_.stuck_reason_.clear();
    delay_ms_ = share_backoff_min_ms;
  }

 private:
  share_partition& of_;
  std::string_view task_;
  std::int64_t delay_ms_ = share_backoff_min_ms;
  std::int64_t waited_ms_ = 0;
  bool is_stuck_ = false;
};

void share_partition::start_load() {
  if (std::exchange(is_loading_, true)) return;
  load_due_ms_ = now_ms() + share_load_wait_ms;
  service_.spawn(load(shared_from_this()));
}

rt::task<void> share_partition::load([[maybe_unused]] std::shared_ptr<share_partition> self) {
  retry attempts(*this, "load its state");
  rt::time_point sent = shard_.world().now();
  result<void> loaded = co_await load_once();
  while (!loaded && is_share_coordinator_away(loaded.error().code)) {
    // The requests that wait for this load go on to other partitions.
    if (std::exchange(load_due_ms_, 0) != 0) notify(false);
    if (!co_await attempts.back_off(std::string(name(loaded.error().code)))) break;
    sent = shard_.world().now();
    loaded = co_await load_once();
  }
  attempts.reset();
  is_loading_ = false;
  if (is_closed_) co_return;
  load_error_.reset();
  if (loaded) {
    lease_end_ = std::max(lease_end_, sent + share_state_lease);
    // Even if the read took longer than its lease.
    if (needs_store()) start_store();
  } else {
    drop_window();
    load_again_at_ms_ = now_ms() + share_backoff_max_ms;
    // Java's client fails on the coordinator's own codes.
    load_error_ =
        loaded.error().code == errc::invalid_request
            ? error{errc::unknown_server_error, "The group has no state for the partition: no member subscribes to it."}
            : error{errc::not_leader_or_follower, "The partition has a newer leader."};
  }
  after_change();
  notify(true);
}

rt::task<result<void>> share_partition::load_once() {
  leader_epoch written_in = epoch_;
  if (!window_) {
    MOLDAU_CO_TRY_ASSIGN(written_in, co_await check_for_truncation());
  }
  const bool was_stored = window_ && window_->version() == stored_version_;
  const std::uint64_t version = stored_version_;
  const offset known_start = stored_start_;
  coord::share_state_request request{coord::share_operation::read, key_, {.epoch = epoch_}};
  auto read = co_await ask_share_coordinator(shard_, request);
  if (is_closed_) co_return fail(errc::fenced_leader_epoch);
  if (read.error != errc::none) co_return fail(read.error);
  coord::share_state& stored = read.state;
  // A group that was deleted and made again may have reached the same epoch.
  if (window_ && stored.state_epoch == state_epoch_ && stored.start >= known_start &&
      stored.start <= window_->start()) {
    if (!was_stored || window_->version() != version) co_return result<void>{};
    const coord::share_state own = window_->changes_since(std::nullopt);
    const coord::share_state other = record_window(settings_, stored, 0).changes_since(std::nullopt);
    if (own.start == other.start && own.ranges == other.ranges) co_return result<void>{};
  }
  drop_window();
  if (stored.start < offset(0)) {
    // It is stored before the first delivery, or the next leader would choose a later one.
    MOLDAU_CO_TRY_ASSIGN(stored.start, co_await choose_start());
    request = {coord::share_operation::write, key_, {stored.state_epoch, epoch_, stored.start, 0}};
    if (const auto written = co_await ask_share_coordinator(shard_, request); written.error != errc::none)
      co_return fail(written.error);
    if (is_closed_) co_return fail(errc::fenced_leader_epoch);
  }
  MOLDAU_CO_TRY(co_await rewind_if_truncated(stored, written_in));
  window_.emplace(settings_, stored, now_ms());
  state_epoch_ = stored.state_epoch;
  stored_version_ = 0;
  stored_start_ = stored.start;
  co_return result<void>{};
}

rt::task<result<offset>> share_partition::choose_start() {
  if (partition() == nullptr) co_return fail(errc::fenced_leader_epoch);
  const replica::partition::use source(*partition());
  if (!settings_.start_age_ms) co_return source->log_start();
  if (!source->knows_end()) co_return fail(errc::offset_not_available);
  const offset end = readable_end(*source);
  if (*settings_.start_age_ms == 0) co_return end;
  const std::int64_t since_ms = std::max<std::int64_t>(shard_.world().wall_ms() - *settings_.start_age_ms, 0);
  MOLDAU_CO_TRY_ASSIGN(const auto found, co_await find_offset_for_timestamp(shard_, *source, since_ms));
  co_return found ? std::min(found->offset, end) : end;
}

void share_partition::start_store() {
  is_storing_ = true;
  service_.spawn(store(shared_from_this()));
}

rt::task<void> share_partition::store([[maybe_unused]] std::shared_ptr<share_partition> self) {
  retry attempts(*this, "store its state");
  // One write at a time: the changes that arrive meanwhile share the next one.
  while (window_ && window_->version() > stored_version_) {
    const std::uint64_t generation = generation_;
    const std::uint64_t version = window_->version();
    coord::share_state_request request{coord::share_operation::write, key_, window_->changes_since(stored_version_)};
    request.state.state_epoch = state_epoch_;
    request.state.epoch = epoch_;
    const rt::time_point sent = shard_.world().now();
    const errc outcome = (co_await ask_share_coordinator(shard_, request)).error;
    if (generation != generation_) continue;
    // This broker's own next epoch has overtaken the write.
    if (outcome == errc::fenced_leader_epoch && request.state.epoch != epoch_) continue;
    if (is_share_coordinator_away(outcome)) {
      // Further deliveries couldn't be acknowledged, and would be repeated.
      is_store_failing_ = true;
      if (!co_await attempts.back_off(std::string(name(outcome)))) break;
    } else if (outcome == errc::none) {
      stored_version_ = version;
      stored_start_ = request.state.start;
      if (sent <= lease_end_) lease_end_ = sent + share_state_lease;
      attempts.reset();
      notify(std::exchange(is_store_failing_, false));
    } else {
      drop_window();
    }
  }
  attempts.reset();
  is_storing_ = false;
  if (shard_.stopping()) notify(false);
}

rt::task<void> share_partition::send_dead_letters([[maybe_unused]] std::shared_ptr<share_partition> self) {
  retry attempts(*this, "write its dead letters");
  while (const auto range = window_ ? window_->first_dead() : std::nullopt) {
    const std::uint64_t generation = generation_;
    refresh_settings();
    result<written_dead_letters> written = written_dead_letters{range->last};
    if (!settings_.dead_letter_topic.empty()) written = co_await write_dead_letters(shard_, key_, settings_, *range);
    if (generation != generation_) continue;
    if (!written) {
      if (co_await attempts.back_off(written.error().message)) continue;
      break;
    }
    attempts.reset();
    service_.metrics().dead_letters->add(written->count);
    window_->archive_dead(range->first, written->last);
    after_change();
  }
  attempts.reset();
  is_sending_dead_letters_ = false;
}

void share_partition::after_change() {
  if (is_closed_) return;
  std::int64_t due_ms = used_at_ms_ + share_partition_idle_ms;
  if (window_) {
    const record_window::events events = window_->take_events();
    share_metrics& metrics = service_.metrics();
    metrics.expired_locks->add(static_cast<std::uint64_t>(events.expired_locks));
    metrics.exhausted->add(static_cast<std::uint64_t>(events.exhausted));
    metrics.deleted->add(static_cast<std::uint64_t>(events.deleted));
    if (events.deleted > 0 && !std::exchange(has_warned_of_deletion_, true)) {
      shard_.log().warn("share group {:?} skips {} offsets of {}-{} that were deleted before it finished them",
                        key_.group, events.deleted, topic_, key_.id.partition.value());
    }
    if (events.has_new_deliverable) notify(true);
    due_ms = std::min(due_ms, window_->next_deadline_ms().value_or(INT64_MAX));
  }
  // A timer that fires early finds nothing due, and is set again.
  if (timer_ == nullptr || due_ms < timer_at_ms_) {
    timer_at_ms_ = due_ms;
    timer_ = shard_.world().post_at(rt::time_point(std::chrono::milliseconds(due_ms)), [this] { on_timer(); });
  }
  if (needs_store() && shard_.world().now() > lease_end_) {
    start_load();
  } else if (needs_store()) {
    start_store();
  }
  if (window_ && window_->first_dead() && !std::exchange(is_sending_dead_letters_, true)) {
    service_.spawn(send_dead_letters(shared_from_this()));
  }
}

void share_partition::on_timer() {
  const auto self = shared_from_this();
  const auto fired = std::move(timer_);
  refresh_settings();
  if (window_) window_->expire(now_ms());
  if (now_ms() >= used_at_ms_ + share_partition_idle_ms) {
    const bool is_busy =
        window_ && (window_->next_deadline_ms() || window_->first_dead() || window_->version() > stored_version_);
    if (!is_busy) return service_.remove_partition(*this);
    used_at_ms_ = now_ms();
  }
  after_change();
}

void share_partition::drop_window() {
  window_.reset();
  generation_ = service_.next_generation();
  is_store_failing_ = false;
  notify(true);
}

void share_partition::close() {
  is_closed_ = true;
  timer_.reset();
  drop_window();
}

void share_partition::notify(bool has_records) {
  if (has_records) {
    ++releases_;
    watchers_.call_all();
  }
  // The woken requests may change the window.
  if (stored_.has_waiters()) shard_.world().post([self = shared_from_this()] { self->stored_.notify_all(); });
}

}  // namespace moldau::broker
