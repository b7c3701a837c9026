#pragma once

#include <memory>

#include "core/real_world/host.hpp"
#include "core/rt/world.hpp"

namespace moldau::app {

/// Resets systemd's watchdog for as long as every core runs its work. Does nothing without `WatchdogSec`.
/// Create it on core 0, and destroy it after the host has stopped.
class systemd_watchdog {
 public:
  explicit systemd_watchdog(real_world::host& host);

 private:
  /// Passes through the cores from this one on, so a frozen core ends the notifications.
  void visit(unsigned core);
  void complete_round();

  real_world::host& host_;
  rt::duration interval_{};
  std::unique_ptr<rt::timer> timer_;
};

}  // namespace moldau::app
