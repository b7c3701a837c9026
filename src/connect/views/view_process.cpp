#include "connect/views/view_process.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "core/values/percent_encoding.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connect {

view_process::~view_process() {
  if (process_ > 0) reap();
  if (channel_ >= 0) ::close(channel_);
}

result<void> view_process::start(const std::string& request) {
  std::error_code failed;
  std::string program = std::filesystem::read_symlink("/proc/self/exe", failed).parent_path().parent_path() /
                        "libexec/moldau/moldau-view";
  const auto refuse = [&](int code) {
    return fatal(fmt::format("{} can't be started: {}", program, std::generic_category().message(code)));
  };
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) return refuse(errno);
  channel_ = ends[0];
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, ends[1], STDIN_FILENO);
  const std::array<char*, 2> arguments = {program.data(), nullptr};
  pid_t started = 0;
  const int code = posix_spawn(&started, program.c_str(), &actions, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  if (code != 0) return refuse(code);
  process_ = started;
  // The kernel should rather end a view than its worker.
  std::ofstream(fmt::format("/proc/{}/oom_score_adj", process_)) << 1000;
  // If the child has ended already, `read_lines` finds that.
  const std::string line = request + '\n';
  for (std::string_view rest = line; !rest.empty();) {
    const ssize_t sent = ::send(channel_, rest.data(), rest.size(), MSG_NOSIGNAL);
    if (sent < 0 && errno != EINTR) break;
    if (sent > 0) rest.remove_prefix(static_cast<std::size_t>(sent));
  }
  return {};
}

std::optional<std::vector<std::string>> view_process::read_lines(int timeout_ms) {
  std::vector<std::string> lines;
  pollfd wanted{.fd = channel_, .events = POLLIN, .revents = 0};
  if (::poll(&wanted, 1, timeout_ms) <= 0) return lines;
  std::array<char, 4096> buffer{};
  const ssize_t size = ::recv(channel_, buffer.data(), buffer.size(), 0);
  if (size < 0 && errno == EINTR) return lines;
  if (size <= 0) return std::nullopt;
  received_.append(buffer.data(), static_cast<std::size_t>(size));
  for (std::size_t end = received_.find('\n'); end != std::string::npos; end = received_.find('\n')) {
    lines.push_back(received_.substr(0, end));
    received_.erase(0, end + 1);
  }
  return lines;
}

void view_process::request_stop(bool is_pause, bool is_deletion) const {
  if (is_pause || is_deletion)
    static_cast<void>(::send(channel_, is_deletion ? "d" : "p", 1, MSG_NOSIGNAL | MSG_DONTWAIT));
  ::shutdown(channel_, SHUT_WR);
}

std::string view_process::reap() {
  const int process = std::exchange(process_, 0);
  ::kill(process, SIGKILL);
  int status = 0;
  while (::waitpid(process, &status, 0) < 0 && errno == EINTR) {
  }
  return WIFSIGNALED(status) ? fmt::format("was ended by signal {}", WTERMSIG(status))
                             : fmt::format("ended with exit code {}", WEXITSTATUS(status));
}

result<std::string> prepare_view_folder(const worker_config& worker, std::string_view view) {
  std::filesystem::path root = detail::trim(worker.text("moldau.views.dir"));
  const bool is_temporary = root.empty() && worker.is_distributed();
  std::error_code failed;
  if (is_temporary) root = std::filesystem::temp_directory_path(failed) / fmt::format("moldau-views-{}", ::geteuid());
  if (root.empty()) root = fmt::format("{}.views", worker.text("offset.storage.file.filename"));
  if (root.has_parent_path()) std::filesystem::create_directories(root.parent_path(), failed);
  const auto refuse = [&](const std::string& why) {
    return fatal(
        fmt::format("the views' state can't be kept in {}: {}; set the worker's moldau.views.dir", root.string(), why));
  };
  if (::mkdir(root.c_str(), 0700) != 0 && errno != EEXIST) return refuse(std::generic_category().message(errno));
  if (!is_temporary) return root / view;
  struct stat found{};
  if (::lstat(root.c_str(), &found) != 0 || !S_ISDIR(found.st_mode) || found.st_uid != ::geteuid())
    return refuse("it isn't this user's folder");
  return root / ("group-" + values::percent_encode(worker.text("group.id"))) / view;
}

void remove_view_folder(const std::string& folder) {
  std::error_code failed;
  std::filesystem::remove_all(folder, failed);
}

}  // namespace moldau::connect
