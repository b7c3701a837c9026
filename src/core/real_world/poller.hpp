#pragma once

#include <cstdint>
#include <vector>

#include "core/real_world/unique_fd.hpp"
#include "core/rt/world.hpp"

namespace moldau::real_world {

/// One core's edge-triggered epoll set, with a timer and a way to interrupt a wait.
///
/// `wait` and `interrupt` touch only the kernel's state, so they may run while another thread holds the core. All other
/// calls need the core. An event names its watcher by a key that isn't reused, so a late one is dropped.
class poller {
 public:
  class watcher {
   public:
    /// `events` are epoll's bits. They may be outdated: the descriptor isn't always ready any more.
    virtual void on_ready(std::uint32_t events) = 0;

   protected:
    ~watcher() = default;
  };

  enum class key : std::uint64_t { none = 0 };
  struct event {
    key of = key::none;
    std::uint32_t events = 0;
  };

  /// Throws `std::system_error` if the process has no descriptors left.
  explicit poller(watcher& of_timer);

  /// Watches `fd` for reading and writing; an event follows if it is ready now. On failure `key::none`, with errno set.
  [[nodiscard]] key add(int fd, watcher& to);
  /// Asks for another event if the descriptor is ready now. On failure false, with errno set.
  [[nodiscard]] bool rearm(int fd, key of);
  /// Call it when the descriptor is closed, which takes it out of the set.
  void remove(key of);
  /// Replaces the timer's earlier setting.
  void set_timer(rt::duration from_now);

  /// Appends the events that have come. The timer's is the last, so that a timeout doesn't overtake a response.
  void wait(bool may_block, std::vector<event>& into);
  void interrupt();
  void dispatch(const event& one);

 private:
  struct slot {
    watcher* to = nullptr;
    std::uint32_t generation = 1;
  };
  [[nodiscard]] key add(int fd, watcher& to, std::uint32_t events);

  unique_fd epoll_;
  unique_fd interrupts_;
  unique_fd timer_;
  key timer_key_ = key::none;
  std::vector<slot> slots_;
  std::vector<std::uint32_t> free_slots_;
};

}  // namespace moldau::real_world
