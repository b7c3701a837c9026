#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

/// The phases of a node, in their order. A node may skip phases as `may_follow` says, and never goes back.
enum class node_phase : std::uint8_t {
  starting,      ///< It joins the metadata quorum, and registers.
  recovering,    ///< A broker opens its logs.
  joining,       ///< The logs are open, and the broker waits to be unfenced.
  cancelled,     ///< A stop came before the registration, so the start fails.
  serving,       ///< The start has succeeded.
  handing_over,  ///< A clean stop moves the leaderships to other nodes.
  draining,      ///< Requests in flight get their responses.
  closing,       ///< No request runs any more. The node's own tasks end, and the logs close.
  stopped,
};

[[nodiscard]] bool may_follow(node_phase next, node_phase present);

/// A node's phase, its first fatal error, and the tasks that end with it. Lives on core 0.
class lifecycle {
 public:
  struct options {
    /// Called once, by `fail_node`.
    std::function<void(const error&)> on_fatal;
    /// Called when `has_given_up` becomes true, to end the requests to other nodes.
    std::function<void()> on_given_up;
    std::function<bool()> has_quorum_leader;
  };

  lifecycle(rt::world& world, options chosen);

  [[nodiscard]] node_phase phase() const { return phase_; }
  /// Asserts that `next` may follow the present phase.
  void enter(node_phase next);
  /// Enters the next phase of the start. Errors: the node has failed, or its start was cancelled.
  [[nodiscard]] result<void> advance_start(node_phase next);

  /// A stop will follow.
  void request_stop();
  /// The node can't go on. Only the first error counts.
  void fail_node(const error& why);
  /// As `fail_node`, for an error that the caller of the start gets instead of `on_fatal`.
  void fail_start(const error& why);
  [[nodiscard]] const std::optional<error>& failure() const { return failure_; }

  [[nodiscard]] bool is_starting() const { return phase_ < node_phase::serving; }
  /// Whether a stop has begun or will follow.
  [[nodiscard]] bool is_ending() const { return is_stop_requested_ || failure_ || phase_ > node_phase::serving; }
  /// Whether waits for other nodes must end.
  [[nodiscard]] bool has_given_up() const { return failure_ || phase_ == node_phase::cancelled || is_closing(); }
  [[nodiscard]] bool is_closing() const { return phase_ >= node_phase::closing; }
  /// For the waits of the start. Errors: the start must end.
  [[nodiscard]] result<void> check_waiting() const;

  /// Returns after that time, or earlier: at any `notify`, and at the end of any other pause. Call it in a loop.
  rt::task<void> pause(rt::duration time);
  /// Ends the pauses, because the metadata, the quorum's leader or the phase has changed.
  void notify() { changed_.notify_all(); }

  /// Runs a task that the stop waits for. Does nothing once the node is closing.
  void spawn(rt::task<void> work);
  /// Waits for those tasks.
  rt::task<void> drain_tasks();

 private:
  /// Returns false if the node has failed before.
  bool keep_failure(const error& why);

  rt::world& world_;
  options options_;
  node_phase phase_ = node_phase::starting;
  bool is_stop_requested_ = false;
  std::optional<error> failure_;
  rt::event changed_;
  rt::gate tasks_;
};

}  // namespace moldau::broker
