#include "child_processes.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

#include "admin/cli/io/io.hpp"

namespace moldau::app {

child_processes::child_processes(handlers given) : handlers_(std::move(given)) {
  sigset_t watched;
  sigemptyset(&watched);
  for (const int number : {SIGINT, SIGTERM, SIGCHLD}) sigaddset(&watched, number);
  // A blocked signal is delivered even if it is ignored, but nohup must keep its effect.
  struct sigaction on_hangup{};
  if (::sigaction(SIGHUP, nullptr, &on_hangup) != 0 || on_hangup.sa_handler != SIG_IGN) sigaddset(&watched, SIGHUP);
  ::sigprocmask(SIG_BLOCK, &watched, nullptr);
  signals_ = ::signalfd(-1, &watched, SFD_CLOEXEC);
}

child_processes::~child_processes() {
  ::close(signals_);
}

result<void> child_processes::start(std::string name, std::vector<std::string> arguments) {
  std::array<std::array<int, 2>, 2> pipes{{{-1, -1}, {-1, -1}}};
  arguments.insert(arguments.begin(), "moldau");
  std::vector<char*> words;
  for (std::string& one : arguments) words.push_back(one.data());
  words.push_back(nullptr);
  const pid_t parent = ::getpid();
  const bool has_pipes = std::ranges::all_of(pipes, [](auto& one) { return ::pipe2(one.data(), O_CLOEXEC) == 0; });
  const pid_t process = has_pipes ? ::fork() : -1;
  if (process == 0) {
    // Only calls that are safe after a fork. The terminal's Ctrl-C is for the parent, which stops the children.
    ::setpgid(0, 0);
    ::prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (::getppid() != parent) ::_exit(1);
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    ::dup2(pipes[0][1], STDOUT_FILENO);
    ::dup2(pipes[1][1], STDERR_FILENO);
    ::execv("/proc/self/exe", words.data());
    ::_exit(1);
  }
  const int cause = errno;
  for (const auto& one : pipes) ::close(one[1]);
  if (process < 0) {
    for (const auto& one : pipes) ::close(one[0]);
    return fail(errc::io_error, std::strerror(cause));
  }
  children_.push_back({.name = std::move(name),
                       .process = process,
                       .outputs = {output{.descriptor = pipes[0][0]}, output{.descriptor = pipes[1][0]}}});
  return {};
}

void child_processes::stop(std::string_view name) {
  for (const child& one : children_) {
    if (one.process > 0 && one.name == name) ::kill(one.process, SIGTERM);
  }
}

void child_processes::stop_all() {
  for (const child& one : children_) stop(one.name);
}

std::size_t child_processes::running() const {
  return static_cast<std::size_t>(std::ranges::count_if(children_, [](const child& one) { return one.process > 0; }));
}

void child_processes::run() {
  for (;;) {
    std::vector<pollfd> watched = {{.fd = signals_, .events = POLLIN, .revents = 0}};
    for (const child& one : children_) {
      // poll skips a negative descriptor.
      for (const output& from : one.outputs) watched.push_back({.fd = from.descriptor, .events = POLLIN, .revents = 0});
    }
    // A child's own children may keep its pipes open, so the end doesn't wait for more output.
    const int ready = ::poll(watched.data(), watched.size(), running() > 0 ? -1 : 0);
    if (ready == 0 || (ready < 0 && errno != EINTR)) return;
    for (std::size_t i = 1; i < watched.size(); ++i) {
      if (watched[i].revents != 0) read_lines(children_[(i - 1) / 2], (i - 1) % 2);
    }
    signalfd_siginfo received{};
    if (watched.front().revents == 0 || ::read(signals_, &received, sizeof received) != sizeof received) continue;
    if (received.ssi_signo == SIGCHLD) {
      report_exits();
    } else {
      handlers_.on_interrupt();
    }
  }
}

void child_processes::read_lines(child& from, std::size_t stream) {
  auto& [descriptor, text] = from.outputs.at(stream);
  std::array<char, 16384> bytes{};
  const ssize_t size = ::read(descriptor, bytes.data(), bytes.size());
  if (size < 0 && errno == EINTR) return;
  if (size > 0) {
    text.append(bytes.data(), static_cast<std::size_t>(size));
  } else {
    ::close(std::exchange(descriptor, -1));
    if (!text.empty()) text += '\n';
  }
  std::size_t begin = 0;
  for (auto end = text.find('\n'); end != std::string::npos; end = text.find('\n', begin = end + 1)) {
    const std::string_view line = std::string_view(text).substr(begin, end - begin);
    if (stream == 0) {
      handlers_.on_line(from.name, line);
    } else {
      cli::io::tell(fmt::format("{} | {}\n", from.name, line));
    }
  }
  text.erase(0, begin);
}

void child_processes::report_exits() {
  // By index, because a handler may start a child.
  for (std::size_t i = 0; i < children_.size(); ++i) {
    child& one = children_[i];
    int status = 0;
    if (one.process <= 0 || ::waitpid(one.process, &status, WNOHANG) != one.process) continue;
    one.process = -1;
    handlers_.on_exit(one.name, status);
  }
}

}  // namespace moldau::app
