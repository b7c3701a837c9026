#include "streams/operators/window_closer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "base/assert.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/operators/typed_rows.hpp"
#include "streams/runtime/failures.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/saturated.hpp"

namespace moldau::streams {

window_closer::window_closer(const windowed_aggregation& what, std::string store)
    : what_(what),
      store_(std::move(store)),
      key_(what.how.key->make_value()),
      value_(what.how.value->make_value()),
      result_key_(what.make_key_room()) {}

void window_closer::load(window_store& from, std::int64_t size_ms, std::int64_t open_end_ms) {
  windows_ = &from;
  size_ms_ = size_ms;
  open_end_ms_ = open_end_ms;
  from.walk_all(0, std::numeric_limits<std::int64_t>::max(),
                [&](bytes_view key, std::int64_t start_ms, bytes_view, std::int64_t) {
                  const std::int64_t end_ms = add_saturated(start_ms, size_ms);
                  if (end_ms >= open_end_ms) add(key, start_ms, end_ms);
                  return true;
                });
}

void window_closer::load(session_store& from, std::int64_t open_end_ms) {
  sessions_ = &from;
  open_end_ms_ = open_end_ms;
  from.walk_all([&](bytes_view key, std::int64_t start_ms, std::int64_t end_ms, bytes_view) {
    if (end_ms >= open_end_ms) add(key, start_ms, end_ms);
    return true;
  });
}

void window_closer::hold_results(context& node) {
  hold_ = as_operator_context(node).hold_for_results(store_);
  update_hold();
}

void window_closer::update_hold() {
  if (hold_ == nullptr) return;
  *hold_ = open_.empty() ? std::nullopt : std::optional(std::max(open_end_ms_, size_ms_) - size_ms_);
}

void window_closer::add(bytes_view key, std::int64_t start_ms, std::int64_t end_ms) {
  open_.emplace(end_ms, as_text(key), start_ms);
  update_hold();
}

void window_closer::remove(bytes_view key, std::int64_t start_ms, std::int64_t end_ms) {
  const auto found = open_.find(window_view(end_ms, as_text(key), start_ms));
  if (found != open_.end()) open_.erase(found);
}

void window_closer::emit_closed(context& node, std::int64_t open_end_ms, const untyped_record& trigger) {
  MOLDAU_ASSERT(windows_ != nullptr || sessions_ != nullptr);
  while (!open_.empty() && std::get<0>(*open_.begin()) < open_end_ms) {
    emit(node, *open_.begin(), trigger);
    open_.erase(open_.begin());
  }
  open_end_ms_ = open_end_ms;
  update_hold();
}

void window_closer::emit(context& node, const open_window& window, const untyped_record& trigger) {
  const auto& [end_ms, key, start_ms] = window;
  const bool is_stored = windows_ != nullptr ? windows_->get(as_bytes(key), start_ms, stored_)
                                             : sessions_->get(as_bytes(key), start_ms, end_ms, stored_);
  if (!is_stored) return;
  try {
    read_stored(*key_, as_bytes(key));
    read_stored(*value_, bytes_view(stored_.bytes));
    what_.set_key(*result_key_, key_->get(), start_ms, end_ms);
  } catch (...) {
    // The current record isn't to blame, and a handler that skipped it would lose this result.
    return node.fail({errc::invalid_record, fmt::format("the result of the window from {} to {} can't be sent: {}",
                                                        start_ms, end_ms, current_exception_text())});
  }
  key_bytes_.assign(as_bytes(key).begin(), as_bytes(key).end());
  if (sessions_ != nullptr) append_number(key_bytes_, end_ms);
  append_number(key_bytes_, start_ms);
  const record_view bytes{.timestamp_ms = windows_ != nullptr ? stored_.timestamp_ms : end_ms,
                          .key = key_bytes_,
                          .value = stored_.bytes,
                          .headers = trigger.headers};
  process_stored(as_operator_context(node), {.store = store_, .bytes = bytes}, [&] {
    node.forward({.key = result_key_->get(),
                  .value = value_->get(),
                  .timestamp_ms = bytes.timestamp_ms,
                  .headers = bytes.headers});
  });
}

}  // namespace moldau::streams
