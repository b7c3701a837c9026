#include "admin/cli/io/io_systemd.hpp"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <syslog.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>

#include "admin/cli/io/io.hpp"

namespace moldau::cli::io {
namespace {

/// systemd discards a datagram of more than 4 KiB.
constexpr std::size_t systemd_status_bytes_max = 2048;

std::string_view read_systemd_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

/// Returns 0 or an errno. A `path` that begins with @ is in the abstract namespace.
int send_notification(std::string_view path, std::string_view message) {
  // It stays open: a process that has run out of descriptors must still reach the watchdog.
  static const int sender = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return ENAMETOOLONG;
  std::ranges::copy(path, address.sun_path);
  if (path.starts_with('@')) address.sun_path[0] = '\0';
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  const auto* const target = reinterpret_cast<const sockaddr*>(&address);
  while (::sendto(sender, message.data(), message.size(), MSG_NOSIGNAL, target, length) < 0) {
    if (errno != EINTR) return errno;
  }
  return 0;
}

void notify_systemd(std::string_view message) {
  const std::string_view path = read_systemd_variable("NOTIFY_SOCKET");
  if (path.empty()) return;
  static std::atomic<bool> has_warned = false;
  const int failure = send_notification(path, message);
  if (failure == 0 || has_warned.exchange(true)) return;
  tell_at(base::log_level::warn,
          fmt::format("moldau: systemd can't be notified at {}: {}\n", path, std::strerror(failure)));
}

int to_syslog_priority(base::log_level level) {
  if (level >= base::log_level::error) return LOG_ERR;
  if (level == base::log_level::warn) return LOG_WARNING;
  return level == base::log_level::info ? LOG_INFO : LOG_DEBUG;
}

}  // namespace

void notify_ready() {
  notify_systemd("READY=1");
}

void notify_status(std::string_view text) {
  std::string line(text.substr(0, systemd_status_bytes_max));
  // A line break would begin another assignment.
  std::ranges::replace(line, '\n', ' ');
  notify_systemd("STATUS=" + line);
}

void notify_alive() {
  notify_systemd("WATCHDOG=1");
}

std::optional<std::chrono::microseconds> watchdog_timeout() {
  // A child of the service inherits the variables.
  const std::string_view watched = read_systemd_variable("WATCHDOG_PID");
  if (!watched.empty() && watched != std::to_string(::getpid())) return std::nullopt;
  const std::string_view text = read_systemd_variable("WATCHDOG_USEC");
  std::int64_t microseconds = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), microseconds);
  if (parsed.ec != std::errc() || microseconds <= 0) return std::nullopt;
  return std::chrono::microseconds(microseconds);
}

bool is_journal() {
  // The variable is inherited also where standard error is redirected, so it names the stream.
  const std::string_view stream = read_systemd_variable("JOURNAL_STREAM");
  struct stat about{};
  return !stream.empty() && ::fstat(STDERR_FILENO, &about) == 0 &&
         stream == fmt::format("{}:{}", about.st_dev, about.st_ino);
}

void tell_at(base::log_level level, std::string_view lines) {
  static const bool has_priorities = is_journal();
  if (!has_priorities) return tell(lines);
  std::string out;
  for (const char one : lines) {
    if (out.empty() || out.back() == '\n') out += fmt::format("<{}>", to_syslog_priority(level));
    out.push_back(one);
  }
  tell(out);
}

}  // namespace moldau::cli::io
