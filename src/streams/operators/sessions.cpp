#include <fmt/format.h>

#include <algorithm>

#include "streams/operators/producer_jitter.hpp"
#include "streams/operators/windowed_rows.hpp"
#include "streams/state/saturated.hpp"

namespace moldau::streams {
namespace {

/// KStreamSessionWindowAggregate: a record joins all sessions within the gap around it into one.
class session_aggregator final : public processor {
 public:
  session_aggregator(const windowed_aggregation& what, const session_windows& windows, const windowed_state& state)
      : what_(what),
        gap_ms_(windows.gap_ms),
        open_ms_(add_saturated(windows.gap_ms, windows.grace_ms)),
        state_(state),
        key_(what.how.key),
        value_(what.how.value),
        aggregate_(what.how.value->make_value()),
        other_(what.how.value->make_value()),
        result_key_(what.make_key_room()) {}

  void init() override {
    rows_ = &here().store<session_store>(state_.store);
    order_.init(here(), what_.how, state_.probed_values);
    clock_.init(here(), state_, 0, open_ms_);
    if (what_.emits_on_close) closer_.emplace(what_, state_.store).load(*rows_, clock_.open_end_ms());
    close_at_watermarks(here(), clock_, closer_);
  }

  void process(const untyped_record& in) override {
    if (in.key == nullptr) return here().drop("its key is null");
    const std::int64_t now = in.timestamp_ms;
    std::int64_t closed_ms = clock_.advance(now);
    if (closer_) closed_ms = closer_->emit_closed(closed_ms, in.headers);
    const bytes_view key = *key_.write(in.key);
    aggregate_->assign(nullptr);
    if (what_.how.begin) what_.how.begin(*aggregate_);
    std::int64_t start_ms = now;
    std::int64_t end_ms = now;
    found_.clear();
    // A session whose final result is out must not count again in a longer one, however long the store keeps it.
    const bool is_closing_final = closer_ || state_.has_final_sessions;
    const std::int64_t earliest_end_ms = is_closing_final ? std::max(now - gap_ms_, closed_ms) : now - gap_ms_;
    rows_->walk(key, earliest_end_ms, add_saturated(now, gap_ms_),
                [&](bytes_view, std::int64_t start, std::int64_t end, bytes_view value) {
                  found_.push_back({.start_ms = start, .end_ms = end, .value = {value.begin(), value.end()}});
                  return true;
                });
    for (const found_session& each : found_) {
      start_ms = std::min(start_ms, each.start_ms);
      end_ms = std::max(end_ms, each.end_ms);
      read_stored(*other_, each.value);
      what_.merge(*aggregate_, other_->get());
    }
    if (end_ms < closed_ms) return as_operator_context(here()).drop_late("its session has closed");
    const bool begins_session = std::ranges::none_of(found_, [&](const auto& each) { return each.start_ms <= now; });
    // A closed session may be within the gap, and the store may no longer have it.
    if (begins_session && now - gap_ms_ < add_saturated(closed_ms, -producer_jitter_ms))
      as_operator_context(here()).note_late(late_kind::split_session, clock_.time_ms() - now);
    if (!found_.empty()) order_.check(aggregate_->get(), end_ms, in);
    order_.end_record(in);
    // Before anything is removed: the function or the serde may refuse the record.
    what_.how.add(*aggregate_, in);
    const std::optional<bytes_view> value = value_.write(aggregate_->get());
    // One that keeps its bounds is written over.
    const bool is_overwritten = start_ms == now && end_ms == now;
    if (!is_overwritten) {
      for (const found_session& each : found_) remove(in, key, each);
    }
    rows_->put(key, start_ms, end_ms, value, now);
    if (closer_) return closer_->add(key, start_ms, end_ms);
    const void* const old_value = is_overwritten && !found_.empty() ? old_value_of(found_.front()) : nullptr;
    forward_session(in, aggregate_->get(), old_value, start_ms, end_ms);
  }

 private:
  struct found_session {
    std::int64_t start_ms;
    std::int64_t end_ms;
    std::vector<std::byte> value;
  };

  void remove(const untyped_record& in, bytes_view key, const found_session& session) {
    rows_->put(key, session.start_ms, session.end_ms, {}, in.timestamp_ms);
    if (closer_) return closer_->remove(key, session.start_ms, session.end_ms);
    forward_session(in, nullptr, old_value_of(session), session.start_ms, session.end_ms);
  }

  const void* old_value_of(const found_session& session) {
    if (!state_.sends_old_values) return nullptr;
    read_stored(*other_, session.value);
    return other_->get();
  }

  void forward_session(const untyped_record& in, const void* value, const void* old_value, std::int64_t start_ms,
                       std::int64_t end_ms) {
    what_.set_key(*result_key_, in.key, start_ms, end_ms);
    forward({.key = result_key_->get(), .value = value, .old_value = old_value, .timestamp_ms = end_ms});
  }

  windowed_aggregation what_;
  std::int64_t gap_ms_;
  /// How long after its end a session takes records.
  std::int64_t open_ms_;
  windowed_state state_;
  session_store* rows_ = nullptr;
  value_writer key_;
  value_writer value_;
  std::unique_ptr<any_value> aggregate_;
  std::unique_ptr<any_value> other_;
  std::unique_ptr<any_value> result_key_;
  std::vector<found_session> found_;
  window_order_check order_;
  window_clock clock_;
  std::optional<window_closer> closer_;
};

}  // namespace

window_plan plan_windows(topology& in, const session_windows& windows, const store_options&) {
  session_windows usable = windows;
  if (windows.gap_ms < 0 || windows.grace_ms < 0) {
    in.add_mistake(fmt::format("sessions with a gap of {} ms and a grace of {} ms: both must be 0 or more",
                               windows.gap_ms, windows.grace_ms));
    usable = {};
  }
  // A session takes records for a gap longer than other windows do.
  const std::int64_t open_ms = add_saturated(usable.gap_ms, usable.grace_ms);
  return {.description = fmt::format("sessions with a gap of {} ms", usable.gap_ms),
          .wait_ms = add_saturated(open_ms, 1),
          .retention_ms = open_ms,
          .edge_ms = 1,
          .open_retention_ms = add_saturated(open_ms, 1),
          .depends_on_records = true,
          .make_store = make_session_store,
          .make_processor = [usable](const windowed_aggregation& what, const windowed_state& state) {
            return std::make_unique<session_aggregator>(what, usable, state);
          }};
}

}  // namespace moldau::streams
