#include "server/http_produce/requests.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <ranges>
#include <set>

#include "core/values/base64.hpp"
#include "core/values/iso_time.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/connect/utf8.hpp"
#include "server/http_produce/json_parts.hpp"
#include "server/http_produce/json_syntax.hpp"

namespace moldau::http_produce {
namespace {

using connect::detail::equals_without_case;
using connect::detail::trim;

struct data_type {
  std::string_view name;
  std::string_view v2_media_type;
  std::optional<schema::format> format;
};
constexpr std::array<data_type, 6> data_types = {{
    {"BINARY", "application/vnd.kafka.binary.v2+json", {}},
    {"JSON", "application/vnd.kafka.json.v2+json", {}},
    {"STRING", "application/vnd.kafka.text.v2+json", {}},
    {"AVRO", "application/vnd.kafka.avro.v2+json", schema::format::avro},
    {"JSONSCHEMA", "application/vnd.kafka.jsonschema.v2+json", schema::format::json},
    {"PROTOBUF", "application/vnd.kafka.protobuf.v2+json", schema::format::protobuf},
}};

/// The members of one object. A null counts as absent.
class object_reader {
 public:
  static result<object_reader> open(std::string_view json, std::string_view subject,
                                    std::initializer_list<std::string_view> known) {
    if (!json.starts_with('{')) return fail(errc::invalid_argument, fmt::format("{} must be an object.", subject));
    object_reader out;
    out.members_ = json_members(json);
    for (const auto& [name, value] : out.members_) {
      if (std::ranges::count(known, name) > 0) continue;
      return fail(errc::invalid_argument, fmt::format("{} has the unknown member {:?}.", subject, name.substr(0, 100)));
    }
    return out;
  }

  [[nodiscard]] std::optional<std::string_view> json(const std::string& name) const {
    const auto found = members_.find(name);
    return found == members_.end() || found->second == "null" ? std::nullopt : std::optional(found->second);
  }
  [[nodiscard]] result<std::optional<std::string>> text(const std::string& name) const {
    const auto given = json(name);
    if (!given) return std::nullopt;
    if (!given->starts_with('"')) return fail(errc::invalid_argument, fmt::format("\"{}\" must be a string.", name));
    MOLDAU_TRY_ASSIGN(const connect::value parsed, values::parse_json(*given));
    return std::string(parsed.text());
  }
  [[nodiscard]] result<std::optional<std::string>> base64(const std::string& name) const {
    const auto given = text(name);
    if (given && !*given) return std::nullopt;
    if (auto bytes = given ? values::from_base64(**given) : std::nullopt) return bytes;
    return fail(errc::invalid_argument, fmt::format("\"{}\" must be a string in base64.", name));
  }
  /// The REST Proxy also takes a number in quotes.
  [[nodiscard]] result<std::optional<std::int32_t>> number(const std::string& name) const {
    auto given = json(name);
    if (!given) return std::nullopt;
    if (given->starts_with('"')) given = given->substr(1, given->size() - 2);
    if (const auto parsed = connect::detail::parse<std::int32_t>(*given)) return parsed;
    return fail(errc::invalid_argument, fmt::format("\"{}\" must be a whole number.", name));
  }
  [[nodiscard]] result<std::vector<std::string_view>> list(const std::string& name) const {
    const std::string_view given = json(name).value_or("[]");
    if (!given.starts_with('[')) return fail(errc::invalid_argument, fmt::format("\"{}\" must be a list.", name));
    return json_items(given);
  }
  [[nodiscard]] result<std::optional<std::string>> data(const std::string& name, std::string_view type) const {
    if (type == "BINARY") return base64(name);
    if (type == "STRING") return text(name);
    return json(name).transform(compact_json);
  }

