#include "connect/tasks/sink_partition.hpp"

#include <utility>

#include "core/base/assert.hpp"

namespace moldau::connect {

void sink_partition::add_batch(std::int64_t first, std::int64_t next) {
  lower_to(first);
  if (!safe_) safe_ = first;
  pending_ = read_ = last_polled_ = next;
  check_order();
}

void sink_partition::defer_pending() {
  MOLDAU_ASSERT(!deferred_);
  deferred_ = std::exchange(pending_, std::nullopt);
  check_order();
}

void sink_partition::confirm_deferred() {
  if (deferred_) handed_over_ = std::exchange(deferred_, std::nullopt);
  check_order();
}

void sink_partition::drop_pending() {
  pending_.reset();
  reported_.clear();
}

bool sink_partition::mark_safe(std::int64_t next) {
  if (!handed_over_ || next < 0 || next > *handed_over_) return false;
  safe_ = next;
  if (committed_ > safe_) committed_.reset();
  check_order();
  return true;
}

void sink_partition::mark_committed() {
  committed_ = safe_;
  check_order();
}

void sink_partition::seek(std::int64_t next) {
  drop_pending();
  drop_deferred();
  lower_to(next);
  if (!safe_) safe_ = next;
  handed_over_ = read_ = next;
  check_order();
}

void sink_partition::return_to_safe() {
  drop_pending();
  drop_deferred();
  handed_over_.reset();
  read_ = safe_;
  check_order();
}

void sink_partition::lower_to(std::int64_t next) {
  // The group still has the higher offset, so the next safe one must be committed in any case.
  if (committed_ > next) committed_.reset();
  for (position* const one : {&safe_, &handed_over_, &deferred_, &pending_, &read_}) {
    if (*one > next) *one = next;
  }
}

void sink_partition::check_order() const {
  position below;
  for (const position& one : {committed_, safe_, handed_over_, deferred_, pending_, read_}) {
    if (!one) continue;
    MOLDAU_ASSERT(below <= one);
    below = one;
  }
  MOLDAU_ASSERT(safe_.has_value() == read_.has_value());
}

}  // namespace moldau::connect
