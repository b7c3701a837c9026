#include "streams/query/query_router.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include "streams/runtime/task/failures.hpp"

namespace moldau::streams {
namespace {

using detail::reader_kind;

std::string_view reader_name(reader_kind kind) {
  switch (kind) {
    case reader_kind::key_value:
      return "key_value_reader";
    case reader_kind::window:
      return "window_reader";
    case reader_kind::session:
      return "session_reader";
    case reader_kind::versioned:
      return "versioned_reader";
  }
  return {};
}

/// Returns the cursor at which the query resumes, if any.
result<std::optional<scan_cursor>> check_query(const detail::raw_query& query) {
  if (query.paging.limit == 0 || query.paging.limit > page_rows_max) {
    return fail(errc::invalid_argument, fmt::format("a page's limit must be from 1 to {}", page_rows_max));
  }
  if (query.from && query.to && *query.from > *query.to) {
    return fail(errc::invalid_argument,
                "the range begins after its end: keys are compared as bytes, so negative numbers follow the others");
  }
  if (query.times.from_ms > query.times.to_ms) return fail(errc::invalid_argument, "from_ms is after to_ms");
  if (query.paging.after.empty()) return std::optional<scan_cursor>();
  MOLDAU_TRY_ASSIGN(scan_cursor after, parse_page_token(query.paging.after, query.kind));
  return std::optional(std::move(after));
}

/// The partitions `[first, second)` that a query covers.
result<std::pair<std::int32_t, std::int32_t>> select_partitions(std::string_view store, const store_route& route,
                                                                std::optional<partition_id> only) {
  if (!only) return std::pair(0, route.tasks);
  if (only->value() >= 0 && only->value() < route.tasks) return std::pair(only->value(), only->value() + 1);
  return fail(errc::invalid_argument,
              fmt::format("store {} has {} partitions, so it has no partition {}", store, route.tasks, only->value()));
}

std::unexpected<error> unknown_assignment() {
  return fail(query_errc::try_again, "the group's assignment isn't known yet: try again");
}

/// The partitioner that fits all samples of the users' topics of the store's tasks, if Java's doesn't.
std::optional<client::partitioner> find_other_partitioner(const application_plan& plan, const store_route& route,
                                                          const key_placements& samples) {
  key_placement all;
  for (const auto& [topic, input] : plan.inputs) {
    if (std::cmp_equal(input.subtopology, route.subtopology)) all.bits |= samples.of(topic).bits;
  }
  if (!all.rules_out(client::partitioner::java) || all.has(key_placement::other_bytes)) return std::nullopt;
  return all.fitting_partitioner();
}

}  // namespace

query_router::query_router(std::shared_ptr<const topology> flow, std::shared_ptr<query_thread> thread, bool is_real)
    : query_service(thread, is_real ? when_abandoned::fail : when_abandoned::leave),
      flow_(std::move(flow)),
      thread_(std::move(thread)) {}

void query_router::start(running_parts parts) {
  const std::lock_guard held(mutex_);
  if (!is_stopped_) parts_.emplace(std::move(parts));
}

void query_router::stop() {
  const std::lock_guard held(mutex_);
  is_stopped_ = true;
  parts_.reset();
}

result<void> query_router::check_store(std::string_view store, reader_kind kind) const {
  const topology_parts& parts = flow_->parts();
  std::set<std::string_view> used;
  for (const auto& [name, node] : parts.nodes) used.insert(node.stores.begin(), node.stores.end());
  if (!used.contains(store)) {
    return fail(errc::invalid_argument,
                fmt::format("the topology has no store called {}; it has [{}]", store, fmt::join(used, ", ")));
  }
  // A spec doesn't tell its kind, but an empty store does.
  rows_in_memory rows;
  no_change_log log;
  std::optional<reader_kind> actual;
  try {
    actual = kind_of(*parts.stores.find(store)->second.make({rows, log}));
  } catch (...) {
    return fail(errc::invalid_argument, fmt::format("store {} can't be made: {}", store, current_exception_text()));
  }
  if (!actual) return fail(errc::invalid_argument, fmt::format("store {} is of a kind that can't be queried", store));
  if (*actual == kind || (*actual == reader_kind::versioned && kind == reader_kind::key_value)) return {};
  return fail(errc::invalid_argument,
              fmt::format("store {} needs a {}, not a {}", store, reader_name(*actual), reader_name(kind)));
}

result<const store_route*> query_router::find_route(std::string_view store) const {
  if (is_stopped_) return fail(errc::closed, "the application has stopped");
  if (!parts_) return fail(query_errc::try_again, "the application is starting: try again");
  std::shared_ptr<const group_layout> layout = parts_->held->layout();
  if (!routes_ || layout != layout_) {
    layout_ = std::move(layout);
    routes_ = route_stores(parts_->plan, layout_.get(), parts_->producer);
  }
  const auto found = routes_->find(store);
  if (found == routes_->end()) return fail(errc::invalid_argument, fmt::format("no task has the store {}", store));
  return &found->second;
}

result<partition_id> query_router::partition_of(std::string_view store, bytes_view key,
                                                const detail::partition_chooser& choose) const {
  store_route route;
  std::string misplaced_topic;
  decltype(client::client_options::log) log;
  {
    const std::lock_guard held(mutex_);
    MOLDAU_TRY_ASSIGN(const store_route* found, find_route(store));
    route = *found;
    if (!choose && !route.is_global) {
      if (const auto sampled = find_other_partitioner(parts_->plan, route, parts_->held->placements())) {
        route.partitioner = *sampled;
      } else {
        misplaced_topic = parts_->held->take_misplaced_topic(route.subtopology);
      }
    }
    if (!misplaced_topic.empty()) log = parts_->options.client.log;
  }
  if (!misplaced_topic.empty()) {
    log(client::log_severity::warn,
        fmt::format("lookups in store {} miss rows, because {} isn't partitioned by murmur2 of the key serde's bytes: "
                    "give the reader the topic's partitioner (librdkafka's default is consistent_random), or call "
                    "repartition() before the store",
                    store, misplaced_topic));
  }
  if (route.is_global) return partition_id(0);
  if (route.key_partitions == 0) {
    return fail(query_errc::try_again, fmt::format("no topic fills store {} yet: try again", store));
  }
  if (choose) {
    partition_id chosen(-1);
    try {
      chosen = choose(route.key_partitions);
    } catch (...) {
      return fail(errc::invalid_argument, "the reader's partitioner failed: " + current_exception_text());
    }
    if (chosen.value() >= 0 && chosen.value() < route.key_partitions) return chosen;
    return fail(errc::invalid_argument, fmt::format("the reader's partitioner chose partition {}, and store {} has {}",
                                                    chosen.value(), store, route.key_partitions));
  }
  if (route.needs_partitioner.empty()) {
    if (const auto chosen = client::partition_of_key(route.partitioner, key, route.key_partitions)) return *chosen;
    route.needs_partitioner = "the application's producer doesn't place this key by its bytes";
  }
  return fail(errc::invalid_argument,
              fmt::format("a key doesn't tell its partition in store {}, because {}: give the reader a partitioner, "
                          "or use in_partition",
                          store, route.needs_partitioner));
}

result<std::vector<partition_hosts>> query_router::hosts_of(std::string_view store,
                                                            std::optional<partition_id> only) const {
  const std::lock_guard held(mutex_);
  MOLDAU_TRY_ASSIGN(const store_route* route, find_route(store));
  if (!route->is_global && !layout_) return unknown_assignment();
  MOLDAU_TRY_ASSIGN(const auto selected, select_partitions(store, *route, only));
  std::vector<partition_hosts> out;
  for (std::int32_t partition = selected.first; partition < selected.second; ++partition) {
    partition_hosts& hosts = out.emplace_back();
    hosts.partition = partition_id(partition);
    if (route->is_global) {
      hosts.is_local = true;
      hosts.active = parts_->options.application_server;
    } else if (const auto found = layout_->tasks.find({route->subtopology, partition}); found != layout_->tasks.end()) {
      hosts.is_local = found->second.is_active_here;
      hosts.active = found->second.active;
      hosts.standbys = found->second.standbys;
    }
  }
  return out;
}

error query_router::explain_absence(std::string_view store, task_id task) const {
  if (!layout_) return unknown_assignment().error();
  const auto found = layout_->tasks.find(task);
  if (found == layout_->tasks.end() || !found->second.active || found->second.is_active_here) {
    return {query_errc::try_again, fmt::format("partition {} of store {} is moving: try again", task.partition, store)};
  }
  const std::string& host = *found->second.active;
  return {query_errc::other_instance, fmt::format("partition {} of store {} is on another instance, {}", task.partition,
                                                  store, host.empty() ? "which has no application.server" : host)};
}

result<std::vector<query_router::scan_target>> query_router::find_targets(const detail::raw_query& query) const {
  const std::lock_guard held(mutex_);
  MOLDAU_TRY_ASSIGN(const store_route* route, find_route(query.store));
  MOLDAU_TRY_ASSIGN(const auto selected, select_partitions(query.store, *route, query.partition));
  std::vector<scan_target> out;
  if (route->is_global) {
    out.push_back({.inbox = parts_->inboxes.front(), .task = std::nullopt});
    return out;
  }
  if (route->tasks == 0 && !layout_) return unknown_assignment();
  std::optional<error> not_ready;
  for (std::int32_t partition = selected.first; partition < selected.second; ++partition) {
    const task_id task{route->subtopology, partition};
    const std::vector<task_place> places = parts_->board.places_of(task);
    const auto best = std::ranges::min_element(places, {}, &task_place::is_standby);
    if (best != places.end() && (!best->is_standby || query.allow_stale)) {
      out.push_back({.inbox = parts_->inboxes.at(best->thread), .task = task});
      continue;
    }
    not_ready = explain_absence(query.store, task);
    // Trying again wouldn't help with this partition, whatever becomes of the others.
    if (not_ready->code == query_errc::other_instance) break;
  }
  if (not_ready) return std::unexpected(*std::move(not_ready));
  return out;
}

void query_router::submit(detail::raw_query query, detail::raw_page_handler done) {
  result<std::optional<scan_cursor>> after = check_query(query);
  if (!after) return done(std::unexpected(std::move(after).error()));
  result<std::vector<scan_target>> targets = find_targets(query);
  if (!targets) return done(std::unexpected(std::move(targets).error()));
  // A pattern may match no topic.
  if (targets->empty()) return done(detail::raw_page());
  const auto running =
      std::make_shared<running_query>(thread_, std::move(query), *std::move(after), targets->size(), std::move(done));
  running->start();
  for (const scan_target& each : *targets) each.inbox->add(running, each.task);
}

}  // namespace moldau::streams
