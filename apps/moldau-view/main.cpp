// Runs one materialized view for a Connect worker. Standard input is a socket to the worker, with a JSON object on each
// line: one request comes in, and reports, warnings and a last error go out. The view stops when that input ends.
// Before that end, the byte 'p' means that the user has paused it, and 'd' that its connector was deleted.
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <iostream>
#include <mutex>
#include <nlohmann/json.hpp>
#include <stop_token>
#include <string>
#include <thread>

#include "moldau/connect/config.hpp"
#include "sql/views/durable/durable_view.hpp"

namespace moldau::app {
namespace {

using nlohmann::json;

/// The next start recovers from any abrupt end, so a stop needn't wait for unreachable brokers.
constexpr std::chrono::seconds stop_timeout{3};

void send_to_worker(const json& message) {
  static std::mutex mutex;
  const std::string line = message.dump(-1, ' ', false, json::error_handler_t::replace) + '\n';
  const std::scoped_lock lock(mutex);
  static_cast<void>(::send(STDIN_FILENO, line.data(), line.size(), MSG_NOSIGNAL));
}

void send_warning(std::string_view line) {
  send_to_worker({{"warning", line}});
}

/// The worker's listeners and connections must not outlive it here.
void close_inherited_files() {
  std::vector<int> open;
  std::error_code failed;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", failed))
    open.push_back(std::stoi(entry.path().filename()));
  for (const int file : open) {
    if (file > STDERR_FILENO) ::close(file);
  }
}

template <typename Clock>
std::int64_t now_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now().time_since_epoch()).count();
}

result<void> read_clients(const json& request, views::durable_options& to) {
  client::properties producer = request.at("producer");
  // The first result is one transaction, however large it is.
  producer.insert({{"transaction.timeout.ms", "600000"},
                   {"compression.type", "lz4"},
                   {"batch.size", "262144"},
                   {"max.request.size", "33554432"},
                   {"buffer.memory", "67108864"}});
  MOLDAU_TRY_ASSIGN(to.producer, client::producer_options::from_properties(producer));
  MOLDAU_TRY_ASSIGN(to.loop.consumer, client::consumer_options::from_properties(request.at("consumer")));
  MOLDAU_TRY_ASSIGN(to.admin, client::client_options::from_properties(request.at("admin")));
  const auto thread = client::io_thread::start();
  for (client::client_options* one : {&to.producer.client, &to.loop.consumer.client, &to.admin}) {
    one->thread = thread;
    one->log = [](client::log_severity severity, std::string_view line) {
      if (severity >= client::log_severity::warn) send_warning(line);
    };
  }
  if (const client::properties registry = request.at("registry"); !registry.empty()) {
    MOLDAU_TRY_ASSIGN(to.registry, schema::registry_client::make(registry));
  }
  return {};
}

result<void> run_request(const json& request, const std::stop_token& stop, const std::atomic<char>& cause) {
  const connect::settings config({}, request.at("config"));
  const auto text = [&](std::string_view name) { return std::string(connect::detail::trim(config.text(name))); };
  const auto size = [&](std::string_view name) { return static_cast<std::size_t>(config.integer(name)); };
  views::durable_options options{
      .name = text("view.name"),
      .query = {.text = text("view.query"),
                .time_zone = text("view.time.zone"),
                .key_type = text("view.key.type"),
                .value_type = text("view.value.type"),
                .samples_all = config.flag("view.sample.all")},
      .revision = config.integer("view.revision"),
      .discarded_ms = connect::detail::parse<std::int64_t>(text("view.discard.history")).value_or(0),
      .discarded_columns_ms = connect::detail::parse<std::int64_t>(text("view.discard.column.history")).value_or(0),
      .owner = request.at("owner"),
      .was_owner = request.at("was_owner"),
      .skips_bad_records = text("errors.tolerance") == "all",
      .dead_letter_topic = text("errors.deadletterqueue.topic.name"),
      .forbidden_topics = request.at("forbidden_topics"),
      .state_folder = request.at("folder"),
      .state_bytes_max = size("view.state.max.bytes"),
      .cache_bytes = size("view.cache.bytes"),
      .limits = {.step_rows_max = size("view.step.max.rows"), .group_rows_max = size("view.group.max.rows")},
      .loop = {.steady_ms = now_ms<std::chrono::steady_clock>,
               .wall_ms = now_ms<std::chrono::system_clock>,
               .stop = stop},
      .report =
          [](const views::view_report& report) {
            send_to_worker({{"note", report.note},
                            {"is_owner", report.is_owner},
                            {"read", report.records_read},
                            {"written", report.records_written},
                            {"skipped", report.records_skipped},
                            {"commits", report.commits},
                            {"caught_up_ms", report.caught_up_ms},
                            {"state_bytes", report.state_bytes}});
          },
      .warn = send_warning,
      .describe_stop = [&cause]() -> std::string {
        if (cause == 'd') return "no longer runs: its connector was deleted";
        return cause == 'p' ? "is paused" : "";
      }};
  MOLDAU_TRY(read_clients(request, options));
  return views::run_durable_view(options);
}

int run_view_process() {
  std::string line;
  if (::isatty(STDIN_FILENO) != 0 || !std::getline(std::cin, line) || !json::accept(line)) {
    std::cerr << "moldau-view is started by Connect's workers; see CREATE MATERIALIZED VIEW in the guide\n";
    return 2;
  }
  close_inherited_files();
  // The worker gets a terminal's Ctrl-C too, and then stops the view.
  std::signal(SIGINT, SIG_IGN);
  std::stop_source stop;
  std::atomic<char> cause = 0;
  std::thread([&stop, &cause] {
    char received = 0;
    ssize_t size = 0;
    do {
      size = ::read(STDIN_FILENO, &received, 1);
    } while (size < 0 && errno == EINTR);
    cause = received;
    stop.request_stop();
    std::promise<void> never;
    never.get_future().wait_for(stop_timeout);
    std::_Exit(1);
  }).detach();
  const result<void> done = run_request(json::parse(line), stop.get_token(), cause);
  if (!done) send_to_worker({{"code", done.error().code}, {"error", done.error().message}});
  // The watching thread still runs.
  std::_Exit(done ? 0 : 1);
}

}  // namespace
}  // namespace moldau::app

int main() {
  return moldau::app::run_view_process();
}
