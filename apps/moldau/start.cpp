#include "start.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/io/io_systemd.hpp"
#include "core/base/hosts.hpp"
#include "core/config/broker_config.hpp"
#include "core/config/memory_plan.hpp"
#include "core/real_world/cgroup.hpp"
#include "core/real_world/descriptor_wait.hpp"
#include "core/real_world/host.hpp"
#include "core/rt/spawn.hpp"
#include "core/security/tls/buffer_budget.hpp"
#include "core/wire/decompression_limit.hpp"
#include "core/wire/decompression_refresh.hpp"
#include "log_output.hpp"
#include "memory_monitor.hpp"
#include "server/broker/memory_limits.hpp"
#include "server/broker/node.hpp"
#include "server/broker/node_listeners.hpp"
#include "start_nodes.hpp"
#include "start_registry.hpp"
#include "start_rest.hpp"
#include "start_tiering.hpp"
#include "temporary_folders.hpp"
#include "watchdog.hpp"

namespace moldau::app {
namespace {

/// Longer than a stop waits for its connections, whose descriptors are then free.
constexpr auto descriptor_wait_at_stop = std::chrono::seconds(10);
/// A node may wait for other nodes, which a script starts only after `systemctl start` has returned here.
constexpr auto systemd_start_wait_max = std::chrono::seconds(30);

base::log_level to_level(std::string_view name) {
  for (const auto level : {base::log_level::trace, base::log_level::debug, base::log_level::info, base::log_level::warn,
                           base::log_level::error}) {
    if (base::name(level) == name) return level;
  }
  return base::log_level::off;
}

/// Every connection and every segment takes a descriptor: as many as the system lets us have.
void raise_descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

/// As `nohup` has it for SIGHUP.
bool is_ignored(int number) {
  struct sigaction now{};
  return ::sigaction(number, nullptr, &now) == 0 && now.sa_handler == SIG_IGN;
}

/// As it stands if somebody has removed the working directory.
std::string full_path(const std::string& path) {
  std::error_code gone;
  const std::filesystem::path full = std::filesystem::absolute(path, gone);
  return gone ? path : full.lexically_normal().string();
}

void print(base::log_level level, std::span<const config::mistake> mistakes, std::string_view file) {
  const std::string_view severity = level == base::log_level::error ? "error" : "warning";
  for (const config::mistake& one : mistakes)
    cli::io::tell_at(level, fmt::format("{}: {}", severity, config::to_text({&one, 1}, file)));
}

/// Where it listens, and where it sends those who ask, if that is somewhere else.
std::string describe(const broker::advertised_listener& listener) {
  const auto& [host, port] = listener.bound;
  const bool everywhere = host.empty() || host == "0.0.0.0" || host == "::";
  std::string out = everywhere ? fmt::format("{} on every address, port {}", listener.name, port)
                               : fmt::format("{} on {}:{}", listener.name, host, port);
  if (host != listener.host || port != listener.port) {
    out +=
        fmt::format("; {} are sent to {}:{}", listener.controller ? "nodes" : "clients", listener.host, listener.port);
  }
  return out;
}

/// What is wrong is printed, as there may be no log to tell it to; what merely warns is left to the log.
std::optional<config::broker_config> load(const cli::start_arguments& options, std::string_view text,
                                          std::vector<std::string>& warnings) {
  config::loaded_broker_config loaded =
      options.file ? config::broker_config::load(text, options.overrides, cli::io::provider_sources())
                   : config::broker_config::default_standalone(options.overrides, cli::io::provider_sources());
  const std::string shown = options.file.value_or("moldau");
  if (!loaded.config) {
    print(base::log_level::warn, loaded.warnings, shown);
    print(base::log_level::error, loaded.errors, shown);
    cli::io::tell_error("moldau: the broker was not started: fix the errors above\n");
  }
  for (const config::mistake& one : loaded.warnings) {
    std::string line = config::to_text({&one, 1}, shown);
    while (line.ends_with('\n')) line.pop_back();
    warnings.push_back(std::move(line));
  }
  return std::move(loaded.config);
}

/// Refuses a file that leaves a choice to a default that would lose its data or cut it off from its cluster.
result<void> check_file_defaults(const config::broker_config& config) {
  const auto is_unset = [&](std::string_view name) {
    return config.origin_of(name).source == config::config_source::default_value;
  };
  std::error_code ignored;
  if (is_unset("log.dirs") && is_unset("log.dir") &&
      !std::filesystem::exists(config.log_dirs().front() + "/meta.properties", ignored)) {
    return fail(errc::invalid_config, fmt::format("log.dirs is missing, and the system may delete its default, {}. "
                                                  "Add a line such as log.dirs=/var/lib/moldau/data",
                                                  config.log_dirs().front()));
  }
  const auto is_local = [](const auto& address) { return base::is_loopback(address.host); };
  const bool has_local_quorum =
      std::ranges::all_of(config.quorum_voters(), [&](const auto& voter) { return is_local(voter.address); }) &&
      std::ranges::all_of(config.quorum_bootstrap_servers(), is_local);
  const config::origin listeners = config.origin_of("listeners");
  if (!is_unset("listeners") && listeners.written == config::static_origin::standalone &&
      is_unset("advertised.listeners") && !has_local_quorum) {
    return fail(errc::invalid_config,
                "listeners is missing, so only this machine could reach the broker, but its controllers are on other "
                "machines. To listen on every address, add listeners=PLAINTEXT://:9092");
  }
  return {};
}

/// Where the memory budget comes from.
enum class budget_source : std::uint8_t { property, cgroup, built_in };

std::string_view describe(budget_source source) {
  if (source == budget_source::cgroup) return "from the limit of its container or service";
  return source == budget_source::property ? "from moldau.memory.bytes" : "by default; moldau.memory.bytes changes it";
}

/// Checks the budget, and sets `moldau.memory.bytes` if it follows from a control group. Prints why it fails.
std::optional<budget_source> apply_memory_budget(cli::start_arguments options, std::string_view text, unsigned cores,
                                                 config::broker_config& config, std::vector<std::string>& warnings) {
  const auto limit = real_world::memory_limit();
  const auto budget = config::choose_memory_budget(config, cores, limit);
  if (!budget) {
    cli::io::tell_error(fmt::format("moldau: the broker was not started: {}\n", budget.error().message));
    return std::nullopt;
  }
  tune_allocator(*budget, cores);
  if (config.int64("moldau.memory.bytes") > 0) return budget_source::property;
  if (!limit) return budget_source::built_in;
  if (*budget > *limit) {
    warnings.push_back(
        fmt::format("this node may be killed under load: it needs {} MiB of memory, but its container "
                    "or service may use only {} MiB",
                    *budget >> 20U, *limit >> 20U));
  }
  options.overrides.insert_or_assign("moldau.memory.bytes", std::to_string(*budget));
  std::vector<std::string> repeated_warnings;
  auto budgeted = load(options, text, repeated_warnings);
  if (!budgeted) return std::nullopt;
  config = *std::move(budgeted);
  return budget_source::cgroup;
}

/// The node's life on core 0.
class run {
 public:
  run(real_world::host& host, std::shared_ptr<const config::broker_config> config, budget_source budget,
      base::log_sink& log)
      : host_(host), config_(std::move(config)), budget_source_(budget), log_(log) {}

