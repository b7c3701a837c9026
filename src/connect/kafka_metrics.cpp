#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "connect/client_traffic.hpp"
#include "connect/metrics.hpp"
#include "core/values/letter_case.hpp"

namespace moldau::connect {
namespace {

/// Collects series in any order, and prints each family together.
class kafka_families {
 public:
  void add(std::string_view name, std::string_view labels, std::int64_t value) {
    std::string& text = texts_[std::string(name)];
    if (text.empty()) text = fmt::format("# TYPE {} {}\n", name, name.ends_with("_total") ? "counter" : "gauge");
    text += labels.empty() ? fmt::format("{} {}\n", name, value) : fmt::format("{}{{{}}} {}\n", name, labels, value);
  }
  /// A series whose information is in one more label.
  void add_info(std::string_view name, std::string_view labels, std::string_view label, std::string_view text) {
    add(name, fmt::format(R"({},{}="{}")", labels, label, metric_label(text)), 1);
  }

  [[nodiscard]] std::string text() const {
    std::string out;
    for (const auto& [name, text] : texts_) out += text;
    return out;
  }

 private:
  std::map<std::string, std::string> texts_;
};

struct kafka_task_count {
  std::string_view name;
  std::atomic<std::int64_t> task_counts::* count;
};

constexpr kafka_task_count kafka_error_counts[] = {
    {"kafka_connect_task_error_total_record_failures", &task_counts::failures},
    {"kafka_connect_task_error_total_record_errors", &task_counts::errors},
    {"kafka_connect_task_error_total_records_skipped", &task_counts::skipped},
    {"kafka_connect_task_error_total_retries", &task_counts::retries},
    {"kafka_connect_task_error_total_errors_logged", &task_counts::logged},
    {"kafka_connect_task_error_deadletterqueue_produce_requests", &task_counts::dead_letters},
    {"kafka_connect_task_error_deadletterqueue_produce_failures", &task_counts::failed_dead_letters},
};

constexpr std::pair<std::string_view, std::string_view> kafka_state_counts[] = {
    {"kafka_connect_worker_connector_running_task_count", "running"},
    {"kafka_connect_worker_connector_paused_task_count", "paused"},
    {"kafka_connect_worker_connector_failed_task_count", "failed"},
    {"kafka_connect_worker_connector_unassigned_task_count", "unassigned"},
    {"kafka_connect_worker_connector_restarting_task_count", "restarting"},
    {"kafka_connect_worker_connector_destroyed_task_count", "destroyed"},
};

std::string kafka_state_of(const status* known) {
  return values::lower_case(known != nullptr ? known->state : "UNASSIGNED");
}

void add_connector_series(const metrics_source& from, const std::string& name, const properties& config,
                          std::string_view labels, kafka_families& to) {
  const std::string given_class(settings({}, config).text("connector.class"));
  const auto type = from.known.find_connector(given_class);
  to.add_info("kafka_connect_connector_status", labels, "status", kafka_state_of(from.statuses.connector(name)));
  to.add_info("kafka_connect_connector_connector_class", labels, "connector_class",
              type ? (*type)->class_name : given_class);
  to.add_info("kafka_connect_connector_connector_type", labels, "connector_type",
              type ? (*type)->type_name() : "unknown");
  to.add_info("kafka_connect_connector_connector_version", labels, "connector_version",
              type ? (*type)->version : "unknown");
}

/// `running` is null for a task that hasn't started. Dashboards join its errors with its status, so it has both.
void add_task_series(const herder::running_task* running, std::string_view labels, kafka_families& to) {
  for (const kafka_task_count& one : kafka_error_counts) {
    to.add(one.name, labels, running != nullptr ? (*running->counts.*one.count).load() : 0);
  }
  if (running == nullptr) return;
  const task_counts& counts = *running->counts;
  if (running->kind == abi::plugin_kind::source) {
    to.add("kafka_connect_source_task_source_record_poll_total", labels, counts.read);
    to.add("kafka_connect_source_task_source_record_write_total", labels, counts.written);
  } else {
    to.add("kafka_connect_sink_task_sink_record_read_total", labels, counts.read);
    to.add("kafka_connect_sink_task_sink_record_send_total", labels, counts.written);
  }
}

void add_client_series(kafka_families& to) {
  for (const client_traffic& one : observed_traffic()) {
    const std::string labels = fmt::format(R"(clientId="{}")", metric_label(one.client_id));
    if (one.kind == "producer") {
      to.add("kafka_producer_connection_count", labels, one.connections);
      to.add("kafka_producer_outgoing_byte_total", labels, one.sent_bytes);
    } else if (one.kind == "consumer") {
      to.add("kafka_consumer_connection_count", labels, one.connections);
      to.add("kafka_consumer_incoming_byte_total", labels, one.received_bytes);
    } else if (one.kind == "admin") {
      to.add("kafka_admin_client_connection_count", labels, one.connections);
    }
  }
}

}  // namespace

std::string kafka_metrics_text(const metrics_source& from) {
  std::map<task_id, herder::running_task> running;
  for (const herder::running_task& one : from.work.running_tasks()) running.emplace(one.id, one);
  kafka_families out;
  std::int64_t connectors = 0;
  std::int64_t tasks = 0;
  for (const auto& [name, configured] : from.configs.connectors()) {
    const std::string labels = fmt::format(R"(connector="{}")", metric_label(name));
    if (from.work.runs_connector(name)) {
      ++connectors;
      add_connector_series(from, name, configured.config, labels, out);
    }
    std::vector<std::string> states;
    for (std::int32_t number = 0; std::cmp_less(number, configured.tasks.size()); ++number) {
      const task_id id{name, number};
      if (!from.work.runs(id)) continue;
      const std::string of_task = fmt::format(R"({},task="{}")", labels, number);
      states.push_back(kafka_state_of(from.statuses.task(id)));
      out.add_info("kafka_connect_connector_task_status", of_task, "status", states.back());
      const auto found = running.find(id);
      add_task_series(found != running.end() ? &found->second : nullptr, of_task, out);
    }
    if (states.empty()) continue;
    tasks += std::ssize(states);
    out.add("kafka_connect_worker_connector_total_task_count", labels, std::ssize(states));
    for (const auto& [family, state] : kafka_state_counts) out.add(family, labels, std::ranges::count(states, state));
  }
  out.add("kafka_connect_worker_connector_count", "", connectors);
  out.add("kafka_connect_worker_task_count", "", tasks);
  out.add("kafka_connect_coordinator_assigned_connectors", "", connectors);
  out.add("kafka_connect_coordinator_assigned_tasks", "", tasks);
  out.add("kafka_connect_worker_rebalance_rebalancing", "", from.is_rebalancing ? 1 : 0);
  add_client_series(out);
  return out.text();
}

}  // namespace moldau::connect
