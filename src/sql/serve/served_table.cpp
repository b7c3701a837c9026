#include "sql/serve/served_table.hpp"

#include <fmt/format.h>

namespace moldau::serve {

std::optional<result<table_state>> served_table::read_state(const topic_ends& ends) const {
  if (ends.offsets.empty() || !state_ || !*state_ || !(*state_)->followed()) return state_;
  const bool is_behind =
      !(*state_)->followed()->shape.epoch.starts_with(ends.topic_id) || views::count_lag(reached_, ends.offsets) > 0;
  return is_behind ? std::nullopt : state_;
}

std::optional<result<table_state>> served_table::state(const topic_ends& ends) const {
  const std::scoped_lock lock(mutex_);
  return read_state(ends);
}

result<table_state> served_table::await_state(const topic_ends& ends, const std::stop_token& until) const {
  std::unique_lock lock(mutex_);
  if (!updated_.wait(lock, until, [&] { return read_state(ends).has_value(); })) return moldau::fail(errc::cancelled);
  return *state_;
}

void served_table::publish(std::shared_ptr<const table_copy> copy, views::positions reached) {
  std::shared_ptr<const table_copy> recent_rows;
  if (copy && !copy->shape.has_key) recent_rows.swap(copy);
  {
    const std::scoped_lock lock(mutex_);
    if (state_ && !*state_) return;
    if (!state_) {
      state_ = table_state();
      if (!topic_warning_.empty()) (*state_)->warning = std::make_shared<const std::string>(topic_warning_);
    }
    // A former copy is freed outside of the lock.
    (*state_)->copy.swap(copy);
    (*state_)->recent_rows.swap(recent_rows);
    reached_ = std::move(reached);
    problem_.clear();
  }
  updated_.notify_all();
  notify_();
}

void served_table::fail(error why) {
  std::optional<result<table_state>> former = std::unexpected(std::move(why));
  {
    const std::scoped_lock lock(mutex_);
    if (state_ && !*state_) return;
    state_.swap(former);
  }
  stop.request_stop();
  updated_.notify_all();
  notify_();
}

void served_table::note_problem(std::string sentence) {
  const std::scoped_lock lock(mutex_);
  problem_ = std::move(sentence);
}

void served_table::note_warning(std::string sentence) {
  const std::scoped_lock lock(mutex_);
  topic_warning_ = std::move(sentence);
}

void served_table::update_warning(std::int64_t now_ms) {
  constexpr std::int64_t delay_max_ms = 5000;
  const std::scoped_lock lock(mutex_);
  if (!state_ || !*state_ || !(*state_)->followed()) return;
  std::string sentence = topic_warning_;
  if (now_ms - current_ms_ > delay_max_ms) {
    sentence = fmt::format("the copy of '{}' isn't up to date, because {}", name_,
                           problem_.empty() ? "the brokers are slow or unreachable" : problem_);
  }
  std::shared_ptr<const std::string>& warning = (*state_)->warning;
  if (sentence != (warning ? *warning : ""))
    warning = sentence.empty() ? nullptr : std::make_shared<const std::string>(std::move(sentence));
}

}  // namespace moldau::serve
