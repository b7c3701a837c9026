#include "connect/tasks/status.hpp"

#include <fmt/format.h>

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

void task_status::report_wait(stall kind, std::string_view subject) {
  const std::string reason = fmt::format("waiting for {}", subject);
  env_.say(severity::warning, reason);
  stalled(kind, reason);
}

void task_status::publish() {
  std::string trace;
  for (const auto& [kind, reason] : reasons_) trace += fmt::format("Stalled: {}\n", reason);
  for (const auto& [kind, text] : notes_) {
    if (!text.empty()) trace += fmt::format("Note: {}\n", text);
  }
  env_.counts->stalled = reasons_.empty() ? 0 : 1;
  env_.tell(is_paused_ ? task_state::paused : task_state::running, std::move(trace));
}

}  // namespace moldau::connect
