#include "streams/operators/window_closer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/operators/exceptions.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/operators/typed_rows.hpp"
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

void window_closer::start(context& node) {
  node_ = &as_operator_context(node);
  time_ = &node_->time_of_operator(store_);
  burst_ = &node_->burst_of(store_);
  hold_ = node_->hold_for_results(store_);
  if (time_->sent.end_ms != open_end_ms_) time_->sent = {};
  if (time_->sent.count >= 0) burst_->pause(open_end_ms_ - size_ms_);
  for (; sent_ < time_->sent.count && first_end_ms() == open_end_ms_; ++sent_) {
    burst_->last_key = std::get<1>(open_.extract(open_.begin()).value());
  }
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

void window_closer::move_to_end(std::int64_t end_ms) {
  if (end_ms == open_end_ms_) return;
  time_->sent = {};
  open_end_ms_ = end_ms;
  sent_ = 0;
  burst_->last_key.reset();
}

void window_closer::pause(std::span<const header_view> headers) {
  time_->open_from_ms = open_end_ms_ - size_ms_;
  time_->sent = {.end_ms = open_end_ms_, .count = sent_};
  if (!trigger_) trigger_.emplace(client::outgoing_record{.topic = {}, .headers = headers});
  update_hold();
}

std::int64_t window_closer::emit_closed(std::int64_t open_end_ms, std::span<const header_view> headers) {
  MOLDAU_ASSERT(windows_ != nullptr || sessions_ != nullptr);
  if (is_paused()) {
    open_end_ms = std::max(open_end_ms, open_end_ms_ + 1);
    time_->open_from_ms = open_end_ms - size_ms_;
  }
  while (!open_.empty() && std::get<0>(*open_.begin()) < open_end_ms) {
    move_to_end(std::get<0>(*open_.begin()));
    if (!burst_->may_send(open_end_ms_ - size_ms_)) {
      pause(headers);
      return open_end_ms;
    }
    auto first = open_.extract(open_.begin());
    if (emit(first.value(), headers)) ++sent_;
    burst_->last_key = std::move(std::get<1>(first.value()));
  }
  move_to_end(open_end_ms);
  burst_->finish();
  trigger_.reset();
  update_hold();
  return open_end_ms;
}

void window_closer::resume(std::int64_t open_end_ms) {
  std::vector<header_view> headers;
  emit_closed(open_end_ms, trigger_ ? trigger_->view(headers).headers : std::span<const header_view>());
}

bool window_closer::emit(const open_window& window, std::span<const header_view> headers) {
  const auto& [end_ms, key, start_ms] = window;
  const bool is_stored = windows_ != nullptr ? windows_->get(as_bytes(key), start_ms, stored_)
                                             : sessions_->get(as_bytes(key), start_ms, end_ms, stored_);
  if (!is_stored) return false;
  try {
    read_stored(*key_, as_bytes(key));
    read_stored(*value_, bytes_view(stored_.bytes));
    what_.set_key(*result_key_, key_->get(), start_ms, end_ms);
  } catch (...) {
    // The current record isn't to blame, and a handler that skipped it would lose this result.
    node_->fail({errc::invalid_record, fmt::format("the result of the window from {} to {} can't be sent: {}", start_ms,
                                                   end_ms, current_exception_text())});
    return true;
  }
  key_bytes_.assign(as_bytes(key).begin(), as_bytes(key).end());
  if (sessions_ != nullptr) append_number(key_bytes_, end_ms);
  append_number(key_bytes_, start_ms);
  const record_view bytes{.timestamp_ms = windows_ != nullptr ? stored_.timestamp_ms : end_ms,
                          .key = key_bytes_,
                          .value = stored_.bytes,
                          .headers = headers};
  process_stored(*node_, {.store = store_, .bytes = bytes}, [&] {
    node_->forward({.key = result_key_->get(),
                    .value = value_->get(),
                    .timestamp_ms = bytes.timestamp_ms,
                    .headers = bytes.headers});
  });
  return true;
}

}  // namespace moldau::streams
