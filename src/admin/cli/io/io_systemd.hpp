#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/log.hpp"

/// The two protocols between a service and systemd: notifications (sd_notify(3)) and priorities in the journal.
/// Without systemd's environment variables, nothing is sent or changed. All functions are thread safe.
namespace moldau::cli::io {

/// Tells systemd that the start has succeeded.
void notify_ready();
/// Sets the line that `systemctl status` shows.
void notify_status(std::string_view text);
/// Resets the watchdog's timer.
void notify_alive();
/// The time without `notify_alive` after which systemd ends this process; nothing if there is no watchdog.
[[nodiscard]] std::optional<std::chrono::microseconds> watchdog_timeout();

/// Whether standard error goes straight to the journal.
[[nodiscard]] bool is_journal();
/// Writes whole lines to standard error. In the journal, each gets the priority of `level`.
void tell_at(base::log_level level, std::string_view lines);
inline void tell_error(std::string_view lines) {
  tell_at(base::log_level::error, lines);
}

}  // namespace moldau::cli::io
