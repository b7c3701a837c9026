#include "admin/console/query_process.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <fstream>
#include <system_error>
#include <utility>

#include "core/real_world/cgroup.hpp"

namespace moldau::console {
namespace {

constexpr int query_check_interval_ms = 20;

/// Of all the console's children.
std::atomic<std::int64_t> query_memory_bytes = 0;
std::atomic<std::int64_t> query_count = 0;

class query_child {
 public:
  query_child() { ++query_count; }
  query_child(const query_child&) = delete;
  query_child& operator=(const query_child&) = delete;
  ~query_child() {
    if (process_ > 0) {
      ::kill(process_, SIGKILL);
      while (::waitpid(process_, nullptr, 0) < 0 && errno == EINTR) {
      }
    }
    if (channel_ >= 0) ::close(channel_);
    query_memory_bytes -= memory_bytes_;
    --query_count;
  }

  result<void> start() {
    int ends[2];
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return start_failure(errno);
    channel_ = ends[0];
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], query_channel);
    // A query can make DuckDB print, and the console's output is its log.
    for (const int stream : {0, 1, 2}) posix_spawn_file_actions_addopen(&actions, stream, "/dev/null", O_RDWR, 0);
    std::string name = "moldau";
    std::string argument(query_process_argument);
    char* const arguments[] = {name.data(), argument.data(), nullptr};
    pid_t started = 0;
    const int code = posix_spawn(&started, "/proc/self/exe", &actions, nullptr, arguments, environ);
    posix_spawn_file_actions_destroy(&actions);
    ::close(ends[1]);
    if (code != 0) return start_failure(code);
    process_ = started;
    // The kernel should rather end a query than the console.
    std::ofstream(fmt::format("/proc/{}/oom_score_adj", process_)) << 1000;
    return {};
  }

  /// Waits briefly, and sends and receives what it can. Returns false once the child has closed its end.
  bool exchange(std::string& unsent, std::string& received) {
    pollfd wanted{
        .fd = channel_, .events = static_cast<short>(unsent.empty() ? POLLIN : POLLIN | POLLOUT), .revents = 0};
    if (::poll(&wanted, 1, query_check_interval_ms) <= 0) return true;
    if (!unsent.empty()) {
      const ssize_t sent = ::send(channel_, unsent.data(), unsent.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent > 0) unsent.erase(0, static_cast<std::size_t>(sent));
      if (unsent.empty()) ::shutdown(channel_, SHUT_WR);
    }
    std::array<char, 65536> buffer;
    const ssize_t size = ::recv(channel_, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (size > 0) received.append(buffer.data(), static_cast<std::size_t>(size));
    return size > 0 || (size < 0 && (errno == EAGAIN || errno == EINTR));
  }

  /// Whether all children together have more than the limit, and this one more than its share.
  bool exceeds_memory(std::int64_t limit_bytes) {
    std::int64_t mapped = 0;
    std::int64_t resident = 0;
    std::int64_t of_files = 0;
    std::ifstream(fmt::format("/proc/{}/statm", process_)) >> mapped >> resident >> of_files;
    const std::int64_t before = std::exchange(memory_bytes_, (resident - of_files) * ::sysconf(_SC_PAGESIZE));
    return (query_memory_bytes += memory_bytes_ - before) > limit_bytes && memory_bytes_ > limit_bytes / query_count;
  }

 private:
  static std::unexpected<error> start_failure(int code) {
    return fail(errc::unknown_server_error,
                "The query's process can't start: " + std::generic_category().message(code));
  }

  pid_t process_ = 0;
  int channel_ = -1;
  std::int64_t memory_bytes_ = 0;
};

/// Adds the user's own credentials, as `sessions` has set them.
result<void> add_query_login(const options& settings, json& request) {
  request["client"] = settings.queries.client;
  request["registry"] = or_null(settings.queries.registry);
  if (!settings.login.is_used()) return {};
  const client::security_options& security = settings.consumer.client.security;
  json& login = request["login"] = {
      {"mechanism", security.mechanism.value()}, {"user", security.username}, {"password", security.password}};
  if (security.token_provider) {
    MOLDAU_TRY_ASSIGN(const client::oauth_token token, security.token_provider());
    login["token"] = token.value;
    login["expires_at_ms"] = token.expires_at_ms;
  }
  if (!settings.login.registry) return {};
  request["registry"] = *settings.login.registry;
  if (security.token_provider) {
    request["registry"]["bearer.auth.token"] = login["token"];
  } else {
    request["registry"]["basic.auth.user.info"] = security.username + ":" + security.password;
  }
  return {};
}

}  // namespace

result<json> ask_query_process(const options& settings, json request, const std::stop_token& stop,
                               const std::function<void(std::string)>& on_rows) {
  const query_options& limits = settings.queries;
  const std::int64_t memory_mb = limits.memory_mb.value_or(
      std::min<std::int64_t>(1024, (real_world::memory_limit().value_or(INT64_MAX) / 2) >> 20U));
  const std::chrono::milliseconds timeout(limits.timeout_ms);
  auto deadline = std::chrono::steady_clock::now() + timeout;
  request["memory_bytes"] = memory_mb << 20U;
  MOLDAU_TRY(add_query_login(settings, request));
  query_child child;
  MOLDAU_TRY(child.start());
  std::string unsent = json_text(request);
  std::string received;
  const auto exceeded = [](const std::string& limit, std::string_view option) {
    return fail(errc::invalid_request,
                fmt::format("The query has exceeded the console's limit of {}. Narrow it, run it with 'moldau sql', or "
                            "raise {}.",
                            limit, option));
  };
  const auto out_of_memory = exceeded(fmt::format("{} MiB", memory_mb), "--query-memory-mb");
  while (child.exchange(unsent, received)) {
    if (stop.stop_requested()) return fail(errc::invalid_request, "The query was cancelled.");
    for (std::size_t end = 0;
         received.starts_with(query_update_mark) && (end = received.find('\n')) != std::string::npos;) {
      if (end > 1) on_rows(received.substr(1, end - 1));
      received.erase(0, end + 1);
      deadline = std::chrono::steady_clock::now() + timeout;
    }
    if (child.exceeds_memory(memory_mb << 20U)) return out_of_memory;
    if (std::chrono::steady_clock::now() > deadline)
      return exceeded(fmt::format("{} ms", limits.timeout_ms), "--query-timeout-ms");
  }
  json answer = json::parse(received, nullptr, false);
  if (!answer.is_object())
    return fail(errc::unknown_server_error,
                "The query's process has ended without an answer; it may have lacked memory.");
  if (answer.contains("result")) return std::move(answer["result"]);
  if (text_member(answer, "message").starts_with("Out of Memory Error")) return out_of_memory;
  return fail(answer.at("code").get<errc>(), text_member(answer, "message"));
}

}  // namespace moldau::console
