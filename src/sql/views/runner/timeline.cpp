#include "sql/views/runner/timeline.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"

namespace moldau::views {
namespace {

constexpr std::int64_t check_interval_ms = 1000;
/// For a view that learns the time from its input views, while none of them changes.
constexpr std::int64_t quiet_check_interval_ms = 5000;
constexpr std::int64_t cut_interval_min_ms = 50;
constexpr std::int64_t busy_wait_ms = 15;
constexpr std::int64_t idle_wait_ms = 100;
constexpr std::int64_t busy_period_ms = 5000;
/// The longest wait for the rest of a cut's records.
constexpr std::int64_t cut_wait_max_ms = 500;
/// A view waits this long for its inputs to reach a tick.
constexpr std::int64_t tick_age_max_ms = 30'000;

}  // namespace

timeline::timeline(const definition& view, progress& reached, input_reader& streams, client::admin& admin,
                   const loop_options& options)
    : view_(view),
      progress_(reached),
      streams_(streams),
      options_(options),
      inputs_(view, admin, options),
      ticks_(admin, options) {}

result<void> timeline::start() {
  if (progress_.is_loaded) {
    free_caught_up_ms_ = progress_.caught_up_ms;
  } else {
    target_ = free_target_ = {progress_.caught_up_ms, view_.ends};
  }
  return inputs_.start(streams_.select(progress_.read));
}

result<void> timeline::gather(std::int64_t commit_ms, bool has_uncommitted) {
  const std::int64_t began_ms = options_.steady_ms();
  for (bool has_waited = false;; has_waited = true) {
    MOLDAU_TRY_ASSIGN(const bool has_news, follow_inputs());
    const positions limits = find_limits();
    positions unreached = limits;
    std::erase_if(unreached, [&](const auto& limit) { return progress_.read.at(limit.first) >= limit.second; });
    std::int64_t until_ms = commit_ms;
    if (!unreached.empty()) {
      MOLDAU_TRY_ASSIGN(const bool is_fetched, streams_.has_fetched(unreached));
      if (is_fetched) return {};
      until_ms = began_ms + cut_wait_max_ms;
    } else if (has_news) {
      return {};
    } else if (!streams_.has_records(limits)) {
      if (has_waited) return {};
      if (!has_uncommitted)
        until_ms =
            free_target_ ? began_ms + idle_wait_ms : std::min(next_check_ms_, began_ms + (2 * check_interval_ms));
    }
    if (has_waited && (options_.steady_ms() >= until_ms || streams_.has_full_step() || options_.stop.stop_requested()))
      return {};
    MOLDAU_TRY(wait_until(until_ms, limits, !unreached.empty()));
  }
}

result<void> timeline::wait_until(std::int64_t until_ms, const positions& limits, bool needs_records) {
  const std::int64_t now_ms = options_.steady_ms();
  const bool waits_for_cuts = !needs_records && inputs_.can_wait() && (!cut_ || !has_free_partitions_);
  if (is_request_near_ || (!waits_for_cuts && now_ms < busy_until_ms_)) {
    until_ms = std::min(until_ms, now_ms + busy_wait_ms);
  } else if (!waits_for_cuts && !inputs_.empty()) {
    until_ms = std::min(until_ms, now_ms + idle_wait_ms);
  }
  if (next_cut_ms_ > now_ms) until_ms = std::min(until_ms, next_cut_ms_);
  const std::chrono::milliseconds timeout(std::max<std::int64_t>(0, until_ms - now_ms));
  return waits_for_cuts ? inputs_.poll(timeout) : streams_.fetch(timeout, limits);
}

result<bool> timeline::follow_inputs() {
  const bool has_tick = ticks_.poll();
  if (has_tick) busy_until_ms_ = options_.steady_ms() + busy_period_ms;
  MOLDAU_TRY(inputs_.poll({}));
  forget_cut_after_change();
  while (ticks_.next() != nullptr && !can_serve(*ticks_.next())) ticks_.pop();
  is_request_near_ = inputs_.request_tick_if_due(ticks_);
  if (inputs_.empty() || (is_moving_ && !inputs_.is_expired()) || options_.steady_ms() < next_cut_ms_) return has_tick;

  const positions read = streams_.select(progress_.read);
  std::optional<cut> chosen = inputs_.choose(read, view_.plan.uses_clock ? progress_.clock_us : 0, ticks_.next());
  if (!chosen || chosen == cut_) return has_tick;
  // Before these ends, an input view may have had a query without some of the columns.
  if (progress_.is_loaded && is_ahead(streams_.select(view_.ends), chosen->read)) return has_tick;
  if (!cut_ || chosen->read != cut_->read) {
    next_cut_ms_ = options_.steady_ms() + cut_interval_min_ms;
    next_check_ms_ = std::min(next_check_ms_, options_.steady_ms() + check_interval_ms);
    busy_until_ms_ = options_.steady_ms() + busy_period_ms;
  }
  cut_ = std::move(chosen);
  is_moving_ = true;
  has_free_partitions_ = !select_free(read).empty();
  if (has_free_partitions_ && cut_->clock_us > free_caught_up_ms_ * 1000) next_check_ms_ = 0;
  return true;
}

void timeline::forget_cut_after_change() {
  if (!inputs_.take_change()) return;
  cut_.reset();
  is_moving_ = false;
  has_free_partitions_ = true;
  // This time was only for the partitions that were free so far.
  free_caught_up_ms_ = progress_.is_loaded ? progress_.caught_up_ms : 0;
}

bool timeline::can_serve(const cut& tick) const {
  if (!progress_.is_loaded || (!inputs_.empty() && !cut_)) return false;
  if (is_past(current(), tick) || (cut_ && is_past(*cut_, tick)) || inputs_.has_missed(tick)) return false;
  const positions free = select_free(progress_.read);
  if (!std::ranges::all_of(free, [&](const auto& place) { return has_topic(tick.read, place.first.topic); }))
    return false;
  // The tick's positions don't exist if the view has caught up since without reaching them.
  if (is_ahead(tick.read, free)) return free_caught_up_ms_ <= tick.written_ms + check_interval_ms;
  return inputs_.empty() || is_moving_ || options_.wall_ms() - tick.written_ms <= tick_age_max_ms;
}

positions timeline::find_limits() const {
  const cut* const tick = ticks_.next();
  if (inputs_.empty() && tick == nullptr) return {};
  positions out = streams_.select(progress_.read);
  if (!inputs_.empty() && !cut_) return out;
  for (auto place = out.begin(); place != out.end();) {
    const cut* const bound = cut_ && has_topic(cut_->read, place->first.topic) ? &*cut_ : tick;
    if (bound != nullptr) place->second = position_in(bound->read, place->first);
    place = bound != nullptr ? std::next(place) : out.erase(place);
  }
  return out;
}

positions timeline::select_free(const positions& all) const {
  positions out = streams_.select(all);
  if (cut_) std::erase_if(out, [&](const auto& place) { return has_topic(cut_->read, place.first.topic); });
  return out;
}

result<void> timeline::check_ends() {
  const std::int64_t now_ms = options_.wall_ms();
  MOLDAU_TRY_ASSIGN(const positions ends, streams_.find_ends());
  MOLDAU_TRY(inputs_.check_ends(ends, now_ms));
  forget_cut_after_change();
  // A view that lags keeps its targets, or its clock would never move.
  if (!target_) target_ = {now_ms, ends};
  if (!free_target_) free_target_ = {now_ms, ends};
  ticks_.look_for_topic();
  const bool has_clock = (has_free_partitions_ || inputs_.has_captured_topics()) &&
                         (view_.plan.uses_clock || (cut_ && cut_->clock_us != 0));
  const bool is_quiet = !has_free_partitions_ && !inputs_.has_captured_topics() && cut_ && cut_->clock_us == 0 &&
                        !view_.plan.uses_clock && options_.steady_ms() >= busy_until_ms_;
  const std::int64_t interval_ms = inputs_.needs_ends() ? idle_wait_ms
                                   : has_clock          ? clock_step_ms
                                   : is_quiet           ? quiet_check_interval_ms
                                                        : check_interval_ms;
  // All views check just after the same steps of the clock.
  next_check_ms_ = options_.steady_ms() + interval_ms - (options_.wall_ms() % interval_ms) + 1;
  return {};
}

std::optional<std::int64_t> timeline::find_first_clock_us() const {
  if (inputs_.empty()) return view_.created_ms * 1000;
  if (!cut_) return std::nullopt;
  return cut_->clock_us != 0 ? cut_->clock_us : std::min(cut_->caught_up_ms, view_.created_ms) * 1000;
}

result<std::optional<std::int64_t>> timeline::advance() {
  if (!inputs_.empty() && !cut_) return std::nullopt;
  const cut* const tick = ticks_.next();
  MOLDAU_TRY(streams_.has_reached(find_limits()));
  if (tick != nullptr && !is_ahead(tick->read, select_free(progress_.read)))
    free_caught_up_ms_ = std::max(free_caught_up_ms_, tick->caught_up_ms);
  if (free_target_) {
    MOLDAU_TRY_ASSIGN(const bool is_reached, streams_.has_reached(select_free(free_target_->ends)));
    if (is_reached) free_caught_up_ms_ = std::max(free_caught_up_ms_, std::exchange(free_target_, {})->time_ms);
  }
  if (target_ && count_lag(progress_.read, target_->ends) == 0) {
    progress_.caught_up_ms = std::max(progress_.caught_up_ms, std::exchange(target_, {})->time_ms);
    inputs_.note_caught_up(progress_.caught_up_ms);
  }

  if (is_moving_ && (inputs_.is_expired() || is_ahead(cut_->read, streams_.select(progress_.read)) ||
                     (has_free_partitions_ && cut_->clock_us > free_caught_up_ms_ * 1000))) {
    return std::nullopt;
  }
  if (cut_ && cut_->clock_us != 0) return cut_->clock_us;
  const std::int64_t time_ms = caught_up_ms();
  if (tick != nullptr && time_ms >= tick->caught_up_ms) return tick->clock_us;
  return (time_ms - (time_ms % clock_step_ms)) * 1000;
}

bool timeline::arrive() {
  const bool was_moving = std::exchange(is_moving_, false);
  MOLDAU_ASSERT(!cut_ || !is_ahead(streams_.select(progress_.read), cut_->read));
  if (ticks_.next() == nullptr || !is_at(current(), *ticks_.next())) return was_moving;
  ticks_.pop();
  return true;
}

std::int64_t timeline::caught_up_ms() const {
  if (!cut_) return free_caught_up_ms_;
  return has_free_partitions_ ? std::min(cut_->caught_up_ms, free_caught_up_ms_) : cut_->caught_up_ms;
}

cut timeline::current() const {
  cut out = cut_.value_or(cut());
  for (const auto& [partition, at] : streams_.select(progress_.read)) out.read[partition] = at;
  if (view_.plan.uses_clock) out.clock_us = progress_.clock_us;
  out.caught_up_ms = caught_up_ms();
  return out;
}

}  // namespace moldau::views
