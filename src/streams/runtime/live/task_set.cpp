#include "streams/runtime/live/task_set.hpp"

#include <fmt/format.h>

#include <chrono>
#include <utility>

namespace moldau::streams {

task_id task_set::task_of(const topic_partition& partition) const {
  const std::optional<task_input> input = with_.plan.input_of(partition.topic);
  // The consumer accepts only partitions of the topics that it subscribed to.
  MOLDAU_ASSERT(input.has_value());
  return {.subtopology = static_cast<std::int32_t>(input->subtopology), .partition = partition.partition.value()};
}

task_slot* task_set::find(const topic_partition& partition) {
  const auto found = slots_.find(task_of(partition));
  return found == slots_.end() || !found->second.partitions.contains(partition) ? nullptr : &found->second;
}

std::vector<task_slot*> task_set::all() {
  std::vector<task_slot*> out;
  out.reserve(slots_.size());
  for (auto& [id, slot] : slots_) out.push_back(&slot);
  return out;
}

std::vector<task_slot*> task_set::in_state(task_state state) {
  std::vector<task_slot*> out = all();
  std::erase_if(out, [&](const task_slot* slot) { return slot->state_ != state; });
  return out;
}

std::size_t task_set::uncommitted_bytes() const {
  std::size_t sum = 0;
  for (const auto& [id, slot] : slots_) sum += slot.task_ ? slot.task_->uncommitted_bytes() : 0;
  return sum;
}

void task_set::move_to(task_slot& slot, task_state to) {
  MOLDAU_ASSERT(is_transition(slot.state_, to));
  const bool is_open = to != task_state::assigned && to != task_state::closed;
  if (is_open) {
    MOLDAU_ASSERT(slot.task_ != nullptr);
    // A task processes only complete stores, and one that has failed is never committed.
    MOLDAU_ASSERT(to == task_state::restoring || slot.task_->is_restored());
    MOLDAU_ASSERT(to != task_state::committing || !slot.task_->failure());
  } else if (slot.task_) {
    if (slot.state_ != task_state::restoring) slot.task_->abort_transaction();
    with_.held->set(slot.id_, slot.task_->saved_offset_sum());
    slot.task_.reset();
  } else if (slot.standby_ && to == task_state::closed) {
    slot.standby_->save_stores();
    with_.held->set(slot.id_, slot.standby_->saved_offset_sum());
    slot.standby_.reset();
  }
  if (to == task_state::running) with_.held->set(slot.id_, slot.task_->offset_sum(), /*is_current=*/true);
  if (slot.state_ == task_state::restoring || to == task_state::restoring) ++restoring_version_;
  if (slot.state_ != task_state::committing && to != task_state::committing) slot.active_at = with_.home.now();
  slot.state_ = to;
  with_.board.set_state(with_.number, slot.id_, to);
}

void task_set::assign(const std::vector<topic_partition>& partitions) {
  for (const topic_partition& partition : partitions) {
    const task_id id = task_of(partition);
    const auto [slot, is_new] = slots_.try_emplace(id, id);
    if (is_new) with_.held->claim(id);
    slot->second.partitions[partition] = false;
    move_to(slot->second, task_state::assigned);
  }
  std::erase_if(stalls_, [&](const auto& each) { return !slots_.contains(each.first.first); });
}

void task_set::remove(const std::vector<topic_partition>& partitions) {
  for (const topic_partition& partition : partitions) {
    task_slot* const slot = find(partition);
    if (slot == nullptr) continue;
    slot->partitions.erase(partition);
    if (!slot->partitions.empty()) {
      move_to(*slot, task_state::assigned);
      continue;
    }
    const task_id id = slot->id_;
    move_to(*slot, task_state::closed);
    with_.held->release(id, with_.home.now());
    slots_.erase(id);
  }
}

void task_set::close_all() {
  for (auto& [id, slot] : slots_) {
    move_to(slot, task_state::closed);
    with_.held->release(id, with_.home.now());
  }
  slots_.clear();
}

void task_set::open(task_slot& slot, std::unique_ptr<live_task> task) {
  MOLDAU_ASSERT(slot.task_ == nullptr && slot.standby_ == nullptr);
  slot.task_ = std::move(task);
  move_to(slot, task_state::restoring);
  with_.board.set_metrics(with_.number, slot.id_, slot.task_->metrics());
}

void task_set::add_standby(std::unique_ptr<live_task> standby, bool has_caught_up) {
  task_slot& slot = slots_.at(standby->id());
  MOLDAU_ASSERT(slot.task_ == nullptr && slot.standby_ == nullptr);
  with_.held->set(slot.id_, standby->offset_sum(), has_caught_up);
  slot.standby_ = std::move(standby);
}

void task_set::promote(task_slot& slot) {
  MOLDAU_ASSERT(slot.standby_ != nullptr);
  ++with_.counts.promotions;
  with_.board.set_counts(with_.number, with_.counts);
  open(slot, std::exchange(slot.standby_, nullptr));
}

void task_set::advance(task_slot& slot, task_state to) {
  MOLDAU_ASSERT(to == task_state::running || to == task_state::committing);
  move_to(slot, to);
}

void task_set::restart(task_slot& slot) {
  if (slot.task_) ++with_.counts.task_restarts;
  move_to(slot, task_state::assigned);
  slot.retry_at = with_.home.now() + std::chrono::milliseconds(with_.options.client.retry_backoff_max_ms);
}

result<void> task_set::rebuild(task_slot& slot, std::string_view why) {
  with_.warn("{}: task {} is restored from the beginning of its changelogs", why, to_string(slot.id_));
  move_to(slot, task_state::assigned);
  slot.standby_.reset();
  with_.held->remove(slot.id_);
  return with_.storage.wipe(slot.id_);
}

result<void> task_set::check_failures() {
  for (auto& [id, slot] : slots_) {
    if (!slot.task_ || !slot.task_->failure()) continue;
    const error why = *slot.task_->failure();
    if (!slot.task_->is_damaged()) return fail(why.code, fmt::format("task {} failed: {}", to_string(id), why.message));
    MOLDAU_TRY(note_stall(id, stalled_step::commit, why));
    MOLDAU_TRY(rebuild(slot, why.message));
  }
  return {};
}

result<void> task_set::note_stall(task_id task, stalled_step step, const error& why) {
  const rt::time_point now = with_.home.now();
  const rt::time_point since = stalls_.try_emplace({task, step}, now).first->second;
  if (now - since < std::chrono::milliseconds(with_.options.task_timeout_ms)) return {};
  return fail(why.code,
              fmt::format("task {} couldn't {} for {} ms (task.timeout.ms): {}", to_string(task),
                          step == stalled_step::open ? "start" : "commit", with_.options.task_timeout_ms, why.message));
}

}  // namespace moldau::streams
