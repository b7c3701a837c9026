#include "core/base/metrics.hpp"

#include <array>
#include <memory>
#include <utility>
#include <vector>

#include "moldau/streams/metrics.hpp"

namespace moldau::streams {
namespace {

/// Fills a registry with fixed values, to print them.
class metrics_page {
 public:
  explicit metrics_page(std::string application_id) : application_id_(std::move(application_id)) {}

  void add_counter(std::string_view suffix, std::string_view help, std::uint64_t value, base::labels with = {}) {
    counters_.push_back(registry_.make_counter(full_name(suffix), help, labeled(std::move(with))));
    counters_.back()->add(value);
  }
  template <typename Number>
  void add_gauge(std::string_view suffix, std::string_view help, Number value, base::labels with = {}) {
    gauges_.push_back(registry_.make_gauge(full_name(suffix), help, labeled(std::move(with))));
    gauges_.back()->set(static_cast<double>(value));
  }
  [[nodiscard]] std::string text() const { return registry_.text(); }

 private:
  static std::string full_name(std::string_view suffix) { return "moldau_streams_" + std::string(suffix); }
  [[nodiscard]] base::labels labeled(base::labels with) const {
    with.emplace(with.begin(), "application", application_id_);
    return with;
  }

  std::string application_id_;
  base::metrics registry_;
  std::vector<std::unique_ptr<base::counter>> counters_;
  std::vector<std::unique_ptr<base::gauge>> gauges_;
};

constexpr std::array<std::string_view, 5> application_state_names{"starting", "running", "restoring", "stopped",
                                                                  "failed"};
constexpr std::array<std::string_view, 5> task_state_names{"assigned", "restoring", "running", "committing", "closed"};

}  // namespace

std::string_view name(application_state of) {
  return application_state_names.at(std::to_underlying(of));
}

std::string_view name(task_state of) {
  return task_state_names.at(std::to_underlying(of));
}

std::int64_t application_metrics::lag() const {
  std::int64_t sum = 0;
  for (const task_metrics& each : tasks) {
    for (const input_metrics& input : each.inputs) sum += input.lag;
  }
  return sum;
}

std::string application_metrics::to_prometheus() const {
  metrics_page page(application_id);
  for (const std::string_view each : application_state_names) {
    page.add_gauge("state", "1 for the state that the instance is in", each == name(state),
                   {{"state", std::string(each)}});
  }
  page.add_counter("records_processed_total", "Records taken from input and repartition topics", records.processed);
  page.add_counter("records_written_total", "Results and dead letters that the brokers acknowledged", records.written);
  page.add_counter("records_dropped_total", "Records that were late or had no key or value", records.dropped);
  page.add_counter("records_skipped_total", "Failed records that a handler skipped", records.skipped);
  page.add_counter("dead_letters_total", "Failed records sent to the dead-letter topic", records.dead_letters);
  page.add_counter("records_restored_total", "Changelog records read back into stores", records.restored);
  page.add_counter("commits_total", "Commits of all threads", commits);
  page.add_counter("task_restarts_total", "Tasks that resumed at their last commit after a failure", task_restarts);
  page.add_counter("promotions_total", "Standbys that became the active task", promotions);
  page.add_counter("rebalances_total", "Assignments that the threads have received", rebalances);
  page.add_gauge("balanced", "1 if no task of the group waits for a warm-up or for its former owner", is_balanced);
  page.add_gauge("standbys", "Standbys and warm-ups of this instance", standbys.size());
  for (const standby_metrics& each : standbys) {
    if (!each.lag) continue;
    page.add_gauge("standby_lag", "Changelog offsets that a standby has still to read", *each.lag,
                   {{"task", each.id}, {"role", each.is_warmup ? "warmup" : "standby"}});
  }
  page.add_gauge("records_processed_per_second", "Records processed in the last second", processed_per_second);
  for (const task_metrics& each : tasks) {
    page.add_gauge("tasks", "Tasks of this instance", 1, {{"state", std::string(name(each.state))}});
    page.add_gauge("uncommitted_bytes", "Memory taken by uncommitted changes of stores", each.uncommitted_bytes,
                   {{"task", each.id}});
    for (const input_metrics& input : each.inputs) {
      page.add_gauge("lag", "Offsets that are still to be processed", input.lag,
                     {{"task", each.id},
                      {"topic", input.partition.topic},
                      {"partition", std::to_string(input.partition.partition.value())}});
    }
    for (const store_metrics& store : each.stores) {
      const base::labels of{{"task", each.id}, {"store", store.name}};
      page.add_gauge("store_rows", "Estimated rows of a store", store.rows, of);
      page.add_gauge("store_bytes", "Estimated size of a store", store.size_bytes, of);
      page.add_gauge("restore_remaining", "Changelog offsets that are still to be read", store.restore_remaining, of);
    }
  }
  for (const auto& [step, counts] : joins) {
    page.add_counter("join_lookups_total", "Records of a stream that looked for a table's row", counts.lookups,
                     {{"step", step}});
    page.add_counter("join_misses_total", "Records of a stream that found no row in the table", counts.misses,
                     {{"step", step}});
  }
  return page.text();
}

}  // namespace moldau::streams
