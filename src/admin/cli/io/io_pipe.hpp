#pragma once

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <ctime>

#include "moldau/core/result.hpp"

namespace moldau::cli::io {

[[nodiscard]] inline bool is_output_pipe() {
  struct stat facts = {};
  return ::fstat(STDOUT_FILENO, &facts) == 0 && S_ISFIFO(facts.st_mode);
}

/// Waits until the reader of standard output's pipe has taken all of it. Errors: `errc::closed`, if the reader has left
/// or `interrupted` is set.
[[nodiscard]] inline result<void> await_pipe_reader(const std::atomic<bool>& interrupted) {
  constexpr long pause_max_ns = 20'000'000;
  // No system call waits for an empty pipe, but `ppoll` notices at once that the reader has left.
  pollfd pipe = {.fd = STDOUT_FILENO, .events = 0, .revents = 0};
  for (timespec pause = {.tv_sec = 0, .tv_nsec = 20'000};; pause.tv_nsec = std::min(2 * pause.tv_nsec, pause_max_ns)) {
    int unread_bytes = 0;
    if (::ioctl(STDOUT_FILENO, FIONREAD, &unread_bytes) != 0 || unread_bytes == 0) return {};
    if (interrupted || pipe.revents != 0) return fail(errc::closed);
    ::ppoll(&pipe, 1, &pause, nullptr);
  }
}

}  // namespace moldau::cli::io
