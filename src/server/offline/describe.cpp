#include "server/offline/describe.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/base/topic_name.hpp"
#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "core/wire/record_control.hpp"
#include "moldau/connect/utf8.hpp"
#include "server/metadata/records.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/offline/describe_values.hpp"

namespace moldau::offline {

namespace {

std::string text_or_null(const std::optional<bytes_view>& bytes) {
  if (!bytes) return "null";
  std::string out;
  if (is_text(as_text(*bytes))) {
    put_text(out, as_text(*bytes));
  } else {
    object(out).put("base64", *bytes);
  }
  return out;
}

std::string in_words(const result<described>& what, const std::optional<bytes_view>& bytes) {
  if (what) return what->to_json();
  std::string out;
  object to(out);
  to.put("error", std::string_view(what.error().message));
  to.put("bytes", bytes);
  return out;
}

result<described> metadata_value(bytes_view bytes) {
  if (const auto remote = metadata::decode_remote_change(bytes)) {
    std::string fields = fmt::format(R"("topic_id":"{}","partition_id":{},"change":{},"start":{},"segments":[)",
                                     remote->id.topic.to_string(), remote->id.partition.value(),
                                     static_cast<int>(remote->what), remote->start.value());
    for (const metadata::remote_segment& one : remote->segments) {
      fields +=
          fmt::format(R"({}{{"number":{},"attempt":"{:016x}","base":{},"end":{}}})", fields.ends_with('[') ? "" : ",",
                      one.number, one.attempt, one.base.value(), one.end.value());
    }
    return described{.type = "remote_log_record", .version = 0, .fields = fields + "]"};
  }
  MOLDAU_TRY_ASSIGN(const auto head, metadata::take_record_head(bytes));
  wire::reader in(bytes);
  return describe_metadata(head.type, head.version, in);
}

shown_record coordinator_record(coordinator_topic topic, const record_view& record) {
  if (!record.key) return {"null", text_or_null(record.value)};
  wire::reader key(*record.key);
  const std::int16_t type = key.i16();
  if (!key.ok() || type < 0) return {text_or_null(record.key), text_or_null(record.value)};
  const auto number = static_cast<std::uint32_t>(type);
  shown_record out{in_words(describe_coordinator_key(topic, number, 0, key), record.key), "null"};
  if (record.value) {
    wire::reader value(*record.value);
    const std::int16_t version = value.i16();
    out.value = in_words(describe_coordinator_value(topic, number, version, value), record.value);
  }
  return out;
}

std::string_view name_of(wire::control_record_type type) {
  using enum wire::control_record_type;
  switch (type) {
    case abort:
      return "abort";
    case commit:
      return "commit";
    case leader_change:
      return "leader_change";
    case snapshot_header:
      return "snapshot_header";
    case snapshot_footer:
      return "snapshot_footer";
    case kraft_version:
      return "kraft_version";
    case kraft_voters:
      return "kraft_voters";
    case unknown:
      break;
  }
  return "unknown";
}

result<described> control_value(wire::control_record_type type, const record_view& record) {
  // All of them begin with their version.
  const std::int16_t version = wire::reader(*record.value).i16();
  if (type == wire::control_record_type::abort || type == wire::control_record_type::commit) {
    MOLDAU_TRY_ASSIGN(const auto marker, wire::end_txn_marker::decode(record));
    described out{.type = "end_txn_marker", .version = version, .fields = {}};
    object(out.fields).put("coordinator_epoch", marker.coordinator_epoch);
    return out;
  }
  wire::reader in(*record.value);
  return describe_control(static_cast<std::uint32_t>(type), version, in);
}

shown_record control_record(const record_view& record) {
  const auto type = wire::decode_control_key(record.key).value_or(wire::control_record_type::unknown);
  shown_record out;
  object(out.key).put("control", name_of(type));
  const bool is_known = type != wire::control_record_type::unknown && record.value;
  out.value = is_known ? in_words(control_value(type, record), record.value) : text_or_null(record.value);
  return out;
}

}  // namespace

bool is_text(std::string_view bytes) {
  return connect::is_utf8(bytes);
}

void put_text(std::string& out, std::string_view text) {
  values::append_json_string(out, text);
}

void put_base64(std::string& out, bytes_view bytes) {
  out += '"';
  values::append_base64(out, bytes);
  out += '"';
}

std::string described::to_json() const {
  std::string out = R"({"type":)";
  put_text(out, type);
  out += fmt::format(R"(,"version":{})", version);
  // The fields are an object: its inside goes on in this one.
  if (fields.size() > 2) out += "," + fields.substr(1, fields.size() - 2);
  return out + "}";
}

record_kind kind_of_topic(std::string_view topic) {
  if (topic == base::metadata_topic) return record_kind::metadata;
  if (topic == "__consumer_offsets") return record_kind::groups;
  if (topic == "__transaction_state") return record_kind::transactions;
  if (topic == "__share_group_state") return record_kind::shares;
  return record_kind::text;
}

shown_record show(record_kind kind, const record_view& record, bool is_control) {
  if (is_control) return control_record(record);
  switch (kind) {
    case record_kind::text:
      break;
    case record_kind::metadata:
      return {text_or_null(record.key), record.value ? in_words(metadata_value(*record.value), record.value) : "null"};
    case record_kind::groups:
      return coordinator_record(coordinator_topic::groups, record);
    case record_kind::transactions:
      return coordinator_record(coordinator_topic::transactions, record);
    case record_kind::shares:
      return coordinator_record(coordinator_topic::shares, record);
  }
  return {text_or_null(record.key), text_or_null(record.value)};
}

}  // namespace moldau::offline
