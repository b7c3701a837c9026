#include "connect.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/io/io_systemd.hpp"
#include "connect/worker.hpp"
#include "connect_setup.hpp"
#include "core/config/default_listener.hpp"
#include "core/config/providers.hpp"
#include "core/real_world/host.hpp"
#include "core/rt/spawn.hpp"
#include "log_output.hpp"
#include "temporary_folders.hpp"
#include "watchdog.hpp"

namespace moldau::app {
namespace {

constexpr int connect_usage = 2;
constexpr int connect_failed = 1;
/// A task has a thread for as long as it runs.
constexpr unsigned connect_threads_max = 4096;
/// How long a signal waits for the worker's start to finish: less than the 10 s after which Docker kills.
constexpr std::chrono::seconds connect_start_grace{5};

std::string connect_host_name() {
  std::array<char, 256> name{};
  if (::gethostname(name.data(), name.size() - 1) != 0) return "localhost";
  return name.data();
}

/// The worker's life on core 0.
class connect_run {
 public:
  connect_run(real_world::host& host, connect::worker::options options, base::log_sink& log)
      : host_(host), worker_(std::move(options)), log_(log) {}

  rt::task<void> main() {
    const auto started = co_await worker_.start();
    has_started_ = true;
    if (!started) {
      log_.write(base::log_level::error, "connect", started.error().message);
      exit_code_ = connect_failed;
      co_return end();
    }
    std::string out;
    for (const std::string& url : worker_.urls()) out += fmt::format("moldau: Connect's REST is at {}\n", url);
    if (!cli::io::write_out(out) || !cli::io::flush_out()) std::clearerr(stdout);
    cli::io::notify_ready();
    watchdog_.emplace(host_);
    if (is_asked_to_end_) end();
  }

  void end() {
    if (!std::exchange(is_asked_to_end_, true) && !has_started_) rt::spawn(abandon_slow_start());
    if (!has_started_ || std::exchange(is_ending_, true)) return;
    rt::spawn([](connect_run& self) -> rt::task<void> {
      co_await self.worker_.stop([&self] { std::_Exit(self.exit_code_); });
      // A thread that never comes back from its plug-in would keep the process alive.
      if (self.worker_.has_stuck_tasks()) std::_Exit(self.exit_code_);
      self.host_.stop();
    }(*this));
  }

  [[nodiscard]] int exit_code() const { return exit_code_; }

 private:
  /// A start waits a minute for unreachable brokers, and can't be cancelled.
  rt::task<void> abandon_slow_start() {
    co_await host_.core(0).sleep_for(connect_start_grace);
    if (has_started_) co_return;
    log_.write(base::log_level::warn, "connect", "stopped before the worker had started");
    std::_Exit(exit_code_);
  }

  real_world::host& host_;
  connect::worker worker_;
  base::log_sink& log_;
  std::optional<systemd_watchdog> watchdog_;
  bool has_started_ = false;
  bool is_asked_to_end_ = false;
  bool is_ending_ = false;
  int exit_code_ = 0;
};

}  // namespace

int connect(const cli::connect_arguments& told) {
  const auto refuse = [](const error& why) {
    cli::io::tell_error(fmt::format("moldau: {}\n", why.message));
    return connect_usage;
  };
  std::shared_ptr<const config::config_providers> providers;
  auto config = load_worker(told, providers);
  if (!config) return refuse(config.error());
  std::vector<connect::connector_file> connectors;
  for (const std::string& path : told.connector_files) {
    const auto text = cli::io::read_file(path);
    if (!text) return refuse(text.error());
    auto one = connect::read_connector_file(path, *text);
    if (!one) return refuse(one.error());
    connectors.push_back(*std::move(one));
  }
  const auto log = make_stderr_log(config->text("moldau.log.format") == "json" ? log_format::json : log_format::text);
  for (const auto level :
       {base::log_level::debug, base::log_level::info, base::log_level::warn, base::log_level::error}) {
    if (config->text("moldau.log.level") == base::name(level)) log->set_level(level);
  }
  if (!told.distributed) {
    constexpr std::string_view property = "offset.storage.file.filename";
    const auto warning = check_temporary_folder(property, config->text(property));
    if (warning) base::logger(*log, "connect").warn("{}", *warning);
  }
  real_world::host host({.cores = 1, .workers = connect_threads_max, .log = log.get()});
  connect_run run(host,
                  {.home = host.core(0),
                   .config = *std::move(config),
                   .loader = system_loader(),
                   .plugin_folders = stock_folders(),
                   .host_name = connect_host_name(),
                   .is_in_image = config::runs_in_image(cli::io::provider_sources()),
                   .connectors = std::move(connectors),
                   .resolve = [providers](const connect::properties& all) { return resolve(*providers, all); }},
                  *log);
  host.on_signal({SIGTERM, SIGINT}, [&](int) { run.end(); });
  host.core(0).post([&] { rt::spawn(run.main()); });
  host.run();
  return run.exit_code();
}

}  // namespace moldau::app
