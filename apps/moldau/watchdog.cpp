#include "watchdog.hpp"

#include <chrono>

#include "admin/cli/io/io_systemd.hpp"

namespace moldau::app {
namespace {

/// A pause of up to nine tenths of the timeout is survived.
constexpr int watchdog_rounds_per_timeout = 10;

}  // namespace

systemd_watchdog::systemd_watchdog(real_world::host& host) : host_(host) {
  const auto timeout = cli::io::watchdog_timeout();
  if (!timeout) return;
  interval_ = std::chrono::duration_cast<rt::duration>(*timeout / watchdog_rounds_per_timeout);
  complete_round();
}

void systemd_watchdog::visit(unsigned core) {
  if (core == host_.core_count()) {
    host_.core(0).post([this] { complete_round(); });
  } else {
    host_.core(core).post([this, core] { visit(core + 1); });
  }
}

void systemd_watchdog::complete_round() {
  cli::io::notify_alive();
  rt::world& world = host_.core(0);
  timer_ = world.post_at(world.now() + interval_, [this] { visit(1); });
}

}  // namespace moldau::app
