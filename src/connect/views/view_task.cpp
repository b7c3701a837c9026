#include "connect/views/view_task.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>

#include "connect/converters/registry_converter.hpp"
#include "connect/tasks/status.hpp"
#include "connect/views/view_process.hpp"
#include "core/base/topic_name.hpp"

namespace moldau::connect {
namespace {

class view_supervisor {
 public:
  explicit view_supervisor(const environment& env)
      : env_(env), config_(env.connector->definition(), env.config), status_(env) {}

  result<void> run() {
    const std::string_view name = config_.text("view.name");
    // Only a worker of this release has validated the name, which becomes a folder's.
    if (const auto mistake = base::topic_name_mistake(name)) return fatal("view.name: " + *mistake);
    MOLDAU_TRY_ASSIGN(folder_, prepare_view_folder(*env_.worker, name));
    env_.tell_topic(name);
    while (!env_.wishes->is_stopping()) {
      const bool is_paused = env_.wishes->wanted() == control::wish::pause;
      status_.set_paused(is_paused);
      if (is_paused) {
        env_.wishes->wait_while_paused();
        continue;
      }
      const result<void> done = run_process();
      if (done) continue;
      if (!done.error().retriable()) return done;
      back_off(done.error().message);
    }
    return {};
  }

  [[nodiscard]] const std::string& folder() const { return folder_; }

 private:
  static constexpr int wait_step_ms = 100;
  static constexpr std::int64_t backoff_min_ms = 100;
  static constexpr std::int64_t backoff_max_ms = 5000;
  static constexpr std::chrono::seconds start_grace{2};
  static constexpr std::chrono::seconds silence_max{10};
  static constexpr std::chrono::seconds stop_timeout{3};

  [[nodiscard]] bool should_run() const { return env_.wishes->wanted() == control::wish::run; }

  /// The worker's credentials go only to the worker's registry.
  [[nodiscard]] properties registry_properties() const {
    const std::string_view own_url = config_.text("schema.registry.url");
    const bool inherits = own_url.empty() || own_url == env_.worker->text("value.converter.schema.registry.url");
    properties out;
    for (const config_key& key : registry_connection_keys()) {
      std::string_view text = config_.text(key.name);
      if (text.empty() && inherits) text = env_.worker->text("value.converter." + key.name);
      if (!text.empty()) out[key.name] = text;
    }
    return out.contains("schema.registry.url") ? out : properties();
  }

  [[nodiscard]] std::string make_request() const {
    nlohmann::json request = {{"config", config_.all()},
                              {"folder", folder_},
                              {"owner", owner_},
                              {"was_owner", was_owner_},
                              {"registry", registry_properties()},
                              {"forbidden_topics", nlohmann::json::array()}};
    for (const char* const role : {"producer", "consumer", "admin"}) {
      client::properties of_client = env_.worker->client_properties(role, env_.config);
      of_client.try_emplace("client.id", fmt::format("connector-{}-{}", role, env_.id.text()));
      request[role] = of_client;
    }
    for (const char* const key : {"config.storage.topic", "offset.storage.topic", "status.storage.topic"}) {
      if (env_.worker->is_distributed()) request["forbidden_topics"].push_back(detail::trim(env_.worker->text(key)));
    }
    return request.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  }

  /// Succeeds if the task has been paused or stopped.
  result<void> run_process() {
    view_process child;
    MOLDAU_TRY(child.start(make_request()));
    std::optional<error> failure;
    std::optional<executor::time_point> stop_deadline;
    started_ = env_.now();
    executor::time_point last_report = started_;
    last_counts_ = nlohmann::json::object();
    while (const auto lines = child.read_lines(wait_step_ms)) {
      for (const std::string& line : *lines) {
        const auto message = nlohmann::json::parse(line, nullptr, false);
        if (message.contains("error")) failure = error{message.at("code"), message.at("error")};
        if (message.contains("warning")) env_.say(severity::warning, message.at("warning").get<std::string>());
        if (!message.contains("note")) continue;
        apply_report(message);
        last_report = env_.now();
      }
      if (env_.now() - last_report > silence_max)
        status_.stalled(stall::brokers, "the view makes no progress: it waits for the brokers, or a step takes long");
      if (!stop_deadline && !should_run()) {
        child.request_stop(env_.wishes->wanted() == control::wish::pause, env_.wishes->is_deleted);
        stop_deadline = env_.now() + stop_timeout;
      }
      if (stop_deadline && env_.now() > *stop_deadline) break;
    }
    const std::string end = child.reap();
    status_.recovered(stall::brokers);
    if (stop_deadline) return {};
    return std::unexpected(failure.value_or(error{errc::network_exception, "the view's process " + end}));
  }

  void apply_report(const nlohmann::json& report) {
    const auto count = [&](const char* name, std::atomic<std::int64_t>& total) {
      const std::int64_t added = report.at(name).get<std::int64_t>() - last_counts_.value(name, std::int64_t{0});
      total += added;
      return added;
    };
    count("read", env_.counts->read);
    count("written", env_.counts->written);
    count("commits", env_.counts->commits);
    const std::int64_t skipped = count("skipped", env_.counts->skipped);
    env_.counts->errors += skipped;
    if (!config_.text("errors.deadletterqueue.topic.name").empty()) env_.counts->dead_letters += skipped;
    // A process that is starting knows neither.
    if (const std::int64_t caught_up_ms = report.at("caught_up_ms"); caught_up_ms != 0) {
      env_.counts->view_caught_up_ms = caught_up_ms;
      env_.counts->view_state_bytes = report.at("state_bytes").get<std::int64_t>();
    }
    was_owner_ |= report.at("is_owner").get<bool>();
    status_.recovered(stall::brokers);
    // A process that meets the same error again still reports its start. A short load needs no note either.
    if (env_.now() - started_ > start_grace) {
      status_.recovered(stall::plugin);
      status_.set_note(note::plugin, report.at("note").get<std::string>());
      backoff_ms_ = backoff_min_ms;
    }
    last_counts_ = report;
  }

  void back_off(const std::string& reason) {
    env_.say(severity::warning, "starts again: " + reason);
    ++env_.counts->retries;
    if (std::exchange(last_reason_, reason) != reason) status_.recovered(stall::plugin);
    status_.stalled(stall::plugin, reason);
    for (std::int64_t waited_ms = 0; waited_ms < backoff_ms_ && should_run(); waited_ms += wait_step_ms)
      static_cast<void>(env_.wishes->wait_ms(wait_step_ms));
    backoff_ms_ = std::min(backoff_ms_ * 2, backoff_max_ms);
  }

  const environment& env_;
  settings config_;
  task_status status_;
  std::string owner_ = fmt::format("{:016x}", env_.random());
  bool was_owner_ = false;
  std::string folder_;
  executor::time_point started_;
  nlohmann::json last_counts_;
  std::string last_reason_;
  std::int64_t backoff_ms_ = backoff_min_ms;
};

}  // namespace

void run_view_task(const environment& env) {
  view_supervisor supervisor(env);
  if (const result<void> done = supervisor.run(); !done) env.tell(task_state::failed, trace_of(done.error()));
  // A view that has failed keeps its folder until its connector is deleted.
  while (env.wishes->wait_ms(INT64_MAX)) {
  }
  if (env.wishes->is_deleted && !supervisor.folder().empty()) remove_view_folder(supervisor.folder());
}

}  // namespace moldau::connect
