#include "streams/runtime/task/failures.hpp"

#include <fmt/format.h>

#include <vector>

#include "moldau/streams/application.hpp"
#include "streams/runtime/task/task.hpp"

namespace moldau::streams {

std::string describe(const failed_record& record) {
  if (record.topic.empty()) return fmt::format("{} in a punctuation: {}", record.node, record.why.message);
  return fmt::format("{}, with the record of {}-{} at offset {}: {}", record.node, record.topic,
                     record.partition.value(), record.offset.value(), record.why.message);
}

result<void> send_dead_letter(record_output& to, const std::string& topic, const failed_record& record,
                              const record_view* source, std::string_view store) {
  if (topic.empty()) {
    return fail(errc::invalid_argument,
                "the handler chose dead_letter, and dead_letter_topic isn't set: " + describe(record));
  }
  const std::string partition = std::to_string(record.partition.value());
  const std::string offset = std::to_string(record.offset.value());
  std::vector<header_view> headers;
  client::outgoing_record out{.topic = topic};
  if (source != nullptr) {
    headers.assign(source->headers.begin(), source->headers.end());
    out.key = source->key;
    out.value = source->value;
    // The timestamp may be the very thing that the brokers refused.
    if (source->timestamp_ms >= 0 && record.why.code != errc::invalid_timestamp)
      out.timestamp_ms = source->timestamp_ms;
  }
  const std::string_view kind = record.at == failed_step::read      ? "read"
                                : record.at == failed_step::process ? "process"
                                                                    : "write";
  headers.push_back({"__streams.errors.exception", as_bytes(kind)});
  headers.push_back({"__streams.errors.message", as_bytes(record.why.message)});
  headers.push_back({"__streams.errors.stacktrace", as_bytes(record.node)});
  headers.push_back({"__streams.errors.topic", as_bytes(record.topic)});
  headers.push_back({"__streams.errors.partition", as_bytes(partition)});
  headers.push_back({"__streams.errors.offset", as_bytes(offset)});
  if (!store.empty()) headers.push_back({"__streams.errors.store", as_bytes(store)});
  out.headers = headers;
  const result<void> sent = to.send(out);
  if (sent) return {};
  return fail(sent.error().code, fmt::format("the dead-letter topic {} refuses a record: {}; the record failed in {}",
                                             topic, sent.error().message, describe(record)));
}

std::string default_dead_letter_topic(const application_options& options) {
  return "dlq." + options.application_id;
}

const error_policy& policy_of(const application_options& options, failed_step at) {
  if (at == failed_step::read) return options.on_read_error;
  return at == failed_step::process ? options.on_processing_error : options.on_write_error;
}

on_error ask_handler(const application_options& options, const failed_record& record, record_counts& counts) {
  const on_error out = policy_of(options, record.at)(record);
  if (out == on_error::fail) return out;
  ++(out == on_error::skip ? counts.skipped : counts.dead_letters);
  options.client.log(client::log_severity::warn,
                     fmt::format("left out the record of {}-{} at offset {}: {}: {}", record.topic,
                                 record.partition.value(), record.offset.value(), record.node, record.why.message));
  return out;
}

}  // namespace moldau::streams