 private:
  std::map<std::string, std::string_view> members_;
};

/// A key's partition must not depend on the sender's escapes.
void normalize_key(record_field& key) {
  if (key.data && key.type != "BINARY" && key.type != "STRING") key.data = with_proxy_escapes(*key.data);
}

/// The media type of v2 for its other spellings: v1, and binary without a format.
std::string as_v2_media_type(std::string_view type) {
  std::string out(type);
  if (out.ends_with(".v1+json")) out.replace(out.size() - 6, 1, "2");
  return out == "application/vnd.kafka.v2+json" ? std::string(data_types.front().v2_media_type) : out;
}

std::string_view without_byte_order_mark(std::string_view body) {
  return body.starts_with("\xEF\xBB\xBF") ? body.substr(3) : body;
}

std::string_view media_type_of(const http::request& request) {
  const std::string_view given = request.header("Content-Type").value_or("");
  return trim(given.substr(0, given.find(';')));
}

bool is_json_media_type(std::string_view type) {
  return equals_without_case(type, "application/json") || type.ends_with("+json");
}

/// Names the causes that log shippers run into. `wrong` is the position of the error.
std::string_view json_error_hint(std::string_view text, std::size_t wrong) {
  const std::string_view rest = text.substr(wrong);
  if (!rest.empty() && connect::utf8_length(rest) == 0) return " It isn't UTF-8 there.";
  if (!rest.starts_with('{') || find_json_error(text.substr(0, wrong))) return "";
  return " A second document begins there: send one on each line, as application/x-ndjson.";
}

/// `part` lies within the request's body.
result<void> check_json(const http::request& request, std::string_view part) {
  const auto wrong = find_json_error(part);
  if (!wrong) return {};
  const std::string_view before(request.body.data(), part.data() + *wrong);
  return fail(errc::invalid_argument,
              fmt::format("The body isn't valid JSON in line {}, at byte {} of the body.{}",
                          std::ranges::count(before, '\n') + 1, before.size() + 1, json_error_hint(part, *wrong)));
}

result<void> check_record_count(const http::request& request, std::size_t count) {
  if (count == 0) return fail(errc::invalid_argument, "The request has no records.");
  const std::size_t limit = request_records_max(request.body.size());
  if (count <= limit) return {};
  return fail(errc::message_too_large, fmt::format("A request of this size may have {} records at most.", limit));
}

result<void> check_no_query(const http::request& request) {
  if (request.query.empty()) return {};
  return fail(errc::invalid_argument, "Query parameters go with plain JSON, /lines and /raw only.");
}

result<std::optional<std::int32_t>> parse_partition(std::string_view text) {
  if (text.empty()) return std::nullopt;
  if (const auto number = connect::detail::parse<std::int32_t>(text)) return number;
  return fail(errc::invalid_argument, "A partition must be a whole number.");
}

outcome<parsed_request> as_outcome(result<parsed_request> parsed, error_code code) {
  if (parsed) return *std::move(parsed);
  return refuse(parsed.error().code == errc::message_too_large ? error_code::too_large : code, parsed.error().message);
}

/// Key, partition and headers come from the URL. Webhooks add parameters of their own, which `is_raw` allows.
result<parsed_request> read_plain(const http::request& request, std::span<const std::string_view> values,
                                  bool is_raw = false) {
  MOLDAU_TRY(check_record_count(request, values.size()));
  record common;
  MOLDAU_TRY_ASSIGN(common.partition, parse_partition(request.parameter("partition")));
  for (const auto& [name, value] : request.query) {
    if (name == "key") {
      common.key.data = value;
    } else if (name == "key_header") {
      common.key.data = request.header(value);
      if (!common.key.data) return fail(errc::invalid_argument, fmt::format("The header {:?} is missing.", value));
    } else if (name == "header") {
      for (const auto& [own_name, own_value] : request.headers) {
        if (equals_without_case(own_name, value)) common.headers.emplace_back(value, own_value);
      }
    } else if (name == "partition" && !common.partition) {
      MOLDAU_TRY_ASSIGN(common.partition, parse_partition(value));
    } else if (name == "split" && !is_raw) {
      if (value != "array") return fail(errc::invalid_argument, "The only value of the parameter \"split\" is array.");
    } else if (!is_raw || name == "partition") {
      return fail(errc::invalid_argument,
                  fmt::format("The parameter {:?} is unknown: use key, key_header, header, partition or split.", name));
    }
  }
  std::size_t common_bytes = common.key.data.value_or("").size();
  // Each of the two lengths takes at least a byte.
  for (const auto& [name, value] : common.headers) common_bytes += 2 + name.size() + value->size();
  // The producer's buffer has room for this beside a body.
  if (common_bytes * values.size() > (std::size_t{16} << 20U)) {
    return fail(errc::message_too_large,
                "The key and the headers, copied into each record, exceed 16 MiB. Send fewer records in a request.");
  }
  parsed_request out;
  out.records.reserve(values.size());
  for (const std::string_view value : values) out.records.emplace_back(common).value.data = value;
  return out;
}

result<parsed_request> read_lines(const http::request& request, std::span<const std::string_view> lines) {
  auto out = read_plain(request, lines);
  if (out) out->has_lines = true;
  return out;
}

/// `json` is valid.
result<parsed_request> read_json_array(const http::request& request, std::string_view json) {
  if (!json.starts_with('[')) return fail(errc::invalid_argument, "With split=array, the body must be a JSON array.");
  return read_plain(request, json_items(json));
}

result<parsed_request> read_json_lines(const http::request& request) {
  if (request.query_value("split")) {
    return fail(errc::invalid_argument, "The parameter \"split\" needs the Content-Type application/json.");
  }
  std::vector<std::string_view> lines;
  for (const auto part : std::views::split(without_byte_order_mark(request.body), '\n')) {
    if (const std::string_view line = trim({part.begin(), part.end()}); !line.empty()) lines.push_back(line);
    if (lines.size() > request_records_max(request.body.size())) break;
  }
  for (const std::string_view line : lines) MOLDAU_TRY(check_json(request, line));
  return read_lines(request, lines);
}

result<std::shared_ptr<const schema_choice>> read_v2_schema(const object_reader& body, const std::string& part,
                                                            const data_type& type) {
  schema_choice out{.is_key = part == "key", .type = type.format};
  MOLDAU_TRY_ASSIGN(out.id, body.number(part + "_schema_id"));
  MOLDAU_TRY_ASSIGN(out.text, body.text(part + "_schema"));
  if (!out.id && !out.text) return nullptr;
  if (!type.format) {
    return fail(errc::invalid_argument, "A schema needs the Content-Type of Avro, JSON Schema or Protobuf.");
  }
  if (out.id) out.text.reset();
  return std::make_shared<const schema_choice>(std::move(out));
}

result<object_reader> open_v2_body(std::string_view body) {
  return object_reader::open(body, "The body",
                             {"records", "key_schema", "key_schema_id", "value_schema", "value_schema_id"});
}

result<object_reader> open_v2_record(std::string_view json) {
  return object_reader::open(json, "A record", {"key", "value", "partition"});
}

bool has_v2_envelope(std::string_view body) {
  const auto all = open_v2_body(body);
  if (!all) return false;
  const auto records = all->list("records");
  return records && !records->empty() &&
         std::ranges::all_of(*records, [](std::string_view one) { return open_v2_record(one).has_value(); });
}

result<parsed_request> read_v2(const http::request& request, std::string_view json, const data_type& type) {
  MOLDAU_TRY(check_no_query(request));
  MOLDAU_TRY_ASSIGN(const object_reader body, open_v2_body(json));
  MOLDAU_TRY_ASSIGN(const auto items, body.list("records"));
  MOLDAU_TRY(check_record_count(request, items.size()));
  record common{.key = {.type = std::string(type.name)}, .value = {.type = std::string(type.name)}};
  MOLDAU_TRY_ASSIGN(common.partition, parse_partition(request.parameter("partition")));
  MOLDAU_TRY_ASSIGN(common.key.schema, read_v2_schema(body, "key", type));
  MOLDAU_TRY_ASSIGN(common.value.schema, read_v2_schema(body, "value", type));
  parsed_request out{.dialect = dialect::v2};
  for (const std::string_view item : items) {
    MOLDAU_TRY_ASSIGN(const object_reader given, open_v2_record(item));
    record& one = out.records.emplace_back(common);
    MOLDAU_TRY_ASSIGN(one.key.data, given.data("key", type.name));
    normalize_key(one.key);
    MOLDAU_TRY_ASSIGN(one.value.data, given.data("value", type.name));
    MOLDAU_TRY_ASSIGN(const auto partition, given.number("partition"));
    if (partition) one.partition = partition;
  }
  return out;
}

outcome<parsed_request> parse_v2(const http::request& request, std::string_view json, const data_type& type) {
  auto out = as_outcome(read_v2(request, json, type), error_code::invalid_payload);
  if (!out && type.name == "BINARY" && out.error().message.ends_with("base64.")) {
    out.error().message += " For JSON, send the Content-Type application/vnd.kafka.json.v2+json.";
  }
  if (!out || !type.format) return out;
  for (const record& one : out->records) {
    if (one.key.data && !one.key.schema) {
      return refuse(error_code::no_key_schema, "A record has a key, but the request has no key_schema.");
    }
    if (one.value.data && !one.value.schema) {
      return refuse(error_code::no_value_schema, "A record has a value, but the request has no value_schema.");
    }
  }
  return out;
}

result<void> check_schema_choice(const schema_choice& of) {
  if (of.id.has_value() + of.version.has_value() + of.text.has_value() > 1) {
    return fail(errc::invalid_argument, "Give only one of schema_id, schema_version and schema.");
  }
  if (of.text && !of.type) return fail(errc::invalid_argument, "A schema needs a type.");
  if (of.strategy == "TOPIC_NAME") return {};
  if (of.strategy != "RECORD_NAME" && of.strategy != "TOPIC_RECORD_NAME") {
    return fail(errc::invalid_argument, "subject_name_strategy must be TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME.");
  }
  if (!of.subject && (of.id || of.text)) return {};
  return fail(errc::invalid_argument, fmt::format("{} needs schema_id or schema, and no subject.", of.strategy));
}

result<record_field> read_v3_field(const object_reader& of, const std::string& part) {
  const auto json = of.json(part);
  if (!json) return record_field();
  MOLDAU_TRY_ASSIGN(const object_reader given, object_reader::open(*json, fmt::format("The {}", part),
                                                                   {"type", "data", "subject", "subject_name_strategy",
                                                                    "schema_id", "schema_version", "schema"}));
  MOLDAU_TRY_ASSIGN(const auto type_name, given.text("type"));
  const auto* const type = std::ranges::find_if(
      data_types, [&](const data_type& one) { return equals_without_case(one.name, type_name.value_or("")); });
  if (type_name && type == data_types.end()) {
    return fail(errc::invalid_argument, "\"type\" must be BINARY, JSON, STRING, AVRO, JSONSCHEMA or PROTOBUF.");
  }
  record_field out{.type = type_name ? std::string(type->name) : ""};
  MOLDAU_TRY_ASSIGN(out.data, given.data("data", out.type));
  schema_choice choice{.is_key = part == "key", .type = type_name ? type->format : std::nullopt};
  MOLDAU_TRY_ASSIGN(choice.subject, given.text("subject"));
  MOLDAU_TRY_ASSIGN(const auto strategy, given.text("subject_name_strategy"));
  choice.strategy = strategy.value_or(choice.strategy);
  MOLDAU_TRY_ASSIGN(choice.id, given.number("schema_id"));
  MOLDAU_TRY_ASSIGN(choice.version, given.number("schema_version"));
  MOLDAU_TRY_ASSIGN(choice.text, given.text("schema"));
  if (type_name && !type->format) {
    if (choice == schema_choice{.is_key = choice.is_key}) return out;
    return fail(errc::invalid_argument, fmt::format("The type {} has no subject and no schema.", out.type));
  }
  MOLDAU_TRY(check_schema_choice(choice));
  out.schema = std::make_shared<const schema_choice>(std::move(choice));
  return out;
}

result<void> read_v3_record(std::string_view json, bool has_id, record& out) {
  MOLDAU_TRY_ASSIGN(const object_reader given, object_reader::open(json, "A record",
                                                                   {"partition_id", "headers", "key", "value",
                                                                    "timestamp", has_id ? "id" : "value"}));
  MOLDAU_TRY_ASSIGN(out.partition, given.number("partition_id"));
  MOLDAU_TRY_ASSIGN(out.key, read_v3_field(given, "key"));
  normalize_key(out.key);
  MOLDAU_TRY_ASSIGN(out.value, read_v3_field(given, "value"));
  MOLDAU_TRY_ASSIGN(const auto headers, given.list("headers"));
  for (const std::string_view item : headers) {
    MOLDAU_TRY_ASSIGN(const object_reader header, object_reader::open(item, "A header", {"name", "value"}));
    MOLDAU_TRY_ASSIGN(auto name, header.text("name"));
    if (!name) return fail(errc::invalid_argument, "A header needs a name.");
    MOLDAU_TRY_ASSIGN(auto value, header.base64("value"));
    out.headers.emplace_back(*std::move(name), std::move(value));
  }
  MOLDAU_TRY_ASSIGN(const auto time, given.text("timestamp"));
  if (!time) return {};
  if (const auto parsed = values::parse_iso_time(*time); parsed && parsed->has_offset && parsed->ms >= 0) {
    out.timestamp_ms = parsed->ms;
    return {};
  }
  return fail(errc::invalid_argument, "\"timestamp\" must be a time since 1970 like 2026-01-31T12:00:00Z.");
}

result<std::string> read_entry_id(std::string_view entry) {
  const std::string_view id = entry.starts_with('{') ? json_members(entry)["id"] : "";
  if (id.size() > 2 && id.starts_with('"'))
    return std::string(values::parse_json(id).value_or(connect::value()).text());
  return fail(errc::invalid_argument, "Each entry of a batch needs a string as its \"id\".");
}

result<parsed_request> read_v3(const http::request& request, dialect form) {
  MOLDAU_TRY(check_no_query(request));
  std::vector<std::string_view> items = split_json(without_byte_order_mark(request.body));
  MOLDAU_TRY(check_record_count(request, items.size()));
  for (const std::string_view item : items) MOLDAU_TRY(check_json(request, item));
  const bool is_batch = form == dialect::v3_batch;
  if (is_batch) {
    MOLDAU_TRY_ASSIGN(const auto body, object_reader::open(items.size() == 1 ? items[0] : "", "The body", {"entries"}));
    MOLDAU_TRY_ASSIGN(items, body.list("entries"));
    MOLDAU_TRY(check_record_count(request, items.size()));
  }
  parsed_request out{.dialect = form};
  std::set<std::string> ids;
  for (const std::string_view item : items) {
    record& one = out.records.emplace_back();
    if (is_batch) {
      MOLDAU_TRY_ASSIGN(one.entry_id, read_entry_id(item));
      if (!ids.insert(one.entry_id).second) return fail(errc::invalid_argument, "Two entries have the same id.");
    }
    const auto read = read_v3_record(item, is_batch, one);
    if (!read) one.failure = refusal{error_code::bad_request, read.error().message};
  }
  return out;
}

outcome<parsed_request> parse_v3(const http::request& request, dialect form) {
  if (!is_json_media_type(media_type_of(request))) {
    return refuse(error_code::unsupported_type, "The Content-Type must be application/json.");
  }
  return as_outcome(read_v3(request, form), error_code::bad_request);
}

}  // namespace

outcome<parsed_request> parse_topic_request(const http::request& request) {
  const std::string media_type = as_v2_media_type(media_type_of(request));
  if (equals_without_case(media_type, "application/x-ndjson") || equals_without_case(media_type, "application/jsonl")) {
    return as_outcome(read_json_lines(request), error_code::bad_request);
  }
  const auto* const type = std::ranges::find_if(
      data_types, [&](const data_type& one) { return equals_without_case(one.v2_media_type, media_type); });
  const bool is_proxy_type = equals_without_case(std::string_view(media_type).substr(0, 21), "application/vnd.kafka");
  if (type == data_types.end() && (is_proxy_type || !is_json_media_type(media_type))) {
    return refuse(error_code::unsupported_type,
                  "The Content-Type must be application/json, application/x-ndjson or one of the REST Proxy's v2 "
                  "types, such as application/vnd.kafka.json.v2+json. /topics/TOPIC/raw takes any body, and "
                  "/topics/TOPIC/lines any lines.");
  }
  const std::string_view body = without_byte_order_mark(request.body);
  if (const auto valid = check_json(request, body); !valid)
    return refuse(error_code::bad_request, valid.error().message);
  if (type != data_types.end()) return parse_v2(request, trim(body), *type);
  if (request.query_value("split")) return as_outcome(read_json_array(request, trim(body)), error_code::bad_request);
  if (has_v2_envelope(trim(body))) {
    return refuse(error_code::unsupported_type,
                  "The body looks like the REST Proxy's list of records. Send it with a Content-Type such as "
                  "application/vnd.kafka.json.v2+json, or to /topics/TOPIC/raw to store it as one record.");
  }
  return as_outcome(read_plain(request, {&body, 1}), error_code::bad_request);
}

outcome<parsed_request> parse_raw_request(const http::request& request) {
  const std::string_view body = request.body;
  return as_outcome(read_plain(request, {&body, 1}, true), error_code::bad_request);
}

outcome<parsed_request> parse_lines_request(const http::request& request) {
  if (request.query_value("split")) {
    return refuse(error_code::bad_request, "The parameter \"split\" doesn't go with /lines.");
  }
  std::vector<std::string_view> lines;
  for (const auto part : std::views::split(without_byte_order_mark(request.body), '\n')) {
    std::string_view line(part.begin(), part.end());
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (!line.empty()) lines.push_back(line);
    if (lines.size() > request_records_max(request.body.size())) break;
  }
  return as_outcome(read_lines(request, lines), error_code::bad_request);
}

outcome<parsed_request> parse_v3_request(const http::request& request) {
  return parse_v3(request, dialect::v3);
}

outcome<parsed_request> parse_v3_batch_request(const http::request& request) {
  return parse_v3(request, dialect::v3_batch);
}

}  // namespace moldau::http_produce
