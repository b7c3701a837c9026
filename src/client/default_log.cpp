#include "client/default_log.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <mutex>

#include "client/cluster/cluster.hpp"

namespace moldau::client {
namespace {

#ifdef MOLDAU_DEFAULT_LOG
constinit std::atomic<bool> has_default_log = true;
#else
constinit std::atomic<bool> has_default_log = false;
#endif

/// A pipe that polls as writable takes a short line at once. One without a reader would raise SIGPIPE.
void write_if_ready(std::string_view line) {
  pollfd target{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  if (::poll(&target, 1, 0) != 1 || target.revents != POLLOUT) return;
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, line.data(), line.size());
}

}  // namespace

bool warning_filter::admit(std::string_view text, bool is_retried, std::int64_t now_ms) {
  constexpr std::int64_t period_ms = 60'000;
  constexpr std::size_t lines_per_period = 10;
  // A change of leader or coordinator is over sooner.
  constexpr std::int64_t lasting_ms = 3'000;
  constexpr std::size_t lasting_count = 3;
  constexpr std::size_t problems_max = 1'000;

  if (now_ms >= period_end_ms_) {
    period_end_ms_ = now_ms + period_ms;
    lines_in_period_ = 0;
    std::erase_if(problems_, [&](const auto& each) { return now_ms - each.second.last_ms > period_ms; });
  }
  std::string kind(text);
  std::erase_if(kind, [](char each) { return each >= '0' && each <= '9'; });
  if (problems_.size() >= problems_max && !problems_.contains(kind)) return false;
  problem& known = problems_[kind];
  if (known.count == 0 || now_ms - known.last_ms > period_ms) known = {.first_ms = now_ms};
  known.last_ms = now_ms;
  ++known.count;
  if (is_retried && (known.count < lasting_count || now_ms - known.first_ms < lasting_ms)) return false;
  if (now_ms < known.silent_until_ms || lines_in_period_ == lines_per_period) return false;
  known.silent_until_ms = now_ms + period_ms;
  ++lines_in_period_;
  return true;
}

void enable_default_log() {
  has_default_log = true;
}

void log_by_default(cluster& of, std::string_view text, bool is_retried) {
  log_by_default(of.options(), of.world(), text, is_retried);
}

void log_by_default(const client_options& options, rt::world& home, std::string_view text, bool is_retried) {
  if (!has_default_log || options.log || !options.world.is_real()) return;
  struct shared_filter {
    std::mutex mutex;
    warning_filter filter;
  };
  // Never destroyed: a global client may warn while it closes at exit.
  static auto* const shared = new shared_filter();
  const std::lock_guard held(shared->mutex);
  text = text.substr(0, 1000);
  const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(home.now().time_since_epoch());
  if (shared->filter.admit(text, is_retried, now.count())) write_if_ready(fmt::format("moldau: {}\n", text));
}

void log_unfiltered(cluster& of, std::string_view text) {
  if (of.options().log) return of.log(log_severity::warn, text);
  if (has_default_log && of.options().world.is_real())
    write_if_ready(fmt::format("moldau: {}\n", text.substr(0, 1000)));
}

void log_retry(cluster& of, std::string_view text, bool is_new) {
  if (of.options().log && is_new) of.log(log_severity::warn, text);
  log_by_default(of, text, true);
}

}  // namespace moldau::client