  rt::task<void> main() {
    begin_supervision();
    auto configured = registry_.configure(host_.core(0), *config_);
    if (configured) configured = rest_.configure(host_.core(0), *config_);
    auto tiering = configure_tiering(host_.core(0), *config_);
    if (configured && !tiering) configured = std::unexpected(tiering.error());
    if (!configured) {
      log_.write(base::log_level::error, "moldau", configured.error().message);
      exit_code_ = cli::exit_usage;
      host_.stop();
      co_return;
    }
    std::vector<rt::world*> cores;
    for (unsigned i = 0; i < host_.core_count(); ++i) cores.push_back(&host_.core(i));
    node_ =
        std::make_unique<broker::node>(broker::node::options{.cores = std::move(cores),
                                                             .config = config_,
                                                             .host_name = host_name(),
                                                             .full_path = full_path,
                                                             .on_fatal =
                                                                 [this](const error&) {
                                                                   exit_code_ = cli::exit_failed;
                                                                   host_.core(0).post([this] { end(false); });
                                                                 },
                                                             .make_remote_storage = *std::move(tiering),
                                                             .on_stop_blocked = [] { std::_Exit(cli::exit_failed); }});
    const config::memory_plan memory = config::plan_memory(*config_, host_.core_count());
    memory_.emplace(host_.core(0), node_->registry(), memory, budget_source_ != budget_source::built_in);
    security::tls::set_buffer_budget(static_cast<std::size_t>(memory.tls_bytes));
    // A broker's limits are those of its start.
    wire::refresh_decompression_limit = nullptr;
    if (budget_source_ != budget_source::built_in) {
      wire::decompressed_bytes_max = broker::expanded_bytes_max(memory.budget_bytes);
    }
    auto started = co_await node_->start();
    started_ = true;
    slow_start_timer_.reset();
    if (!started && wanted_ == true) {
      // It was waiting for other nodes.
      stopping_ = true;
      co_await node_->abandon();
      host_.stop();
      co_return;
    }
    if (!started) {
      // Whatever the log's level: nobody should have to look for why a broker didn't start.
      log_.write(base::log_level::error, "moldau", started.error().message);
      exit_code_ = cli::exit_failed;
      stopping_ = true;
      co_await node_->abandon();
      host_.stop();
      co_return;
    }
    // Not earlier: a start that lacks descriptors fails and says so, since nothing would free any.
    real_world::begin_descriptor_waits(host_.core(0).log());
    auto opened = registry_.start(*node_, *config_);
    if (opened) opened = rest_.start(*node_, registry_);
    if (!opened) {
      log_.write(base::log_level::error, "moldau", opened.error().message);
      exit_code_ = cli::exit_failed;
      end(true);
      co_return;
    }
    std::string told;
    for (const auto& listener : node_->ports().open().all()) told += fmt::format("moldau: {}\n", describe(listener));
    if (!registry_.address().empty()) told += fmt::format("moldau: schema registry on {}\n", registry_.address());
    if (!rest_.address().empty()) told += fmt::format("moldau: HTTP producers on {}\n", rest_.address());
    std::vector<std::string> directories;
    for (const std::string& one : config_->log_dirs()) directories.push_back(full_path(one));
    told += fmt::format("moldau: data in {}{}\n", fmt::join(directories, ", "),
                        node_->is_new_cluster() ? ", formatted just now: this is a new, empty cluster" : "");
    told += fmt::format("moldau: memory budget {} MiB, {}\n", memory.budget_bytes >> 20U, describe(budget_source_));
    told += "moldau: ready\n";
    // The image sets this variable, because Testcontainers and many scripts wait for these lines of Kafka's log.
    if (std::getenv("MOLDAU_KAFKA_READY_LINES") != nullptr) {
      told += "moldau: Transitioning from RECOVERY to RUNNING.\nmoldau: Kafka Server started\n";
      told += fmt::format("moldau: [KafkaServer id={}] started\n", config_->node_id().value());
    }
    // The terminal may have been closed while the logs were opened: no reason not to serve, nor to fail at the end.
    if (!cli::io::write_out(told) || !cli::io::flush_out()) std::clearerr(stdout);
    cli::io::notify_status(temporary_warnings_.empty() ? "Serving" : "Serving, but " + temporary_warnings_.front());
    cli::io::notify_ready();
    if (wanted_) end(*wanted_);
  }

