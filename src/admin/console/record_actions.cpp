#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/console/actions.hpp"
#include "admin/console/encoder.hpp"
#include "admin/operations/dead_letter.hpp"
#include "admin/operations/letter_origin.hpp"
#include "admin/operations/secrets.hpp"
#include "admin/operations/service_topics.hpp"
#include "admin/operations/setting_effects.hpp"
#include "moldau/client/producer.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::console {
namespace {

using maybe_bytes = std::optional<std::string>;

struct new_record {
  std::optional<partition_id> partition = {};
  maybe_bytes key = {};
  maybe_bytes value = {};
  std::vector<std::pair<std::string, maybe_bytes>> headers = {};
  std::optional<std::int64_t> timestamp_ms = {};
};

result<json> write_record(const action_context& in, const client::described_topic& topic, const new_record& record) {
  const auto view_of = [](const maybe_bytes& bytes) { return bytes ? std::optional(as_bytes(*bytes)) : std::nullopt; };
  std::vector<header_view> headers;
  std::size_t size_bytes = record.key.value_or("").size() + (record.value ? record.value->size() : 0);
  for (const auto& [name, value] : record.headers) {
    headers.push_back({name, view_of(value)});
    size_bytes += sizeof(header_view) + name.size() + (value ? value->size() : 0);
  }
  client::producer_options chosen{.client = in.settings.consumer.client, .linger_ms = 0};
  // The topic's limit decides.
  chosen.request_bytes_max += size_bytes;
  chosen.buffer_memory_bytes += size_bytes;
  chosen.max_block_ms = chosen.client.api_timeout_ms;
  chosen.delivery_timeout_ms = std::max(chosen.client.api_timeout_ms, chosen.client.request_timeout_ms);
  MOLDAU_TRY_ASSIGN(client::producer producer, client::producer::make(std::move(chosen)));
  const client::outgoing_record out{.topic = topic.name,
                                    .partition = record.partition,
                                    .key = view_of(record.key),
                                    .value = view_of(record.value),
                                    .headers = headers,
                                    .timestamp_ms = record.timestamp_ms};
  const auto sent = producer.send(out).get();
  // A user without Write on any topic gets no producer id.
  if (!sent && sent.error().code == errc::cluster_authorization_failed) {
    return fail(errc::topic_authorization_failed, fmt::format("This user isn't allowed to write to '{}'.", topic.name));
  }
  MOLDAU_TRY_ASSIGN(const client::delivery done, result(sent));
  return json{{"topic", topic.name}, {"partition", done.partition.value()}, {"offset", exact(done.offset.value())}};
}

result<void> read_headers(const parameters& given, new_record& into) {
  MOLDAU_TRY_ASSIGN(const auto headers, given.rows("headers", {"name", "value"}));
  into.headers.clear();
  for (const parameters& header : headers) {
    MOLDAU_TRY_ASSIGN(std::string name, header.text("name"));
    into.headers.emplace_back(std::move(name),
                              header.has("value") ? maybe_bytes(header.text_or("value", "")) : std::nullopt);
  }
  return {};
}

/// Sets the partition that the parameter `number` or "partitioner" chooses, if either is given.
result<void> read_partition(const parameters& given, const std::string& number, const client::described_topic& topic,
                            new_record& into) {
  const auto partitions = static_cast<std::int32_t>(topic.partitions.size());
  if (given.has(number) && given.has("partitioner")) {
    return fail(errc::invalid_argument, fmt::format("'{}' and 'partitioner' exclude each other.", number));
  }
  if (given.has(number)) {
    MOLDAU_TRY_ASSIGN(const std::int64_t chosen, given.number(number, 0, partitions - 1));
    into.partition = partition_id(static_cast<std::int32_t>(chosen));
  } else if (given.has("partitioner")) {
    MOLDAU_TRY_ASSIGN(const std::string name, given.choice("partitioner", {"java", "librdkafka", "sarama"}));
    const client::partitioner hash = name == "java"         ? client::partitioner::java
                                     : name == "librdkafka" ? client::partitioner::consistent_random
                                                            : client::partitioner::fnv1a_random;
    into.partition = into.key ? client::partition_of_key(hash, as_bytes(*into.key), partitions) : std::nullopt;
  }
  return {};
}

result<json> check_and_write(const action_context& in, const parameters& given, const client::described_topic& topic,
                             const new_record& record) {
  const std::vector<client::config_entry> settings = operations::try_topic_settings(in.admin, topic.name);
  MOLDAU_TRY(check_ordinary_topic(in, topic, settings));
  if (record.key && !record.value && operations::may_be_compacted(settings)) {
    MOLDAU_TRY(confirm_losses(given, topic.name, "This tombstone deletes the earlier records with its key for good."));
  }
  return write_record(in, topic, record);
}

result<json> produce_record(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const client::described_topic topic, describe_named_topic(in.admin, given, "topic"));
  new_record out;
  MOLDAU_TRY_ASSIGN(out.key, encode_field(in, given, "key", topic.name));
  MOLDAU_TRY_ASSIGN(out.value, encode_field(in, given, "value", topic.name));
  MOLDAU_TRY(read_headers(given, out));
  MOLDAU_TRY(read_partition(given, "partition", topic, out));
  return check_and_write(in, given, topic, out);
}

