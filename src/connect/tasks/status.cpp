#include "connect/tasks/status.hpp"

#include <fmt/format.h>

#include "core/values/backoff.hpp"
#include "core/values/common_settings.hpp"

namespace moldau::connect {

void task_status::set_paused(bool is_paused) {
  if (std::exchange(is_started_, true) && is_paused == is_paused_) return;
  is_paused_ = is_paused;
  publish();
}

void task_status::stalled(stall kind, std::string_view reason) {
  if (reasons_.try_emplace(kind, reason).second) publish();
}

void task_status::recovered(stall kind) {
  if (reasons_.erase(kind) == 0) return;
  if (reasons_.empty()) env_.say(severity::info, "has recovered");
  publish();
}

void task_status::set_note(note kind, std::string_view text) {
  if (notes_[kind] == text) return;
  notes_[kind] = text;
  if (!text.empty()) env_.say(kind == note::expired ? severity::warning : severity::info, text);
  if (is_started_) publish();
}

void task_status::warn(std::string_view subject, std::string_view text) {
  // A status is one record in a topic, and people read it.
  constexpr std::size_t warnings_max = 20;
  const auto known = warnings_.find(subject);
  if (text == (known == warnings_.end() ? std::string_view() : known->second)) return;
  if (text.empty()) {
    warnings_.erase(known);
  } else {
    env_.say(severity::warning, text);
    if (known == warnings_.end() && warnings_.size() == warnings_max) return;
    warnings_.insert_or_assign(std::string(subject), text);
  }
  if (is_started_) publish();
}

bool task_status::take_report(const value& query) {
  if (const value& text = query[note_query]; !text.is_null()) {
    set_note(note::plugin, text.text());
  } else if (const value& warning = query[warning_query]; !warning.is_null()) {
    warn(query["subject"].text(), warning.text());
  } else if (!query[skip_query].is_null()) {
    env_.counts->skipped.fetch_add(1, std::memory_order_relaxed);
  } else {
    return false;
  }
  return true;
}

result<void> task_status::retry_outage(const std::function<result<void>()>& attempt,
                                       const std::function<void()>& undo) {
  for (int failures = 0;; ++failures) {
    const result<void> done = attempt();
    if (done && failures > 0) recovered(stall::start);
    if (done || !values::common::waits_out(settings({}, env_.config), done.error())) return done;
    if (failures == 0) env_.say(severity::warning, "can't start yet: " + done.error().message);
    stalled(stall::start, done.error().message);
    if (!env_.wishes->wait_ms(values::backoff_ms(250, failures, 5'000))) return done;
    undo();
  }
}

void task_status::report_wait(stall kind, std::string_view subject) {
  const std::string reason = fmt::format("waiting for {}", subject);
  env_.say(severity::warning, reason);
  stalled(kind, reason);
}

void task_status::publish() {
  std::string trace;
  for (const auto& [kind, reason] : reasons_) trace += fmt::format("Stalled: {}\n", reason);
  for (const auto& [subject, text] : warnings_) trace += fmt::format("Note: {}\n", text);
  for (const auto& [kind, text] : notes_) {
    if (!text.empty()) trace += fmt::format("Note: {}\n", text);
  }
  env_.counts->stalled = reasons_.empty() ? 0 : 1;
  env_.tell(is_paused_ ? task_state::paused : task_state::running, std::move(trace));
}

result<void> apply_kept_settings(environment& env, task_status& status, bool has_offsets) {
  const auto store = [&] {
    return status.wait(has_offsets ? env.keep_former_settings() : env.drop_former_settings(), stall::brokers,
                       "the worker's offset storage");
  };
  result<void> stored = store();
  while (!stored && stored.error().retriable() && env.wishes->wait_ms(1'000)) stored = store();
  MOLDAU_TRY(stored);
  std::string added;
  for (const auto& [name, text] : env.kept_settings()) {
    if (env.config.emplace(name, text).second) added += fmt::format(" {}={}", name, text);
  }
  if (!added.empty()) env.say(severity::info, "keeps the defaults with which it began:" + added);
  return {};
}

}  // namespace moldau::connect
