#pragma once

#include <functional>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/consumer.hpp"

namespace moldau::streams {

/// Knows until when a thread is certain to be a member of its group. After that its tasks may run elsewhere, and a
/// write from here could replace newer state. Belongs to the stream thread.
class session_guard {
 public:
  session_guard(rt::world& home, client::consumer& member, const client::consumer_options& options);

  [[nodiscard]] bool is_alive() const { return home_.now() < alive_until_; }
  /// Whether enough of the session is left to begin new writes.
  [[nodiscard]] bool is_safe(rt::time_point now) const { return now + margin_ < alive_until_; }
  /// Asks the consumer, which hears the heartbeats' responses.
  rt::task<void> refresh();
  /// Waits until the session is safe or has expired. Errors: `errc::unknown_member_id` for the latter.
  rt::task<result<void>> confirm();

  /// Calls `on_expiry` shortly before the session ends, and again and again until it is renewed. Runs until `stop`.
  rt::task<void> watch(std::function<void()> on_expiry);
  void stop();

 private:
  rt::world& home_;
  client::consumer& member_;
  rt::duration margin_;
  rt::time_point alive_until_{};
  rt::event wake_;
  bool is_stopped_ = false;
};

}  // namespace moldau::streams