/// The copy lacks the headers that describe a failure.
result<new_record> copy_record(const record_view& record) {
  if (operations::holds_connect_secrets(record))
    return fail(errc::topic_authorization_failed, std::string(operations::connect_secrets_refusal));
  const auto copy_of = [](const std::optional<bytes_view>& bytes) {
    return bytes ? maybe_bytes(as_text(*bytes)) : std::nullopt;
  };
  new_record out{.key = copy_of(record.key), .value = copy_of(record.value)};
  if (record.timestamp_ms >= 0) out.timestamp_ms = record.timestamp_ms;
  for (const header_view& header : record.headers) {
    if (!operations::describes_failure(header.key)) out.headers.emplace_back(header.key, copy_of(header.value));
  }
  return out;
}

/// Reads the job of a share group's dead letter that has no copy of it, as `moldau group redrive` does.
result<new_record> copy_job(const action_context& in, const record_view& letter) {
  MOLDAU_TRY_ASSIGN(const operations::job_origin origin, operations::origin_of_dead_letter(letter));
  const std::string& topic = origin.partition.topic;
  MOLDAU_TRY_ASSIGN(const auto queue,
                    describe_named_topic(in.admin, parameters(connector_config{{"topic", topic}}), "topic"));
  config::topic_origin copied;
  for (const client::config_entry& one : operations::try_topic_settings(in.admin, topic)) {
    if (one.name == config::origin_property)
      copied = config::topic_origin::parse(one.value.value_or("")).value_or(copied);
  }
  client::consumer_options reading = in.settings.consumer;
  reading.offset_reset = client::offset_reset::none;
  reading.isolation = client::isolation::read_uncommitted;
  reading.allow_auto_create_topics = false;
  operations::record_finder records(std::move(reading));
  const auto job = records.find_job(letter, origin, queue.id, copied);
  if (job) return copy_record(*job);
  return fail(job.error().code == errc::not_found ? errc::invalid_argument : job.error().code,
              "The dead letter can't be sent: " + job.error().message);
}

/// A part without an edit keeps its bytes.
result<void> apply_edits(const action_context& in, const parameters& given, const std::string& topic, new_record& to) {
  for (const std::string part : {"key", "value"}) {
    if (!given.has(part) && !given.has(part + "_format")) continue;
    MOLDAU_TRY_ASSIGN(maybe_bytes edited, encode_field(in, given, part, topic));
    (part == "key" ? to.key : to.value) = std::move(edited);
  }
  MOLDAU_TRY_ASSIGN(const std::string replaces, given.choice("replace_headers", {"false", "true"}));
  if (replaces == "true") return read_headers(given, to);
  MOLDAU_TRY_ASSIGN(const auto headers, given.rows("headers", {"name", "value"}));
  return headers.empty() ? result<void>() : fail(errc::invalid_argument, "'headers' needs 'replace_headers'.");
}

result<json> resend_record(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const client::described_topic target, describe_named_topic(in.admin, given, "target"));
  std::optional<operations::letter_origin> origin;
  result<new_record> stored;
  MOLDAU_TRY(in.records.read_one(given, [&](partition_id, const record_view& record) {
    origin = operations::find_letter_origin(record);
    stored = origin && origin->is_reference ? copy_job(in, record) : copy_record(record);
  }));
  MOLDAU_TRY_ASSIGN(new_record copy, std::move(stored));
  const bool goes_back = origin && origin->topic == target.name;
  const bool stays = given.text_or("topic", "") == target.name;
  if (goes_back && origin->is_from_store) {
    return fail(errc::invalid_argument,
                "This dead letter is a result from a Streams store, not a record of that topic.");
  }
  if (origin && stays && !goes_back) {
    return fail(errc::invalid_argument, "This record is a dead letter: send it to the topic that it came from.");
  }
  // Retention counts from the timestamp, so an old record could be deleted before anybody reads it.
  MOLDAU_TRY_ASSIGN(const std::string timestamp, given.choice("timestamp", {"now", "keep"}));
  if (timestamp == "now") copy.timestamp_ms.reset();
  const maybe_bytes stored_key = copy.key;
  MOLDAU_TRY(apply_edits(in, given, target.name, copy));
  // Producers differ in how they hash keys. A key in a second partition would outlive its tombstone.
  const std::int32_t own = connect::detail::parse<std::int32_t>(given.text_or("partition", "")).value_or(-1);
  const std::int32_t partition = goes_back ? origin->partition.value_or(-1) : stays ? own : -1;
  if (copy.key == stored_key && partition >= 0 && partition < std::ssize(target.partitions)) {
    copy.partition = partition_id(partition);
  }
  MOLDAU_TRY(read_partition(given, "target_partition", target, copy));
  if (copy.key && !copy.partition && !given.has("partitioner") && target.partitions.size() > 1) {
    return fail(errc::invalid_argument,
                fmt::format("The record doesn't tell which partition of '{}' has this key. Choose the partition, or "
                            "the hash of that topic's producers.",
                            target.name));
  }
  return check_and_write(in, given, target, copy);
}

std::vector<std::string> with_record_parameters(std::vector<std::string> names) {
  names.insert(names.end(), {"topic", "partition", "partitioner", "headers[]", "confirm"});
  for (const std::string part : {"key", "value"}) {
    for (const char* ending : {"", "_format", "_subject", "_version", "_schema_id", "_message"})
      names.push_back(part + ending);
  }
  return names;
}

}  // namespace

std::vector<action> record_actions() {
  const std::vector<std::string> content = {"key", "value", "headers"};
  return {{"record/template", false, {"topic"}, {}, &show_record_template},
          {"record/produce", true, with_record_parameters({}), content, &produce_record},
          {"record/resend", true,
           with_record_parameters({"offset", "target", "target_partition", "timestamp", "replace_headers"}), content,
           &resend_record}};
}

}  // namespace moldau::console
