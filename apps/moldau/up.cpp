#include "up.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_systemd.hpp"
#include "apps/common/system.hpp"
#include "child_processes.hpp"

namespace moldau::app {
namespace {

constexpr int up_metrics_port = 9464;

struct up_part {
  std::string name;
  std::vector<std::string> arguments;
  /// The beginning of the line that the part prints once it serves.
  std::string_view ready_line;
};

std::string on_loopback(int port) {
  return fmt::format("127.0.0.1:{}", port);
}

/// Other commands and the manual rely on these ports, so none of them is replaced by a free one.
result<void> choose_ports(cli::up_arguments& options) {
  std::map<int, std::string_view> taken;
  const auto take = [&](int port, std::string_view option) -> result<void> {
    if (const auto [other, is_new] = taken.emplace(port, option); !is_new)
      return fail(errc::invalid_argument, fmt::format("{} and {} are both {}", other->second, option, port));
    if (is_port_free(port)) return {};
    return fail(errc::io_error, fmt::format("port {} is in use. Stop the program that has it, or choose another "
                                            "port with {}",
                                            port, option));
  };
  MOLDAU_TRY(take(options.broker_port, "--port"));
  MOLDAU_TRY(take(options.registry_port, "--registry-port"));
  MOLDAU_TRY(take(options.connect_port, "--connect-port"));
  MOLDAU_TRY(take(options.http_port, "--http-port"));
  MOLDAU_TRY(take(options.postgres_port, "--postgres-port"));
  for (int port = 8080; !options.console_port && port < 8180; ++port) {
    if (!taken.contains(port) && is_port_free(port)) options.console_port = port;
  }
  return take(options.console_port.value_or(8080), "--console-port");
}

up_part describe_broker(const cli::up_arguments& options) {
  up_part broker{"broker", {"start"}, "moldau: ready"};
  for (const std::string& setting :
       {"log.dirs=" + options.folder, "moldau.schema.registry.listener=http://" + on_loopback(options.registry_port),
        "listeners=PLAINTEXT://" + on_loopback(options.broker_port),
        fmt::format("advertised.listeners=PLAINTEXT://localhost:{}", options.broker_port),
        fmt::format("moldau.admin.port={}", is_port_free(up_metrics_port) ? up_metrics_port : -1),
        std::string("moldau.log.level=warn")}) {
    broker.arguments.insert(broker.arguments.end(), {"--override", setting});
  }
  return broker;
}

std::vector<up_part> describe_services(const cli::up_arguments& options) {
  const std::string worker = "http://" + on_loopback(options.connect_port);
  const std::string registry = "http://" + on_loopback(options.registry_port);
  std::vector<up_part> services = {
      {"connect",
       {"connect", "distributed", "--override", "listeners=" + worker, "--override", "moldau.log.level=warn",
        "--override", "key.converter.schema.registry.url=" + registry, "--override",
        "value.converter.schema.registry.url=" + registry},
       "moldau: Connect's REST is at"},
      {"console",
       {"console", "--listen", on_loopback(*options.console_port), "--connect", worker, "--schema-registry", registry},
       "The console is at"},
      {"serve",
       {"serve", "--http", on_loopback(options.http_port), "--postgres", on_loopback(options.postgres_port),
        "--schema-registry", registry},
       "Serving on"}};
  for (up_part& one : services) {
    // An empty file keeps the current profile's login away from these parts.
    one.arguments.insert(one.arguments.end(), {"--bootstrap-server", fmt::format("localhost:{}", options.broker_port),
                                               "--command-config", "/dev/null"});
  }
  return services;
}

/// The services start after the broker, and stop before it, so that they can commit their work.
class up_run {
 public:
  explicit up_run(const cli::up_arguments& options) : options_(options) {}

  int run() {
    start(describe_broker(options_));
    children_.run();
    return exit_code_;
  }

 private:
  void start(up_part part) {
    starting_.emplace(part.name, part.ready_line);
    const auto started = children_.start(part.name, std::move(part.arguments));
    if (!started) fail_because(fmt::format("can't start {}: {}", part.name, started.error().message));
  }

  void read_line(const std::string& name, std::string_view line) {
    if (line.starts_with("moldau: data in ")) print(fmt::format("{}\n", line));
    const auto part = starting_.find(name);
    if (is_stopping_ || part == starting_.end() || !line.starts_with(part->second)) return;
    starting_.erase(part);
    if (name == "broker") {
      for (up_part& service : describe_services(options_)) {
        if (!is_stopping_) start(std::move(service));
      }
    } else if (starting_.empty()) {
      print_addresses();
    }
  }

  void note_exit(const std::string& name, int status) {
    // A part that is still starting may not handle SIGTERM yet.
    if (!is_stopping_ || (status != 0 && !starting_.contains(name)))
      fail_because(fmt::format("{} {}", name, describe_exit(status)));
    if (children_.running() == 1) children_.stop("broker");
  }

  void fail_because(const std::string& reason) {
    cli::io::tell_error(fmt::format("moldau: {}\n", reason));
    exit_code_ = cli::exit_failed;
    if (!is_stopping_) stop();
  }

  void stop() {
    // A second Ctrl-C doesn't wait for the services.
    if (std::exchange(is_stopping_, true) || children_.running() == 1) return children_.stop_all();
    for (const up_part& service : describe_services(options_)) children_.stop(service.name);
  }

  void print_addresses() const {
    print(
        fmt::format("  broker     localhost:{}\n"
                    "  console    http://localhost:{}\n"
                    "  views      http://localhost:{}, or psql -h localhost -p {}\n"
                    "  Connect    http://localhost:{}\n"
                    "  registry   http://localhost:{}\n"
                    "moldau: ready\n",
                    options_.broker_port, *options_.console_port, options_.http_port, options_.postgres_port,
                    options_.connect_port, options_.registry_port));
  }

  /// A closed terminal is no reason to stop.
  static void print(std::string_view text) {
    if (cli::io::write_out(text)) static_cast<void>(cli::io::flush_out());
  }

  const cli::up_arguments& options_;
  /// The ready line of each part that hasn't printed it yet.
  std::map<std::string, std::string_view> starting_;
  bool is_stopping_ = false;
  int exit_code_ = cli::exit_ok;
  child_processes children_{{.on_line = [this](const auto& name, auto line) { read_line(name, line); },
                             .on_exit = [this](const auto& name, int status) { note_exit(name, status); },
                             .on_interrupt = [this] { stop(); }}};
};

}  // namespace

int up(cli::up_arguments options) {
  if (const auto chosen = choose_ports(options); !chosen) return cli::report(chosen.error());
  // These variables belong to the user's other clusters.
  for (const char* name : {"MOLDAU_PROFILE", "MOLDAU_CONNECT_URL", "MOLDAU_CONNECT_USER"}) ::unsetenv(name);
  return up_run(options).run();
}

}  // namespace moldau::app
