#include "connect/tasks/sink_rows.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "data/documents.hpp"
#include "data/json.hpp"
#include "data/logical_types.hpp"
#include "data/wrapped_rows.hpp"
#include "records/view_header.hpp"
#include "schema/formats/id_headers.hpp"

namespace moldau::connect {
namespace {

/// Whether the data is in a registry's format or a view's, which JsonConverter would refuse. It ignores a header beside
/// an envelope.
bool has_registry_format(const record_view& raw, bool is_key) {
  const std::string_view text = as_text((is_key ? raw.key : raw.value).value_or(bytes_view()));
  return text.starts_with('\0') || records::find_view_header(raw.headers) ||
         (moldau::schema::find_id_header(raw.headers, is_key) != nullptr && !text.contains(R"("payload")"));
}

bool has_decimal_field(const schema& type) {
  if (!type) return false;
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    if (has_decimal_field(type.field_type(i))) return true;
  }
  return type.name() == decimal_name || has_decimal_field(type.items());
}

std::vector<value::entry> readable_entries(const typed_value& row) {
  const value readable = data::to_readable(row.schema, row.value);
  std::vector<value::entry> out(readable.map_size());
  for (std::size_t i = 0; i < out.size(); ++i) out[i] = {readable.map_key(i), readable.map_value(i)};
  return out;
}

/// An index reserves the name of MongoDB's key.
void rename_document_id(typed_value& row) {
  constexpr std::string_view name = "mongodb_id";
  if (row.value.find("_id") == nullptr || row.value.find(name) != nullptr) return;
  if (const schema& type = row.value.type()) {
    schema_parts parts = type.parts();
    parts.fields[type.index_of("_id").value()].first = name;
    row.schema = schema(parts);
    row.value = value::structure(row.schema, row.value.items());
    return;
  }
  std::vector<value::entry> entries = readable_entries(row);
  std::ranges::find(entries, value("_id"), &value::entry::first)->first = name;
  row = {.value = value::map(entries)};
}

/// `{"_id": …}`. MongoDB's source may use the event's own id as the key, and Debezium has the id as JSON in `id`.
typed_value read_document_key(const value& event, const typed_value& key) {
  if (const value& own = event["documentKey"]; !own.is_null()) return data::open_document({own.type(), own});
  const auto id = data::parse_json(key.value["id"].text());
  return id ? typed_value{.value = value::map({{"_id", *id}})} : key;
}

}  // namespace

sink_rows::sink_rows(std::string_view sink_class, const settings& sink, std::optional<bool> wanted,
                     std::function<void(const std::string&)> advise)
    : is_wanted_(wanted.value_or(false)),
      target_(sink_target::of(sink_class, sink)),
      keys_(target_.style == value_style::sqlite ? target_.style : value_style::unchanged),
      values_(target_.style),
      advise_(std::move(advise)) {
  is_active_ = wanted.value_or(target_.kind != target_kind::other);
  // Debezium's transforms need whole events.
  const auto reads_events = [&](const std::string& name) {
    const std::string_view type = sink.text("transforms." + name + ".type");
    return type.contains("ExtractNew") || type.contains("EventRouter");
  };
  may_open_ =
      is_wanted_ ? std::ranges::none_of(sink.list("transforms"), reads_events) : data::allows_implicit_rows(sink);
  may_open_ &= is_active_;
}

sink_rows::topic_state& sink_rows::state_of(std::string_view topic) {
  const auto found = topics_.find(topic);
  return found != topics_.end() ? found->second : topics_[std::string(topic)];
}

bool sink_rows::is_refused(const value& key, const value& content) const {
  if (content.kind() == value_kind::string) return target_.refuses_text;
  if (content.kind() == value_kind::bytes) return target_.refuses_bytes;
  return target_.refuses_key_fields && key.kind() == value_kind::structure;
}

bool sink_rows::is_event(const value& content) const {
  if (data::is_document_event(content)) return !target_.applies_document_events;
  return !target_.applies_events && data::is_change_event(content);
}

bool sink_rows::is_read_by_sink(const value& content) const {
  return content.kind() == value_kind::string ? target_.reads_text : target_.reads_bytes;
}

result<bool> sink_rows::open(std::string_view topic, const record_view& raw, typed_value& key, typed_value& content) {
  if (!may_open_) return true;
  if (content.value.is_null()) return open_tombstone(state_of(topic), key, content);
  if (!is_wanted_ && !has_registry_format(raw, false) && !is_refused(key.value, content.value)) return true;
  const typed_value inner = data::open_document(content);
  if (is_event(inner.value)) {
    MOLDAU_TRY(open_event(state_of(topic), inner, key, content));
  } else if (inner.value.kind() != content.value.kind() || (!inner.schema && inner.value.find("_id") != nullptr)) {
    if (target_.applies_document_events) return true;
    MOLDAU_TRY_ASSIGN(content, to_target_document(inner));
  }
  return true;
}

