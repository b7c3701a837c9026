// `moldau connect check`: validates a connector's file and previews its records, without a worker.
#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <future>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "admin/cli/io/io.hpp"
#include "connect.hpp"
#include "connect/connector_keys.hpp"
#include "connect/preview.hpp"
#include "connect/validation.hpp"
#include "connect/worker.hpp"
#include "connect_setup.hpp"
#include "log_output.hpp"

namespace moldau::app {
namespace {

using namespace std::chrono_literals;
using check_clock = std::chrono::steady_clock;

constexpr int check_failed = 1;
constexpr int check_usage = 2;
/// The preview ends when no further record has come for this long.
constexpr auto check_quiet_time = 2s;
/// A plug-in that is asked to stop gets this long to return.
constexpr auto check_stop_time = 10s;

int refuse_check(int exit_code, std::string_view message) {
  cli::io::tell(fmt::format("moldau: {}\n", message));
  return exit_code;
}

/// Runs the preview on another thread, so that the time limits hold while a plug-in blocks.
int show_first_records(connect::environment& env, const cli::connect_check_arguments& limits) {
  const bool is_source = env.connector->kind == connect::abi::plugin_kind::source;
  // Scripts validate sinks' files without their workers' converters, and rely on the exit status.
  const int failed = is_source || limits.is_strict ? check_failed : 0;
  std::atomic<check_clock::time_point> deadline = check_clock::now() + std::chrono::seconds(limits.timeout_s);
  const auto show = [&](const std::string& line) {
    // A sink's preview knows where its topics end.
    if (is_source) deadline = check_clock::now() + check_quiet_time;
    if (!cli::io::write_out(line + "\n") || !cli::io::flush_out()) env.wishes->ask_for(connect::control::wish::stop);
  };
  const connect::preview_output to{
      .show = show, .remark = [&](const std::string& text) { cli::io::tell(env.hide_secrets(text) + "\n"); }};
  auto preview = std::async(std::launch::async, [&]() -> result<void> {
    if (!is_source) return connect::preview_sink(env, limits.records, limits.is_strict, to);
    MOLDAU_TRY_ASSIGN(const std::size_t count, connect::preview_source(env, limits.records, to));
    if (count == 0) cli::io::tell(fmt::format("The source had no record within {} s.\n", limits.timeout_s));
    return {};
  });
  while (preview.wait_for(50ms) != std::future_status::ready) {
    if (check_clock::now() >= deadline.load()) env.wishes->ask_for(connect::control::wish::stop);
    if (check_clock::now() >= deadline.load() + check_stop_time) {
      std::_Exit(refuse_check(failed, is_source ? "the source doesn't respond" : "the target doesn't respond"));
    }
  }
  const auto shown = preview.get();
  if (!shown) return refuse_check(failed, env.hide_secrets(shown.error().message));
  return 0;
}

}  // namespace

int check_connector(const cli::connect_arguments& told) {
  std::shared_ptr<const config::config_providers> providers;
  const auto worker = load_worker(told, providers);
  if (!worker) return refuse_check(check_usage, worker.error().message);
  const std::string& path = told.connector_files.front();
  const auto text = cli::io::read_file(path);
  if (!text) return refuse_check(check_usage, text.error().message);
  auto file = connect::read_connector_file(path, *text);
  if (!file) return refuse_check(check_failed, file.error().message);
  file->config.try_emplace("name", file->name);

  std::vector<std::string> folders = connect::detail::split(worker->text("plugin.path"));
  for (std::string& folder : stock_folders()) folders.push_back(std::move(folder));
  connect::plugins known(system_loader(), std::move(folders));
  const connect::resolver by = [&](const connect::properties& all) { return resolve(*providers, all); };
  // A worker waits out an outage, but a check must report it.
  connect::properties impatient = file->config;
  impatient.emplace("connection.attempts", "1");
  const auto validation = connect::validate_connector(known, *worker, impatient, by);
  if (!validation) return refuse_check(check_failed, fmt::format("{}: {}", path, validation.error().message));
  const auto resolved = connect::resolved_config::of(file->config, by);
  if (!resolved) return refuse_check(check_failed, resolved.error().message);
  const auto type = known.find_connector(validation->class_name);
  if (!type) return refuse_check(check_failed, type.error().message);

  for (const std::string& warning : connect::ignored_connector_keys(known, **type, file->config)) {
    cli::io::tell(fmt::format("warning: {}\n", warning));
  }
  bool is_valid = true;
  for (const connect::config_value& property : validation->values) {
    for (const std::string& mistake : property.errors) {
      cli::io::tell(fmt::format("moldau: {}: {}: {}\n", path, property.name, mistake));
      is_valid = false;
    }
  }
  if (!is_valid) return check_failed;
  cli::io::tell(fmt::format("{} is a valid configuration of the {} {}.{}\n", path, (*type)->type_name(),
                            (*type)->class_name,
                            told.check->records == 0 ? "" : " Now trying it on its first records."));
  if (told.check->records == 0) return 0;

  const auto log = make_stderr_log(log_format::text);
  connect::environment env{.id = {.connector = file->name},
                           .config = resolved->values(),
                           .connector = *type,
                           .known = &known,
                           .worker = &*worker,
                           .log = base::logger(*log, "connect"),
                           .now = [] { return check_clock::now(); },
                           .wall_ms = [] { return std::chrono::system_clock::now().time_since_epoch() / 1ms; },
                           .random = [] { return std::uint64_t{std::random_device()()}; },
                           .tell = [](connect::task_state, const std::string&) {},
                           .hide_secrets = [&](std::string message) { return resolved->hide_in(std::move(message)); }};
  return show_first_records(env, *told.check);
}

}  // namespace moldau::app