  /// On core 0. What is asked for while it ends changes nothing.
  void end(bool clean) {
    if (!started_) {
      wanted_ = clean;
      if (node_ != nullptr) node_->give_up();
      return;
    }
    if (std::exchange(stopping_, true)) return;
    cli::io::notify_status("Stopping");
    real_world::end_descriptor_waits(descriptor_wait_at_stop);
    node_->expect_stop();
    rt::spawn([](run& self, bool is_clean) -> rt::task<void> {
      co_await self.rest_.stop();
      co_await self.registry_.stop();
      if (is_clean) {
        co_await self.node_->stop();
      } else {
        co_await self.node_->abandon();
      }
      self.host_.stop();
    }(*this, clean));
  }

  [[nodiscard]] int exit_code() const { return exit_code_; }

 private:
  void begin_supervision() {
    rt::world& world = host_.core(0);
    temporary_warnings_ = check_temporary_folders(*config_);
    for (const std::string& line : temporary_warnings_) world.log().named("config").warn("{}", line);
    cli::io::notify_status("Starting");
    watchdog_.emplace(host_);
    slow_start_timer_ = world.post_at(world.now() + systemd_start_wait_max, [] {
      cli::io::notify_status("Not serving yet: it waits for the controller quorum, or opens its logs");
      cli::io::notify_ready();
    });
  }

