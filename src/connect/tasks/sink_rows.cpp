#include "connect/tasks/sink_rows.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "connect/converters/record_converter.hpp"
#include "connect/data/document_types.hpp"
#include "core/schema/formats/id_headers.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/documents.hpp"
#include "core/values/envelope.hpp"
#include "core/values/inferred_types.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/marked_times.hpp"
#include "core/values/wrapped_rows.hpp"
#include "sql/records/view_header.hpp"

namespace moldau::connect {
namespace {

/// Whether the data is in a registry's format or a view's, which JsonConverter would refuse. It ignores a header beside
/// an envelope.
bool has_registry_format(const record_view& raw, bool is_key) {
  const std::string_view text = as_text((is_key ? raw.key : raw.value).value_or(bytes_view()));
  const auto is_envelope = [&] {
    return text.contains(R"("payload")") && values::is_envelope(values::parse_json(text).value_or(value()));
  };
  return text.starts_with('\0') || records::find_view_header(raw.headers) ||
         (moldau::schema::find_id_header(raw.headers, is_key) != nullptr && !is_envelope());
}

std::vector<value::entry> readable_entries(const typed_value& row) {
  const value readable = values::to_readable(row.schema, row.value);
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
  if (const value& own = event["documentKey"]; !own.is_null()) return values::open_document({own.type(), own});
  const auto id = values::parse_json(key.value["id"].text());
  return id ? typed_value{.value = value::map({{"_id", *id}})} : key;
}

/// TimestampConverter leaves Connect's dates and timestamps in a row without a schema, and JSON would make them
/// numbers.
void mark_converted_times(typed_value& row) {
  const auto is_time = [](const value& one) {
    return one.kind() >= value_kind::date && one.kind() <= value_kind::timestamp;
  };
  bool has_times = false;
  for (std::size_t i = 0; i < row.value.map_size(); ++i) has_times |= is_time(row.value.map_value(i));
  if (row.schema || !has_times) return;
  std::vector<value::entry> entries = readable_entries(row);
  for (auto& [name, one] : entries) {
    if (!is_time(one)) continue;
    const schema type = one.kind() == value_kind::date   ? schema::date()
                        : one.kind() == value_kind::time ? schema::time()
                                                         : schema::timestamp();
    one = values::mark_time(values::logical_type_of(type).kind, values::to_readable(type, one));
  }
  row.value = value::map(entries);
}

/// Transforms need a document's fields, and MongoDB's sink its Extended JSON.
void parse_extended_json(typed_value& content, topic_history& history) {
  if (content.value.kind() != value_kind::string) return;
  content = values::open_document(content);
  history.has_parsed_documents |= content.value.kind() == value_kind::map;
}

void print_extended_json(typed_value& document) {
  if (document.schema || document.value.kind() != value_kind::map) return;
  mark_converted_times(document);
  std::vector<value::entry> entries = readable_entries(document);
  for (auto& [name, one] : entries) {
    if (const auto ms = values::count_marked_time(one, 3)) one = value::map({{"$date", *ms}});
  }
  document = {schema::string(), values::to_json(value::map(entries))};
}

/// A source may route several tables into one topic, and a TRUNCATE of one must not remove the rows of all.
void note_source_table(const typed_value& event, topic_history& history) {
  if (event.value.is_null() || (event.schema && event.schema.is(history.event_type))) return;
  history.event_type = event.schema;
  if (!values::is_change_event(event.value)) return;
  const value& source = event.value["source"];
  std::string table = fmt::format("{}.{}.{}", source["db"].text(), source["schema"].text(), source["table"].text());
  if (history.source_table.empty()) {
    history.source_table = std::move(table);
  } else if (history.source_table != table) {
    history.has_several_tables = true;
  }
}

/// The old row of a deletion may have fillers outside its key, so the transforms get it only if there is no key.
result<void> lend_row(const typed_value& event, sink_row& row) {
  MOLDAU_TRY_ASSIGN(values::row_change change, values::read_event_row(event));
  const bool is_tombstone = change.operation == values::row_operation::remove && !row.key.value.is_null();
  row.is_update = change.operation == values::row_operation::update;
  row.event = event.value;
  row.content = is_tombstone ? typed_value() : std::move(change.row);
  return {};
}

}  // namespace

sink_rows::sink_rows(const sink_declaration& sink, const settings& config, std::optional<bool> wanted)
    : sink_(sink),
      is_active_(wanted.value_or(sink.rows == row_need::preferred)),
      is_wanted_(wanted.value_or(false)),
      keeps_types_(is_wanted_ && values::common::is_on(config, values::common::typed_values)),
      has_transforms_(!config.list("transforms").empty()),
      finds_truncations_(sink.applies_truncations || ((is_wanted_ || sink.events != applied_events::none) &&
                                                      (values::common::is_on(config, values::common::rows) ||
                                                       values::common::is_on(config, values::common::typed_values)))),
      lends_rows_(sink.events != applied_events::none && has_transforms_ &&
                  values::common::is_on(config, values::common::rows)),
      keys_(sink.style == value_style::text_times ? sink.style : value_style::unchanged),
      values_(keeps_types_ ? value_styler(sink) : value_styler(sink.style)) {
  // Debezium's transforms need whole events.
  const auto reads_events = [&](const std::string& name) {
    const std::string_view type = config.text("transforms." + name + ".type");
    const bool extracts_row = type.ends_with("ExtractField$Value") &&
                              values::common::is_on(config, values::common::rows) &&
                              config.text("transforms." + name + ".field") == "after";
    return extracts_row || type.contains("ExtractNew") || type.contains("EventRouter");
  };
  may_open_ =
      is_wanted_ ? std::ranges::none_of(config.list("transforms"), reads_events) : values::allows_implicit_rows(config);
  may_open_ &= is_active_;
}

std::expected<std::optional<sink_row>, stage_error> sink_rows::read(const named_converter& keys,
                                                                    const named_converter& values,
                                                                    std::string_view topic, const record_view& raw,
                                                                    std::optional<typed_value>& decoded,
                                                                    topic_history& history) {
  // Every path returns this object, so that the compiler builds it in the caller and the values are moved once.
  std::expected<std::optional<sink_row>, stage_error> out;
  const auto refuse_value = [&](error why) {
    out = std::unexpected(stage_error{stage::value_converter, values.class_name, std::move(why)});
  };
  result<typed_value> key = convert_part(*keys.by, topic, raw, raw.key);
  if (!key) {
    out = std::unexpected(stage_error{stage::key_converter, keys.class_name, std::move(key).error()});
    return out;
  }
  result<typed_value> content = decoded ? result<typed_value>() : convert_part(*values.by, topic, raw, raw.value);
  if (!content) {
    refuse_value(std::move(content).error());
    return out;
  }
  sink_row& row = out->emplace(*std::move(key), std::move(decoded ? *decoded : *content));
  decoded.reset();
  if (!is_active_ && !finds_truncations_) return out;
  if (result<bool> is_kept = prepare(raw, row, history); !is_kept) {
    refuse_value(std::move(is_kept).error());
  } else if (!*is_kept) {
    out->reset();
  }
  return out;
}

void sink_rows::apply_type_header(const record_view& raw, sink_row& row) {
  const auto found = std::ranges::find(raw.headers, type_header_name, &header_view::key);
  row.has_type_header = found != raw.headers.end();
  if (!row.has_type_header) return;
  types_.apply(as_text(found->value.value_or(bytes_view())), row.key, row.content);
}

result<bool> sink_rows::prepare(const record_view& raw, sink_row& row, topic_history& history) {
  if (keeps_types_ && !raw.headers.empty()) apply_type_header(raw, row);
  if (sink_.applies_truncations) note_source_table(row.content, history);
  row.is_truncation = finds_truncations_ && values::is_truncation(row.key.value, row.content.value);
  if (row.is_truncation) return true;
  if (may_open_) {
    MOLDAU_TRY_ASSIGN(const bool is_kept, open(raw, row, history));
    if (!is_kept) return false;
    if (keeps_types_ && has_transforms_ && sink_.style == value_style::bson && sink_.events == applied_events::none) {
      parse_extended_json(row.content, history);
    }
  }
  if (is_active_ && !has_transforms_) adapt(raw, row, history);
  return true;
}

raw_values sink_rows::treatment_of(const value& content) const {
  return content.kind() == value_kind::string ? sink_.text : sink_.bytes;
}

bool sink_rows::is_refused(const sink_row& row) const {
  const value_kind kind = row.content.value.kind();
  if (kind == value_kind::string || kind == value_kind::bytes) {
    return treatment_of(row.content.value) == raw_values::refused;
  }
  return sink_.ids == document_ids::from_keys && row.key.value.kind() == value_kind::structure;
}

bool sink_rows::is_event(const value& content) const {
  if (values::is_document_event(content)) return sink_.events != applied_events::all;
  return sink_.events == applied_events::none && values::is_change_event(content);
}

result<bool> sink_rows::open(const record_view& raw, sink_row& row, topic_history& history) const {
  // MongoDB's source has this key also where it sends documents without their events.
  if (keeps_types_ && sink_.events != applied_events::all && row.key.value.text().starts_with(R"({"_id")")) {
    MOLDAU_TRY_ASSIGN(row.key, to_target_document(values::open_document(row.key)));
  }
  // A tombstone without a key deletes nothing, and a transform may have dropped the deletion that explains it.
  if (lends_rows_ && row.key.value.is_null() && row.content.value.is_null()) return false;
  if (row.content.value.is_null()) return open_tombstone(row, history);
  if (keeps_types_ && sink_.deletions == deletion_form::marked_row && !history.has_opened_events) {
    const bool is_rewritten = row.content.value["__deleted"].text() == "true";
    history.deleted_key = is_rewritten ? std::optional(row.key.value) : std::nullopt;
  }
  if (!is_wanted_ && !has_registry_format(raw, false) && !is_refused(row)) return true;
  const typed_value inner = values::open_document(row.content);
  if (is_event(inner.value)) {
    MOLDAU_TRY(open_event(inner, row, history));
  } else if (lends_rows_ && !values::is_document_event(inner.value) && values::is_change_event(inner.value)) {
    MOLDAU_TRY(lend_row(inner, row));
  } else if (inner.value.kind() != row.content.value.kind() || (!inner.schema && inner.value.find("_id") != nullptr)) {
    if (sink_.events == applied_events::all) return true;
    MOLDAU_TRY_ASSIGN(row.content, to_target_document(inner));
  }
  return true;
}

result<typed_value> sink_rows::to_target_document(const typed_value& parsed) const {
  const bool is_document = parsed.value.kind() == value_kind::map;
  // As Extended JSON, a document keeps its types.
  if (is_document && sink_.style == value_style::bson)
    return typed_value{schema::string(), values::to_json(parsed.value)};
  MOLDAU_TRY_ASSIGN(typed_value plain, values::to_plain_document(parsed));
  if (is_document && keeps_types_ && parsed.value.find("_id") != nullptr) {
    plain.value = restore_document_types(parsed.value, plain.value);
  }
  return plain;
}

result<bool> sink_rows::open_tombstone(sink_row& row, topic_history& history) const {
  if (!history.has_opened_events) {
    // A source with ExtractNewRecordState sends a deletion only as its tombstone.
    const bool has_key_fields = row.key.value.kind() == value_kind::structure || row.key.value.map_size() > 0;
    if (!keeps_types_ || !has_key_fields || sink_.deletions != deletion_form::marked_row) return true;
  }
  // It repeats the deletion before it, unless compaction has removed that.
  if (std::exchange(history.deleted_key, std::nullopt) == std::optional(row.key.value)) return false;
  if (history.has_documents) {
    MOLDAU_TRY_ASSIGN(row.key, to_target_document(read_document_key({}, row.key)));
  }
  MOLDAU_TRY(make_deletion(row));
  return true;
}

result<void> sink_rows::open_event(const typed_value& event, sink_row& row, topic_history& history) const {
  MOLDAU_TRY_ASSIGN(values::row_change change, values::read_event_row(event));
  if (change.operation == values::row_operation::truncate) {
    return bad_data(
        "the record says that its table was truncated, and a sink can't delete all rows at once. Empty the target "
        "yourself, and skip the record with value.converter.rows=true and errors.tolerance=all");
  }
  const bool deletes = change.operation == values::row_operation::remove;
  row.is_update = change.operation == values::row_operation::update;
  history.has_opened_events = true;
  history.has_documents = values::is_document_event(event.value);
  history.deleted_key = deletes ? std::optional(row.key.value) : std::nullopt;
  row.content = std::move(change.row);
  if (history.has_documents) {
    MOLDAU_TRY_ASSIGN(row.key, to_target_document(read_document_key(event.value, row.key)));
    MOLDAU_TRY_ASSIGN(row.content, to_target_document(row.content));
  }
  return deletes ? make_deletion(row) : result<void>();
}

result<void> sink_rows::make_deletion(sink_row& row) const {
  if (sink_.deletions == deletion_form::marked_row) {
    // The row before a deletion may have fillers in all columns outside its key.
    std::vector<value::entry> entries = readable_entries(row.key);
    if (entries.empty()) entries = readable_entries(row.content);
    entries.emplace_back("__deleted", true);
    row.content = {.value = value::map(entries)};
  } else if (sink_.deletions == deletion_form::skipped && !is_wanted_) {
    return bad_data(fmt::format(
        "the record deletes a row, but this sink only adds rows. To skip deletions, add {} to the connector",
        values::rows_settings));
  } else {
    row.content = {};
  }
  return {};
}

void sink_rows::adapt(const record_view& raw, sink_row& row, topic_history& history) {
  const bool is_styled = is_wanted_ || has_registry_format(raw, false);

  // One document's types would decide columns that can't change later.
  if (keeps_types_ && sink_.needs_decimal_scale && values::is_inferred_schema(row.content.value.type())) {
    row.content = {.value = to_typed_document(row.content.value.type(), row.content.value)};
  }
  if (keeps_types_ && has_transforms_ && sink_.style != value_style::unchanged && sink_.style != value_style::bson) {
    mark_converted_times(row.content);
  }
  if (sink_.style == value_style::parquet && sink_.deletions == deletion_form::marked_row) {
    history.deletions.apply(row.content, row.key.schema, history.has_opened_events);
  }
  if (history.has_parsed_documents) {
    print_extended_json(row.key);
    print_extended_json(row.content);
  }
  if (is_styled) values_.apply(row.content.schema, row.content.value);
  if (is_wanted_ || has_registry_format(raw, true)) keys_.apply(row.key.schema, row.key.value);
  if (sink_.ids == document_ids::none) return;
  rename_document_id(row.content);
  // A document's id is one text or number.
  if (row.key.value.type() ? row.key.value.items().size() == 1 : row.key.value.map_size() == 1) {
    row.key = {.value = readable_entries(row.key).at(0).second};
  }
}

void sink_rows::adapt(const record_view& raw, record& one, topic_history& history) {
  if (!is_active_) return;
  sink_row row{{one.key_schema, one.key}, {one.value_schema, one.value}};
  adapt(raw, row, history);
  one.key_schema = std::move(row.key.schema);
  one.key = std::move(row.key.value);
  one.value_schema = std::move(row.content.schema);
  one.value = std::move(row.content.value);
}

}  // namespace moldau::connect
