#include "start_nodes.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/cli/io/io.hpp"
#include "apps/common/system.hpp"

namespace moldau::app {
namespace {

constexpr int first_port = 9092;
constexpr int last_port = 65534;

struct node_ports {
  int clients = 0;
  int controllers = 0;
};

/// One of the node's two streams: what it writes is passed on a line at a time.
struct output {
  int from = -1;
  bool is_error = false;
  std::string begun;
};

struct child {
  int number = 0;
  pid_t process = -1;
  std::array<output, 2> outputs;
};

std::vector<node_ports> free_ports(int nodes) {
  std::vector<node_ports> out;
  for (int port = first_port; port < last_port && std::ssize(out) < nodes; port += 2) {
    if (is_port_free(port) && is_port_free(port + 1)) out.push_back({port, port + 1});
  }
  return out;
}

/// What makes a node of the cluster out of a server.properties, or of the standalone node's settings.
std::vector<std::string> arguments_of(const cli::start_arguments& told, int number,
                                      const std::vector<node_ports>& ports) {
  std::string voters;
  for (std::size_t i = 0; i < ports.size(); ++i) {
    voters += fmt::format("{}{}@127.0.0.1:{}", i == 0 ? "" : ",", i + 1, ports[i].controllers);
  }
  const node_ports& own = ports[static_cast<std::size_t>(number) - 1];
  // These make the cluster, so they win over everything.
  std::map<std::string, std::string, std::less<>> settings = {
      {"node.id", std::to_string(number)},
      {"process.roles", "broker,controller"},
      {"controller.listener.names", "CONTROLLER"},
      {"listeners", fmt::format("PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}", own.clients, own.controllers)},
      {"advertised.listeners", fmt::format("PLAINTEXT://localhost:{}", own.clients)},
      {"controller.quorum.voters", voters},
      {"log.dirs", fmt::format("./moldau-data/{}", number)}};
  settings.insert(told.overrides.begin(), told.overrides.end());
  settings.emplace("moldau.admin.port", "-1");
  if (const auto audit = settings.find("moldau.audit.dir"); audit != settings.end() && !audit->second.empty()) {
    audit->second += fmt::format("/{}", number);
  }
  for (const char* name : {"moldau.schema.registry.listener", "moldau.rest.listener"}) {
    const auto listener = settings.find(name);
    if (listener == settings.end()) continue;
    // Each node takes the next port.
    const std::size_t digits = listener->second.rfind(':') + 1;
    const long port = std::strtol(listener->second.c_str() + digits, nullptr, 10);
    if (port > 0 && port <= last_port)
      listener->second.replace(digits, std::string::npos, std::to_string(port + number - 1));
  }
  if (!told.file) {
    const std::string copies = std::to_string(std::min<std::size_t>(ports.size(), 3));
    for (const char* name :
         {"default.replication.factor", "offsets.topic.replication.factor", "transaction.state.log.replication.factor",
          "share.coordinator.state.topic.replication.factor"}) {
      settings.emplace(name, copies);
    }
  }
  std::vector<std::string> out = {"moldau", "start"};
  if (told.file) out.push_back(*told.file);
  for (const auto& [name, value] : settings) {
    out.emplace_back("--override");
    out.push_back(fmt::format("{}={}", name, value));
  }
  return out;
}

std::optional<child> launch(int number, std::vector<std::string> arguments) {
  std::array<std::array<int, 2>, 2> pipes{};
  for (auto& one : pipes) {
    if (::pipe2(one.data(), O_CLOEXEC) != 0) return std::nullopt;
  }
  std::vector<char*> words;
  for (std::string& one : arguments) words.push_back(one.data());
  words.push_back(nullptr);
  const pid_t parent = ::getpid();
  const pid_t process = ::fork();
  if (process == 0) {
    // Only calls that are safe after a fork, until the program is another one. The terminal's Ctrl-C is for the parent,
    // which stops the nodes.
    ::setpgid(0, 0);
    ::prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (::getppid() != parent) ::_exit(cli::exit_failed);
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    ::dup2(pipes[0][1], STDOUT_FILENO);
    ::dup2(pipes[1][1], STDERR_FILENO);
    ::execv("/proc/self/exe", words.data());
    ::_exit(cli::exit_failed);
  }
  for (auto& one : pipes) ::close(one[1]);
  if (process < 0) {
    for (auto& one : pipes) ::close(one[0]);
    return std::nullopt;
  }
  return child{.number = number,
               .process = process,
               .outputs = {output{.from = pipes[0][0], .is_error = false, .begun = {}},
                           output{.from = pipes[1][0], .is_error = true, .begun = {}}}};
}

/// A line that the terminal doesn't take is lost: the nodes go on.
void pass_on(int number, const output& from, std::string_view line) {
  const std::string text = fmt::format("{} | {}\n", number, line);
  if (from.is_error) {
    cli::io::tell(text);
  } else if (cli::io::write_out(text)) {
    static_cast<void>(cli::io::flush_out());
  }
}

/// False once the node has closed it.
bool read_output(int number, output& from) {
  std::array<char, 16384> bytes{};
  const ssize_t got = ::read(from.from, bytes.data(), bytes.size());
  if (got < 0 && errno == EINTR) return true;
  if (got > 0) from.begun.append(bytes.data(), static_cast<std::size_t>(got));
  std::size_t at = 0;
  for (auto end = from.begun.find('\n'); end != std::string::npos; end = from.begun.find('\n', at)) {
    pass_on(number, from, std::string_view(from.begun).substr(at, end - at));
    at = end + 1;
  }
  from.begun.erase(0, at);
  if (got > 0) return true;
  if (!from.begun.empty()) pass_on(number, from, from.begun);
  ::close(std::exchange(from.from, -1));
  return false;
}

}  // namespace

int start_nodes(const cli::start_arguments& told) {
  const std::vector<node_ports> ports = free_ports(told.nodes);
  if (std::ssize(ports) < told.nodes) {
    cli::io::tell(fmt::format("moldau: there are not enough free ports for {} nodes\n", told.nodes));
    return cli::exit_failed;
  }
  sigset_t watched;
  sigemptyset(&watched);
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGCHLD}) sigaddset(&watched, number);
  ::sigprocmask(SIG_BLOCK, &watched, nullptr);
  const int signals = ::signalfd(-1, &watched, SFD_CLOEXEC);

  std::vector<child> nodes;
  bool stopping = false;
  int exit_code = 0;
  const auto stop_all = [&] {
    stopping = true;
    for (const child& one : nodes) {
      if (one.process > 0) ::kill(one.process, SIGTERM);
    }
  };
  for (int number = 1; number <= told.nodes; ++number) {
    auto started = launch(number, arguments_of(told, number, ports));
    if (!started) {
      cli::io::tell(fmt::format("moldau: can't start node {}: {}\n", number, std::strerror(errno)));
      exit_code = cli::exit_failed;
      stop_all();
      break;
    }
    nodes.push_back(*std::move(started));
  }
  if (!stopping) {
    std::string servers;
    for (const node_ports& one : ports)
      servers += fmt::format("{}localhost:{}", servers.empty() ? "" : ",", one.clients);
    cli::io::tell(fmt::format("moldau: {} nodes for trying out; clients connect to {}\n", told.nodes, servers));
  }

  const auto reap = [&] {
    for (child& one : nodes) {
      int status = 0;
      if (one.process <= 0 || ::waitpid(one.process, &status, WNOHANG) != one.process) continue;
      one.process = -1;
      if (stopping && status == 0) continue;
      exit_code = cli::exit_failed;
      const auto left = std::ranges::count_if(nodes, [](const child& node) { return node.process > 0; });
      cli::io::tell(
          fmt::format("moldau: node {} {}; {} of {} still run\n", one.number, describe_exit(status), left, told.nodes));
    }
  };
  for (;;) {
    std::vector<pollfd> watch = {{.fd = signals, .events = POLLIN, .revents = 0}};
    std::vector<std::pair<int, output*>> behind;
    for (child& one : nodes) {
      for (output& from : one.outputs) {
        if (from.from < 0) continue;
        watch.push_back({.fd = from.from, .events = POLLIN, .revents = 0});
        behind.emplace_back(one.number, &from);
      }
    }
    const bool all_ended = std::ranges::none_of(nodes, [](const child& one) { return one.process > 0; });
    if (all_ended && behind.empty()) break;
    if (::poll(watch.data(), watch.size(), -1) < 0 && errno != EINTR) break;
    for (std::size_t i = 0; i < behind.size(); ++i) {
      if (watch[i + 1].revents != 0) read_output(behind[i].first, *behind[i].second);
    }
    if (watch.front().revents == 0) continue;
    signalfd_siginfo what{};
    if (::read(signals, &what, sizeof what) != sizeof what) continue;
    if (what.ssi_signo == SIGCHLD) {
      reap();
    } else {
      stop_all();
    }
  }
  ::close(signals);
  return exit_code;
}

}  // namespace moldau::app
