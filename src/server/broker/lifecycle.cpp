#include "server/broker/lifecycle.hpp"

#include <utility>

#include "core/base/assert.hpp"

namespace moldau::broker {
namespace {

std::unexpected<error> cancelled_start_error() {
  return fail(errc::closed, "this node was stopped while it waited for its cluster");
}

}  // namespace

bool may_follow(node_phase next, node_phase present) {
  using enum node_phase;
  switch (next) {
    case starting:
      return false;
    case recovering:
    case cancelled:
      return present == starting;
    case joining:
      return present == recovering;
    case serving:
      // A node that is only a controller has no logs to open.
      return present == joining || present == starting;
    case handing_over:
      return present == serving;
    case draining:
      return present < draining;
    case closing:
      return present == draining;
    case stopped:
      return present == closing;
  }
  std::unreachable();
}

lifecycle::lifecycle(rt::world& world, options chosen) : world_(world), options_(std::move(chosen)) {}

void lifecycle::enter(node_phase next) {
  MOLDAU_ASSERT(may_follow(next, phase_));
  // Only a failure lets a node stop without its handover.
  MOLDAU_ASSERT(next != node_phase::draining || phase_ == node_phase::handing_over || failure_);
  const bool had_given_up = has_given_up();
  phase_ = next;
  if (!had_given_up && has_given_up()) options_.on_given_up();
  notify();
}

result<void> lifecycle::advance_start(node_phase next) {
  MOLDAU_ASSERT(is_starting() && next <= node_phase::serving);
  if (failure_) return std::unexpected<error>(*failure_);
  if (phase_ == node_phase::cancelled) return cancelled_start_error();
  enter(next);
  return {};
}

void lifecycle::request_stop() {
  is_stop_requested_ = true;
  notify();
}

bool lifecycle::keep_failure(const error& why) {
  if (failure_) return false;
  const bool had_given_up = has_given_up();
  failure_ = why;
  if (!had_given_up) options_.on_given_up();
  notify();
  return true;
}

void lifecycle::fail_node(const error& why) {
  if (keep_failure(why)) options_.on_fatal(why);
}

void lifecycle::fail_start(const error& why) {
  MOLDAU_ASSERT(is_starting());
  keep_failure(why);
}

result<void> lifecycle::check_waiting() const {
  if (failure_) return std::unexpected<error>(*failure_);
  // With a controller, a registered broker goes on to where it can stop cleanly.
  if (has_given_up() || (is_stop_requested_ && !options_.has_quorum_leader())) return cancelled_start_error();
  return {};
}

rt::task<void> lifecycle::pause(rt::duration time) {
  const auto timer = world_.post_at(world_.now() + time, [this] { notify(); });
  co_await changed_.wait();
}

void lifecycle::spawn(rt::task<void> work) {
  if (!is_closing()) tasks_.spawn(std::move(work));
}

rt::task<void> lifecycle::drain_tasks() {
  MOLDAU_ASSERT(is_closing());
  return tasks_.drained();
}

}  // namespace moldau::broker
