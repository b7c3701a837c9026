#include "moldau/streams/application.hpp"

#include <unistd.h>

#include <cstdio>
#include <cstdlib>

#include "moldau/client/producer.hpp"
#include "moldau/streams/query_service.hpp"
#include "python/binding/builder.hpp"
#include "python/binding/event_queue.hpp"

namespace moldau::python {
namespace {

using queries = streams::detail::query_service;

/// Its pointers change only under the GIL.
struct engine_instance {
  std::shared_ptr<event_queue> events = std::make_shared<event_queue>();
  std::shared_ptr<streams::application> running;
  std::shared_ptr<queries> service;

  /// An application that is still here has outlasted Python's exit, and its destructor would wait forever.
  ~engine_instance() {
    if (running) static_cast<void>(new auto(std::move(running)));
  }
};
using instance_ptr = process_ptr<engine_instance>;

/// Calls the application without the GIL. The last reference to it, whose end joins its threads, is dropped there too.
template <typename Call>
auto call_application(const instance_ptr& instance, Call call) {
  std::shared_ptr<streams::application> taken = instance->running;
  if (!taken) throw streams::record_refused(errc::closed, "the application isn't running");
  const without_gil released;
  const std::shared_ptr<streams::application> application = std::move(taken);
  return call(*application);
}

instance_ptr make_instance() {
  return instance_ptr(new engine_instance());
}

void start_application(const instance_ptr& instance, const python_topology& flow, const client::properties& properties,
                       const std::vector<std::optional<streams::error_policy>>& policies, std::int64_t severity_min,
                       bool reports_restores) {
  auto options = value_or_throw(streams::application_options::from_properties(properties));
  if (policies.at(0)) options.on_read_error = *policies[0];
  if (policies.at(1)) options.on_processing_error = *policies[1];
  if (policies.at(2)) options.on_write_error = *policies[2];
  if (policies.at(3)) options.on_bad_record = *policies[3];
  const std::shared_ptr<event_queue> events = instance->events;
  options.client.log = [events, severity_min](client::log_severity severity, std::string_view line) {
    const auto level = static_cast<std::int64_t>(severity);
    if (level >= severity_min) events->push_or_drop({"log", {std::string(line)}, {level}});
  };
  options.on_state_change = [events](streams::application_state now, streams::application_state before) {
    events->push({"state", {std::string(name(now)), std::string(name(before))}, {}});
  };
  if (reports_restores) {
    options.on_restore = [events](const streams::restore_progress& at) {
      events->push_or_drop({"restore",
                            {at.store, at.changelog.topic},
                            {at.changelog.partition.value(), at.from.value(), at.position.value(), at.end.value()}});
    };
  }
  const std::shared_ptr<streams::topology> graph = flow.finish();
  remember_signal_mask();
  std::shared_ptr<streams::application> started;
  {
    const without_gil released;
    started =
        std::make_shared<streams::application>(value_or_throw(streams::application::start(graph, std::move(options))));
  }
  instance->service = started->query_service();
  instance->running = std::move(started);
}

void wait_for_application(const instance_ptr& instance) {
  value_or_throw(call_application(instance, [](streams::application& application) { return application.wait(); }));
}

/// Returns whether the application ended in time. `wait_for_application` has the outcome.
object close_application(const instance_ptr& instance, std::int64_t within_ms) {
  if (!instance->running) return make_bool(true);
  return make_bool(call_application(instance, [&](streams::application& application) {
    static_cast<void>(application.close(std::chrono::milliseconds(within_ms)));
    const streams::application_state state = application.state();
    return state == streams::application_state::stopped || state == streams::application_state::failed;
  }));
}

void release_application(const instance_ptr& instance) {
  std::shared_ptr<streams::application> ended = std::move(instance->running);
  std::shared_ptr<queries> service = std::move(instance->service);
  const without_gil released;
  ended.reset();
  service.reset();
  instance->events->close();
}

object next_event(const instance_ptr& instance) {
  std::optional<engine_event> event;
  {
    const without_gil released;
    event = instance->events->pop();
  }
  if (!event) return none();
  object out = make_list();
  append(out, make_str(event->kind));
  for (const std::string& text : event->texts) append(out, make_message(text));
  for (const std::int64_t number : event->numbers) append(out, make_int(number));
  return out;
}

object state_of_application(const instance_ptr& instance) {
  return make_str(name(call_application(instance, [](streams::application& of) { return of.state(); })));
}

object metrics_of_application(const instance_ptr& instance) {
  const auto all = call_application(instance, [](streams::application& of) { return of.metrics(); });
  const streams::record_counts& records = all.records;
  object out = make_list();
  for (const std::uint64_t count : {records.processed, records.written, records.dropped, records.skipped,
                                    records.dead_letters, records.restored, all.commits}) {
    append(out, make_int(static_cast<std::int64_t>(count)));
  }
  const object tasks = make_list();
  for (const streams::task_metrics& task : all.tasks) append(tasks, make_str(task.id));
  const object standbys = make_list();
  for (const streams::standby_metrics& standby : all.standbys) append(standbys, make_str(standby.id));
  const auto series = call_application(instance, [](streams::application& of) { return of.metrics().to_prometheus(); });
  for (const object& more : {make_int(all.lag()), tasks, standbys, make_bool(all.is_balanced), make_message(series)}) {
    append(out, more);
  }
  return out;
}

template <typename Call>
auto call_queries(const instance_ptr& instance, Call call) {
  std::shared_ptr<queries> taken = instance->service;
  if (!taken) throw streams::record_refused(errc::closed, "the application isn't running");
  const without_gil released;
  const std::shared_ptr<queries> service = std::move(taken);
  return value_or_throw(call(*service));
}

/// `given` is a `Query` of `_queries.py`. Returns the rows, and the position of the next page.
object run_query(const instance_ptr& instance, const object& given) {
  using optional_bytes = argument<std::optional<std::string>>;
  streams::detail::raw_query query{
      .store = std::string(given.attribute("store").text()),
      .kind = static_cast<streams::detail::reader_kind>(given.attribute("kind").integer()),
      .from = optional_bytes::from(given.attribute("first")),
      .to = optional_bytes::from(given.attribute("last")),
      .times = {.from_ms = given.attribute("from_ms").integer(), .to_ms = given.attribute("to_ms").integer()},
      .is_lookup = given.attribute("is_lookup").is_true(),
      .paging = {.after = std::string(given.attribute("after").text())},
      .allow_stale = given.attribute("allow_stale").is_true(),
      .timeout_ms = given.attribute("timeout_ms").integer()};
  if (const object partition = given.attribute("partition"); !partition.is_none()) {
    query.partition = partition_id(static_cast<std::int32_t>(partition.integer()));
  }
  const auto page = call_queries(instance, [&](queries& service) {
    auto done = service.make_promise<streams::detail::raw_page>();
    auto outcome = done.get_async();
    service.submit(std::move(query),
                   [done = std::move(done)](result<streams::detail::raw_page> found) { done.set(std::move(found)); });
    return outcome.get();
  });
  const object rows = make_list();
  for (const streams::detail::raw_row& row : page.rows) {
    append(rows, make_tuple({make_bytes(row.key), row.is_deletion ? none() : make_bytes(row.value),
                             make_int(row.timestamp_ms), make_int(row.start_ms), make_int(row.end_ms)}));
  }
  return make_tuple({rows, make_str(page.next)});
}

/// `partitioner` is the number of a `client::partitioner` that places every key by its bytes.
object partition_of_query(const instance_ptr& instance, const std::string& store, const std::string& key,
                          std::optional<std::int64_t> partitioner) {
  streams::detail::partition_chooser choose;
  if (partitioner) {
    choose = [&](std::int32_t partitions) {
      return client::partition_of_key(static_cast<client::partitioner>(*partitioner), as_bytes(key), partitions)
          .value();
    };
  }
  const auto find = [&](queries& service) { return service.partition_of(store, as_bytes(key), choose); };
  return make_int(call_queries(instance, find).value());
}

object hosts_of_store(const instance_ptr& instance, const std::string& store) {
  object out = make_list();
  for (const auto& each : call_queries(instance, [&](queries& service) { return service.hosts_of(store, {}); })) {
    const object standbys = make_list();
    for (const std::string& host : each.standbys) append(standbys, make_message(host));
    append(out, make_tuple({make_int(each.partition.value()), make_bool(each.is_local),
                            each.active ? make_message(*each.active) : none(), standbys}));
  }
  return out;
}

object is_called_by_engine() {
  return make_bool(is_engine_thread());
}

/// Ends the process after Python's own shutdown, but before the libraries' static destructors. Those would wait for
/// threads that a forked child doesn't have, or pull RocksDB from under an application that couldn't be stopped.
void skip_static_destructors() {
  ::on_exit(
      [](int status, void*) {
        static_cast<void>(std::fflush(nullptr));
        ::_exit(status);
      },
      nullptr);
}

}  // namespace

void bind_application(module_functions& to) {
  to.add<make_instance>("instance");
  to.add<start_application>("start");
  to.add<wait_for_application>("wait");
  to.add<close_application>("close");
  to.add<release_application>("release");
  to.add<next_event>("next_event");
  to.add<state_of_application>("state");
  to.add<metrics_of_application>("metrics");
  to.add<run_query>("query");
  to.add<partition_of_query>("partition_of");
  to.add<hosts_of_store>("hosts");
  to.add<is_called_by_engine>("is_engine_thread");
  to.add<skip_static_destructors>("skip_static_destructors");
}

}  // namespace moldau::python
