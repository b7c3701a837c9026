#include "moldau/streams_testing/topology_driver.hpp"
#include "python/binding/builder.hpp"

/// The topology driver runs on the caller's thread, with the GIL. Python keeps its calls from overlapping.
namespace moldau::python {
namespace {

using driver_ptr = std::unique_ptr<streams_testing::topology_driver>;

driver_ptr make_driver(const python_topology& flow, const std::string& application_id, std::int64_t start_ms,
                       const streams::error_policy& policy, const std::string& dead_letter_topic) {
  streams_testing::topology_driver_options options{
      .application_id = application_id, .start_ms = start_ms, .dead_letter_topic = dead_letter_topic};
  if (policy.fixed() != streams::on_error::fail) options.on_error = policy;
  return std::make_unique<streams_testing::topology_driver>(flow.finish(), std::move(options));
}

void send_to_driver(const driver_ptr& driver, const std::string& topic, const std::optional<std::string>& key,
                    const std::optional<std::string>& value, std::int64_t timestamp_ms, const text_headers& headers) {
  driver->send_bytes(topic, {.key = key, .value = value, .timestamp_ms = timestamp_ms, .headers = headers});
}

object make_records(const std::vector<streams_testing::topic_record>& records) {
  object out = make_list();
  for (const streams_testing::topic_record& each : records) {
    const object headers = make_list();
    for (const auto& [name, value] : each.headers) append(headers, make_tuple({make_str(name), make_bytes(value)}));
    append(out, make_tuple({make_bytes(each.key), make_bytes(each.value), make_int(each.timestamp_ms), headers}));
  }
  return out;
}

object take_from_driver(const driver_ptr& driver, const std::string& topic) {
  return make_records(driver->take_bytes(topic));
}

object rows_of_driver(const driver_ptr& driver, const std::string& store) {
  return make_records(driver->rows_bytes(store));
}

object topics_of_driver(const driver_ptr& driver) {
  object out = make_list();
  for (const std::string& topic : driver->topics()) append(out, make_str(topic));
  return out;
}

void advance_driver(const driver_ptr& driver, std::int64_t by_ms) {
  driver->advance_wall_clock(std::chrono::milliseconds(by_ms));
}

void restart_driver(const driver_ptr& driver) {
  driver->restart();
}

void close_driver(driver_ptr& driver) {
  driver.reset();
}

}  // namespace

void bind_driver(module_functions& to) {
  to.add<make_driver>("driver");
  to.add<send_to_driver>("driver_send");
  to.add<take_from_driver>("driver_take");
  to.add<rows_of_driver>("driver_rows");
  to.add<topics_of_driver>("driver_topics");
  to.add<advance_driver>("driver_advance");
  to.add<restart_driver>("driver_restart");
  to.add<close_driver>("driver_close");
}

}  // namespace moldau::python
