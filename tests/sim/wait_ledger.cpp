#include "tests/sim/wait_ledger.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace moldau::scenarios {

void wait_ledger::restart_wait(queue_state& of) {
  of.since = world_.now();
  of.polls_by_worker.assign(workers_, 0);
}

void wait_ledger::add_job(queue_state& to, offset at) {
  to.waiting.insert(at);
  if (*to.waiting.begin() == at) restart_wait(to);
}

void wait_ledger::note_produced(const std::string& queue, offset at) {
  queue_state& to = queues_[queue];
  if (!to.delivered.contains(at)) add_job(to, at);
}

void wait_ledger::note_released(const std::string& queue, offset at) {
  add_job(queues_[queue], at);
}

void wait_ledger::note_delivered(const std::string& queue, offset at) {
  queue_state& from = queues_[queue];
  ++deliveries_;
  from.delivered.insert(at);
  if (!from.waiting.empty() && *from.waiting.begin() == at) restart_wait(from);
  from.waiting.erase(at);
}

void wait_ledger::note_poll(std::size_t worker) {
  ++polls_;
  for (auto& [name, queue] : queues_) {
    if (!queue.waiting.empty()) ++queue.polls_by_worker.at(worker);
  }
  check();
}

void wait_ledger::check() {
  for (const auto& [name, queue] : queues_) {
    if (queue.waiting.empty() || !out_.passed()) continue;
    const std::size_t polls = std::ranges::min(queue.polls_by_worker);
    const rt::duration time = world_.now() - queue.since;
    if (polls <= limits_.polls && time <= limits_.time) continue;
    const auto in_ms = [](rt::duration of) { return of / std::chrono::milliseconds(1); };
    out_.fail(fmt::format("offset {} of {} has been its first job for {} polls and {} ms; the bounds are {} and {} ms",
                          queue.waiting.begin()->value(), name, polls, in_ms(time), limits_.polls,
                          in_ms(limits_.time)));
  }
}

std::size_t wait_ledger::waiting_in(const std::string& queue) const {
  const auto found = queues_.find(queue);
  return found == queues_.end() ? 0 : found->second.waiting.size();
}

bool wait_ledger::has_waiting_jobs() const {
  return std::ranges::any_of(queues_, [](const auto& one) { return !one.second.waiting.empty(); });
}

}  // namespace moldau::scenarios