result<typed_value> sink_rows::to_target_document(const typed_value& parsed) const {
  // As Extended JSON, a document keeps its types.
  const bool keeps_types = target_.kind == target_kind::mongodb && parsed.value.kind() == value_kind::map;
  return keeps_types ? typed_value{schema::string(), data::to_json(parsed.value)} : data::to_plain_document(parsed);
}

result<bool> sink_rows::open_tombstone(topic_state& state, typed_value& key, typed_value& content) const {
  if (!state.has_opened_events) return true;
  // It repeats the deletion before it, unless compaction has removed that.
  if (std::exchange(state.deleted_key, std::nullopt) == std::optional(key.value)) return false;
  if (state.has_documents) {
    MOLDAU_TRY_ASSIGN(key, to_target_document(read_document_key({}, key)));
  }
  MOLDAU_TRY(make_deletion(key, content));
  return true;
}

result<void> sink_rows::open_event(topic_state& state, const typed_value& event, typed_value& key,
                                   typed_value& content) const {
  MOLDAU_TRY_ASSIGN(data::row_change change, data::read_event_row(event));
  if (change.operation == data::row_operation::truncate) {
    return bad_data(
        "the record says that its table was truncated, and a sink can't delete all rows at once. Empty the target "
        "yourself, and skip the record with value.converter.rows=true and errors.tolerance=all");
  }
  const bool deletes = change.operation == data::row_operation::remove;
  state.has_opened_events = true;
  state.has_documents = data::is_document_event(event.value);
  state.deleted_key = deletes ? std::optional(key.value) : std::nullopt;
  content = std::move(change.row);
  if (state.has_documents) {
    MOLDAU_TRY_ASSIGN(key, to_target_document(read_document_key(event.value, key)));
    MOLDAU_TRY_ASSIGN(content, to_target_document(content));
  }
  return deletes ? make_deletion(key, content) : result<void>();
}

result<void> sink_rows::make_deletion(const typed_value& key, typed_value& content) const {
  if (target_.kind == target_kind::json && !target_.handles_tombstones) {
    // The row before a deletion may have fillers in all columns outside its key.
    std::vector<value::entry> entries = readable_entries(key);
    if (entries.empty()) entries = readable_entries(content);
    entries.emplace_back("__deleted", true);
    content = {.value = value::map(entries)};
  } else if (target_.skips_tombstones && !is_wanted_) {
    return bad_data(fmt::format(
        "the record deletes a row, but this sink only adds rows. To skip deletions, add {} to the connector",
        data::rows_settings));
  } else {
    content = {};
  }
  return {};
}

void sink_rows::finish(std::string_view topic, const record_view& raw, typed_value& key, typed_value& content) {
  if (!is_active_) return;
  const bool is_styled = is_wanted_ || has_registry_format(raw, false);
  if (!is_wanted_ && !content.value.is_null()) check_first_record(topic, content, is_styled);
  if (is_styled) values_.apply(content.schema, content.value);
  if (is_wanted_ || has_registry_format(raw, true)) keys_.apply(key.schema, key.value);
  if (target_.kind != target_kind::search) return;
  rename_document_id(content);
  // A document's id is one text or number.
  if (key.value.type() ? key.value.items().size() == 1 : key.value.map_size() == 1) {
    key = {.value = readable_entries(key).at(0).second};
  }
}

void sink_rows::finish(const record_view& raw, record& one) {
  if (!is_active_) return;
  typed_value key{one.key_schema, one.key};
  typed_value content{one.value_schema, one.value};
  finish(one.original_topic, raw, key, content);
  one.key_schema = std::move(key.schema);
  one.key = std::move(key.value);
  one.value_schema = std::move(content.schema);
  one.value = std::move(content.value);
}

void sink_rows::check_first_record(std::string_view topic, const typed_value& content, bool is_styled) {
  topic_state& state = state_of(topic);
  if (std::exchange(state.is_checked, true)) return;
  const value inner = data::open_document(content).value;
  state.has_whole_records =
      is_event(inner) || (inner.kind() != content.value.kind() && !is_read_by_sink(content.value));
  std::string finding;
  if (state.has_whole_records) {
    if (target_.has_fixed_table) return;
    finding = fmt::format("holds {}, which {} whole. To write their rows",
                          is_event(inner) ? "change events" : "JSON documents in text or bytes",
                          target_.kind == target_kind::sql ? "a table that the sink creates gets" : "the sink writes");
  } else if (!is_styled && (values_.changes(content.schema) ||
                            (target_.writes_base64_decimals && has_decimal_field(content.schema)))) {
    finding = "has dates, times or decimals that the sink writes in Connect's encoding. To write their values";
  } else {
    return;
  }
  advise_(
      fmt::format("The topic {} {}, add value.converter.rows=true to the connector. Set it to false to keep the output "
                  "without this note",
                  topic, finding));
}

error sink_rows::explain(std::string_view topic, error refusal) const {
  const auto found = topics_.find(topic);
  if (found != topics_.end() && found->second.has_whole_records && !target_.has_fixed_table) {
    refusal.message +=
        fmt::format(". To write the rows in these records, add {} to the connector", data::rows_settings);
  }
  return refusal;
}

}  // namespace moldau::connect
