#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "console/actions.hpp"
#include "console/secrets.hpp"
#include "moldau/client/producer.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/schema/framing.hpp"
#include "schema/formats/schema_cache.hpp"

namespace moldau::console {
namespace {

using maybe_bytes = std::optional<std::string>;

/// Of Connect, Streams and share groups.
constexpr std::array<std::string_view, 3> dead_letter_prefixes = {"__connect.errors.", "__streams.errors.",
                                                                  "__dlq.errors."};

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

result<std::string> bytes_of_hex(std::string digits, const std::string& part) {
  std::erase_if(digits, [](char one) { return one == ' ' || one == '\n' || one == '\r' || one == '\t'; });
  std::string out;
  for (std::size_t at = 0; at < digits.size(); at += 2) {
    unsigned char byte = 0;
    const char* const first = digits.data() + at;
    if (at + 1 == digits.size() || std::from_chars(first, first + 2, byte, 16).ptr != first + 2) {
      return fail(errc::invalid_argument, fmt::format("The {} must be pairs of hexadecimal digits.", part));
    }
    out.push_back(static_cast<char>(byte));
  }
  return out;
}

result<std::string> encode_with_schema(const action_context& in, const parameters& given, const std::string& part,
                                       const std::string& topic) {
  const auto registry = in.settings.registry();
  if (!registry) return fail(errc::invalid_argument, "The console was started without --schema-registry.");
  MOLDAU_TRY_ASSIGN(const std::int64_t version, given.number(part + "_version", 1, INT32_MAX, -1));
  const std::string subject = given.text_or(part + "_subject", topic + "-" + part);
  const auto stored = registry->version_of(subject, static_cast<std::int32_t>(version));
  if (!stored) return registry_failure(stored.error());
  const auto parsed = schema::schema_cache(*registry).parse(stored->schema);
  if (!parsed) return registry_failure(parsed.error());
  const std::string message = given.text_or(part + "_message", "");
  if (!message.empty() && (*parsed)->type() != schema::format::protobuf) {
    return fail(errc::invalid_argument, "Only a Protobuf schema has messages to choose from.");
  }
  std::string out;
  schema::detail::append_schema_id(out, stored->id);
  const auto encoded = (*parsed)->from_json(given.text_or(part, ""), message, out);
  if (encoded) return out;
  return fail(errc::invalid_argument, fmt::format("The {} doesn't fit version {} of '{}': {}", part, stored->version,
                                                  subject, encoded.error().message));
}

/// `part` is "key" or "value".
result<maybe_bytes> read_field(const action_context& in, const parameters& given, const std::string& part,
                               const std::string& topic) {
  MOLDAU_TRY_ASSIGN(const std::string format, given.choice(part + "_format", {"text", "hex", "schema", "null"}));
  if (format == "null" || (part == "key" && !given.has(part))) return std::nullopt;
  MOLDAU_TRY_ASSIGN(std::string text, given.text(part));
  if (format == "text") return text;
  return format == "hex" ? bytes_of_hex(std::move(text), part) : encode_with_schema(in, given, part, topic);
}

result<json> produce_record(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const client::described_topic topic, describe_named_topic(in.admin, given, "topic"));
  MOLDAU_TRY_ASSIGN(const std::int64_t partition, given.number("partition", 0, std::ssize(topic.partitions) - 1, -1));
  new_record out;
  if (partition >= 0) out.partition = partition_id(static_cast<std::int32_t>(partition));
  MOLDAU_TRY_ASSIGN(out.key, read_field(in, given, "key", topic.name));
  MOLDAU_TRY_ASSIGN(out.value, read_field(in, given, "value", topic.name));
  MOLDAU_TRY_ASSIGN(const auto headers, given.rows("headers", {"name", "value"}));
  for (const parameters& header : headers) {
    MOLDAU_TRY_ASSIGN(std::string name, header.text("name"));
    out.headers.emplace_back(std::move(name),
                             header.has("value") ? maybe_bytes(header.text_or("value", "")) : std::nullopt);
  }
  return write_record(in, topic, out);
}

struct dead_letter {
  /// Without the headers that describe the failure.
  new_record content;
  /// Those headers by the rest of their names, such as "topic". Of several, the last counts.
  std::map<std::string, std::string> facts = {};
  bool is_of_share_group = false;
};

result<dead_letter> read_dead_letter(const action_context& in, const parameters& place) {
  const auto copy_of = [](const std::optional<bytes_view>& bytes) {
    return bytes ? maybe_bytes(as_text(*bytes)) : std::nullopt;
  };
  dead_letter out;
  bool is_secret = false;
  MOLDAU_TRY(in.records.read_one(place, [&](partition_id, const record_view& record) {
    is_secret = holds_connect_secrets(record);
    out.content = {.key = copy_of(record.key), .value = copy_of(record.value)};
    if (record.timestamp_ms >= 0) out.content.timestamp_ms = record.timestamp_ms;
    for (const header_view& header : record.headers) {
      const auto* prefix =
          std::ranges::find_if(dead_letter_prefixes, [&](auto one) { return header.key.starts_with(one); });
      if (prefix == dead_letter_prefixes.end()) {
        out.content.headers.emplace_back(header.key, copy_of(header.value));
      } else {
        out.is_of_share_group = *prefix == dead_letter_prefixes.back();
        out.facts[std::string(header.key.substr(prefix->size()))] = copy_of(header.value).value_or("");
      }
    }
  }));
  if (is_secret) return fail(errc::topic_authorization_failed, std::string(connect_secrets_refusal));
  return out;
}

result<json> resend_record(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const client::described_topic target, describe_named_topic(in.admin, given, "target"));
  MOLDAU_TRY_ASSIGN(dead_letter letter, read_dead_letter(in, given));
  const bool is_dead_letter = !letter.facts.empty();
  const bool goes_back = is_dead_letter && letter.facts["topic"] == target.name;
  if (goes_back && letter.facts.contains("store")) {
    return fail(errc::invalid_argument,
                "This dead letter is a result from a Streams store, not a record of that topic.");
  }
  // A share group's dead letter has no copy of its job by default, and would become a tombstone.
  if (letter.is_of_share_group && !letter.content.key && !letter.content.value) {
    const parameters place({{"topic", letter.facts["topic"]},
                            {"partition", letter.facts["partition"]},
                            {"offset", letter.facts["offset"]}});
    auto original = read_dead_letter(in, place);
    if (!original) {
      return fail(original.error().code, "The dead letter has no copy of its record, and the original can't be read: " +
                                             original.error().message);
    }
    if (original->content.timestamp_ms > letter.content.timestamp_ms) {
      return fail(errc::invalid_argument,
                  "The dead letter has no copy of its record, and the record at that offset is newer than it.");
    }
    letter.content = std::move(original->content);
  }
  // Retention counts from the timestamp, so an old record could be deleted before anybody reads it.
  MOLDAU_TRY_ASSIGN(const std::string timestamp, given.choice("timestamp", {"now", "keep"}));
  if (timestamp == "now") letter.content.timestamp_ms.reset();
  if (goes_back) {
    const auto partition = connect::detail::parse<std::int32_t>(letter.facts["partition"]).value_or(-1);
    if (partition >= 0 && partition < std::ssize(target.partitions)) letter.content.partition = partition_id(partition);
  }
  return write_record(in, target, letter.content);
}

}  // namespace

std::vector<action> record_actions() {
  return {{"record/produce",
           true,
           {"topic", "partition", "headers[]", "key", "key_format", "key_subject", "key_version", "key_message",
            "value", "value_format", "value_subject", "value_version", "value_message"},
           {"key", "value", "headers"},
           &produce_record},
          {"record/resend", true, {"topic", "partition", "offset", "target", "timestamp"}, {}, &resend_record}};
}

}  // namespace moldau::console