  real_world::host& host_;
  std::shared_ptr<const config::broker_config> config_;
  budget_source budget_source_;
  base::log_sink& log_;
  std::unique_ptr<broker::node> node_;
  std::optional<memory_monitor> memory_;
  std::optional<systemd_watchdog> watchdog_;
  std::unique_ptr<rt::timer> slow_start_timer_;
  std::vector<std::string> temporary_warnings_;
  registry_port registry_;
  rest_port rest_;
  std::optional<bool> wanted_;
  bool started_ = false;
  bool stopping_ = false;
  int exit_code_ = 0;
};

}  // namespace

std::string host_name() {
  std::array<char, 256> name{};
  if (::gethostname(name.data(), name.size() - 1) != 0) return "localhost";
  return name.data();
}

int start(const cli::start_arguments& options) {
  if (options.nodes > 0) return start_nodes(options);
  std::string text;
  if (options.file) {
    auto read = cli::io::read_file(*options.file);
    if (!read) {
      cli::io::tell_error(fmt::format("moldau: cannot read {}\n", read.error().message));
      return cli::exit_usage;
    }
    text = *std::move(read);
  }
  std::vector<std::string> warnings;
  auto config = load(options, text, warnings);
  if (!config) return cli::exit_usage;
  if (const auto checked = options.file ? check_file_defaults(*config) : result<void>(); !checked) {
    cli::io::tell_error(fmt::format("moldau: the broker was not started: {}\n", checked.error().message));
    return cli::exit_usage;
  }
  raise_descriptor_limit();
  // A write past `ulimit -f` then fails with a message, instead of ending the process.
  std::signal(SIGXFSZ, SIG_IGN);
  const auto log = make_stderr_log(config->string("moldau.log.format") == "json" ? log_format::json : log_format::text);
  log->set_level(to_level(config->string("moldau.log.level")));
  real_world::host host(
      {.cores = static_cast<unsigned>(config->int32("moldau.cores")), .log = log.get(), .borrow_cores = true});
  const auto budget = apply_memory_budget(options, text, host.core_count(), *config, warnings);
  if (!budget) return cli::exit_usage;
  if (log->level() <= base::log_level::warn) {
    for (const std::string& line : warnings) log->write(base::log_level::warn, "config", line);
  }
  run node(host, std::make_shared<const config::broker_config>(*std::move(config)), *budget, *log);
  std::vector<int> ending = {SIGTERM, SIGINT};
  // A terminal that is closed sends SIGHUP, which is an orderly stop to Kafka as well, but not under `nohup`.
  if (!is_ignored(SIGHUP)) ending.push_back(SIGHUP);
  host.on_signal(ending, [&](int) { node.end(true); });
  host.core(0).post([&] { rt::spawn(node.main()); });
  host.run();
  // systemd keeps showing the last status.
  cli::io::notify_status("");
  return node.exit_code();
}

}  // namespace moldau::app
