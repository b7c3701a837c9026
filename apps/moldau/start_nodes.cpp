#include "start_nodes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/cli/io/io.hpp"
#include "apps/common/system.hpp"
#include "child_processes.hpp"

namespace moldau::app {
namespace {

constexpr int first_port = 9092;
constexpr int last_port = 65534;

struct node_ports {
  int clients = 0;
  int controllers = 0;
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
  std::vector<std::string> out = {"start"};
  if (told.file) out.push_back(*told.file);
  for (const auto& [name, value] : settings) {
    out.emplace_back("--override");
    out.push_back(fmt::format("{}={}", name, value));
  }
  return out;
}

/// Whether the nodes would begin a second, empty cluster inside the log directory of a single node.
bool would_hide_single_node(const cli::start_arguments& told) {
  std::error_code ignored;
  return !told.overrides.contains("log.dirs") && std::filesystem::exists("moldau-data/meta.properties", ignored) &&
         !std::filesystem::exists("moldau-data/1", ignored);
}

}  // namespace

int start_nodes(const cli::start_arguments& told) {
  if (would_hide_single_node(told)) {
    cli::io::tell(
        "moldau: ./moldau-data has a single node's data, and --nodes would start another, empty cluster inside it. Run "
        "the command in another folder\n");
    return cli::exit_failed;
  }
  const std::vector<node_ports> ports = free_ports(told.nodes);
  if (std::ssize(ports) < told.nodes) {
    cli::io::tell(fmt::format("moldau: there are not enough free ports for {} nodes\n", told.nodes));
    return cli::exit_failed;
  }
  bool stopping = false;
  int exit_code = 0;
  child_processes nodes({.on_line =
                             [](const std::string& name, std::string_view line) {
                               // A line that the terminal doesn't take is lost: the nodes go on.
                               if (cli::io::write_out(fmt::format("{} | {}\n", name, line)))
                                 static_cast<void>(cli::io::flush_out());
                             },
                         .on_exit =
                             [&](const std::string& name, int status) {
                               if (stopping && status == 0) return;
                               exit_code = cli::exit_failed;
                               cli::io::tell(fmt::format("moldau: node {} {}; {} of {} still run\n", name,
                                                         describe_exit(status), nodes.running(), told.nodes));
                             },
                         .on_interrupt =
                             [&] {
                               stopping = true;
                               nodes.stop_all();
                             }});
  for (int number = 1; number <= told.nodes && !stopping; ++number) {
    const auto started = nodes.start(std::to_string(number), arguments_of(told, number, ports));
    if (started) continue;
    cli::io::tell(fmt::format("moldau: can't start node {}: {}\n", number, started.error().message));
    exit_code = cli::exit_failed;
    stopping = true;
    nodes.stop_all();
  }
  if (!stopping) {
    std::string servers;
    for (const node_ports& one : ports)
      servers += fmt::format("{}localhost:{}", servers.empty() ? "" : ",", one.clients);
    cli::io::tell(fmt::format("moldau: {} nodes for trying out; clients connect to {}\n", told.nodes, servers));
  }
  nodes.run();
  return exit_code;
}

}  // namespace moldau::app
