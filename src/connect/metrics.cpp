#include "connect/metrics.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "core/values/percent_encoding.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connect {
namespace {

struct counted {
  std::string_view name;
  std::string_view type;
  std::string_view help;
  std::atomic<std::int64_t> task_counts::* what;
};

constexpr counted all_counts[] = {
    {"records_read_total", "counter", "Records that came from the source, or from the topics", &task_counts::read},
    {"records_written_total", "counter", "Records that arrived in their topic, or that the target took",
     &task_counts::written},
    {"records_in_flight", "gauge", "Records of sources on their way to their topics", &task_counts::in_flight},
    {"task_stalled", "gauge", "1 while the task retries or waits; its status has the reason", &task_counts::stalled},
    {"offset_commits_total", "counter", "Commits of offsets", &task_counts::commits},
    {"offset_commit_failures_total", "counter", "Commits of offsets that failed", &task_counts::failed_commits},
    {"record_failures_total", "counter", "Steps that failed, the repeated ones too", &task_counts::failures},
    {"record_errors_total", "counter", "Records that couldn't be used", &task_counts::errors},
    {"records_skipped_total", "counter", "Records that were left out for an error", &task_counts::skipped},
    {"retries_total", "counter", "Steps that were tried again", &task_counts::retries},
    {"errors_logged_total", "counter", "Errors that were logged", &task_counts::logged},
    {"dead_letters_total", "counter", "Records sent to the dead-letter topic", &task_counts::dead_letters},
    {"dead_letter_failures_total", "counter", "Records that didn't reach it", &task_counts::failed_dead_letters},
};

}  // namespace

std::string metric_label(std::string_view text) {
  // Prometheus would refuse the whole page for a name that isn't UTF-8.
  if (!is_utf8(text)) return values::percent_encode(text);
  std::string out;
  for (const char one : text) {
    if (one == '\\' || one == '"') out.push_back('\\');
    if (one == '\n') {
      out += "\\n";
    } else {
      out.push_back(one);
    }
  }
  return out;
}

std::string metrics_text(const metrics_source& from) {
  const herder& work = from.work;
  const auto tasks = work.running_tasks();
  std::string out;
  const auto begin = [&](std::string_view name, std::string_view type, std::string_view help) {
    out += fmt::format("# HELP moldau_connect_{0} {2}\n# TYPE moldau_connect_{0} {1}\n", name, type, help);
  };
  begin("connectors", "gauge", "Connectors that this worker runs");
  out += fmt::format("moldau_connect_connectors {}\n", work.running_connectors());
  begin("tasks", "gauge", "Tasks that this worker runs");
  out += fmt::format("moldau_connect_tasks {}\n", tasks.size());
  begin("connector_status", "gauge", "1 for the state that each connector of the cluster is in");
  for (const auto& [name, one] : from.configs.connectors()) {
    const status* const known = from.statuses.connector(name);
    out += fmt::format("moldau_connect_connector_status{{connector=\"{}\",state=\"{}\"}} 1\n", metric_label(name),
                       known != nullptr ? metric_label(known->state) : "UNASSIGNED");
  }
  begin("task_status", "gauge", "1 for the state that each task of the cluster is in");
  for (const auto& [name, one] : from.configs.connectors()) {
    for (const auto& [number, state] : from.statuses.tasks_of(name)) {
      // A killed worker leaves the status of a task that was removed later.
      if (std::cmp_greater_equal(number, one.tasks.size())) continue;
      out += fmt::format("moldau_connect_task_status{{connector=\"{}\",task=\"{}\",state=\"{}\"}} 1\n",
                         metric_label(name), number, metric_label(state.state));
    }
  }
  for (const counted& one : all_counts) {
    begin(one.name, one.type, one.help);
    for (const herder::running_task& task : tasks) {
      out += fmt::format("moldau_connect_{}{{connector=\"{}\",task=\"{}\",type=\"{}\"}} {}\n", one.name,
                         metric_label(task.id.connector), task.id.number,
                         task.kind == abi::plugin_kind::source ? "source" : "sink", (*task.counts.*one.what).load());
    }
  }
  const auto add_views = [&](std::string_view name, std::string_view type, std::string_view help, const auto& read) {
    begin(name, type, help);
    for (const herder::running_task& task : tasks) {
      if (task.counts->view_caught_up_ms == 0) continue;
      out += fmt::format("moldau_connect_{}{{connector=\"{}\"}} {}\n", name, metric_label(task.id.connector),
                         read(*task.counts));
    }
  };
  add_views("view_caught_up_timestamp_seconds", "gauge", "A view has all records from before this time",
            [](const task_counts& of) { return static_cast<double>(of.view_caught_up_ms) / 1000; });
  add_views("view_state_bytes", "gauge", "The size of a view's state on the worker's disk",
            [](const task_counts& of) { return of.view_state_bytes.load(); });
  return out;
}

}  // namespace moldau::connect
