#include "cdc/transforms/outbox.hpp"

#include "cdc/transforms/unwrap.hpp"
#include "core/values/calendar.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/drop.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr std::size_t recent_schemas_max = 32;

std::optional<connect::typed_value> outbox_column(const value& row, std::string_view name) {
  const auto index = row.type().index_of(name);
  if (!index) return std::nullopt;
  return connect::typed_value{row.type().field_type(*index), row.items()[*index]};
}

std::unexpected<error> refuse_outbox_update(const settings& with, const std::string& topic) {
  constexpr std::string_view key = "table.op.invalid.behavior";
  if (is_set_to(with, key, "fatal")) {
    return fatal("A row of the outbox table was updated, and table.op.invalid.behavior is fatal");
  }
  std::string why = "A row of " + topic +
                    " was updated, but only inserts become messages. To fail instead, set the transform's "
                    "table.op.invalid.behavior=fatal";
  if (is_set_to(with, key, "error")) return connect::drop_with_error(std::move(why));
  return connect::drop_with_warning(std::move(why));
}

}  // namespace

config_definition outbox_transform::definition() {
  connect::config_key pattern = text_key("route.topic.regex", "(?<routedByValue>.*)", "Matches that column's value");
  pattern.check = values::check_java_pattern;
  return {
      text_key("table.field.event.id", "id", "The column that becomes the header id"),
      text_key("table.field.event.key", "aggregateid", "The column that becomes the key"),
      text_key("table.field.event.payload", "payload", "The column that becomes the value"),
      text_key("table.field.event.timestamp", std::nullopt, "A timestamp column that becomes the record's time"),
      text_key("table.field.event.schema.version", std::nullopt, "A column with the version of the envelope's schema"),
      text_key("table.fields.additional.placement", "",
               "Further columns: column:header, :envelope or :partition, then :name"),
      choice_key("table.field.additional.missing", {"error", "ignore"}, "What happens if such a column is missing"),
      flag_key("table.fields.additional.error.on.missing", true, "The older key: false means ignore"),
      flag_key("table.expand.json.payload", false, "Turns a payload of JSON text into a structure"),
      choice_key("table.json.payload.null.behavior", {"ignore", "optional_bytes"}, "What becomes of its null members"),
      choice_key("table.json.payload.empty.array.behavior", {"ignore", "optional_string"},
                 "What becomes of its empty arrays"),
      choice_key("field.name.adjustment.mode", {"none", "avro", "avro_unicode"},
                 "Makes its fields' names valid for Avro"),
      choice_key("table.op.invalid.behavior", {"warn", "error", "fatal"},
                 "An update is dropped, or with fatal fails the task"),
      text_key("route.by.field", "aggregatetype", "The column that chooses the topic"),
      std::move(pattern),
      text_key("route.topic.replacement", "outbox.event.${routedByValue}", "The topic, with that pattern's groups"),
      flag_key("route.tombstone.on.empty.payload", false, "Sends a tombstone for a null or empty payload"),
  };
}

result<void> outbox_transform::configure(const settings& with) {
  settings_ = with;
  for (const std::string& entry : with.list("table.fields.additional.placement")) {
    std::string_view rest = entry;
    placement one;
    one.column = take_until(rest, ':');
    one.place = sql::lower_case(take_until(rest, ':'));
    one.name = rest.empty() ? one.column : std::string(rest);
    if (one.column.empty() || (one.place != "header" && one.place != "envelope" && one.place != "partition")) {
      return fatal("table.fields.additional.placement: '" + entry +
                   "' must be column:header, column:envelope or column:partition");
    }
    placements_.push_back(std::move(one));
  }
  MOLDAU_TRY_ASSIGN(topic_pattern_, values::java_pattern::compile(with.text("route.topic.regex")));
  expansion_ = {.keeps_nulls = is_set_to(with, "table.json.payload.null.behavior", "optional_bytes"),
                .keeps_empty_arrays = is_set_to(with, "table.json.payload.empty.array.behavior", "optional_string")};
  if (is_set_to(with, "field.name.adjustment.mode", "avro")) expansion_.names = name_adjustment::avro;
  if (is_set_to(with, "field.name.adjustment.mode", "avro_unicode")) expansion_.names = name_adjustment::avro_unicode;
  return {};
}

result<connect::typed_value> outbox_transform::configured_column(const value& row, std::string_view key) const {
  const std::string name(trim(settings_.text(key)));
  auto found = outbox_column(row, name);
  if (!found) return bad_data("The outbox row has no column " + name + " (" + std::string(key) + ")");
  return *std::move(found);
}

result<std::int64_t> outbox_transform::event_time_ms(const value& envelope) const {
  constexpr std::string_view key = "table.field.event.timestamp";
  if (trim(settings_.text(key)).empty()) return envelope["ts_ms"].integer();
  MOLDAU_TRY_ASSIGN(const auto time, configured_column(envelope["after"], key));
  if (time.value.is_null()) return envelope["ts_ms"].integer();
  const std::string_view name = time.schema.name();
  if (name == "io.debezium.time.Timestamp" || name == connect::timestamp_name) return time.value.integer();
  if (name == "io.debezium.time.MicroTimestamp") return values::floor_div(time.value.integer(), 1000);
  if (name == "io.debezium.time.NanoTimestamp") return values::floor_div(time.value.integer(), 1'000'000);
  if (const auto us = sql::parse_timestamp_us(time.value.text())) return values::floor_div(*us, 1000);
  return bad_data(std::string(key) + " names a column that holds no timestamp");
}

schema outbox_transform::shared(const schema& type) {
  const auto known = std::ranges::find(recent_schemas_, type);
  if (known != recent_schemas_.end()) return *known;
  if (recent_schemas_.size() == recent_schemas_max) recent_schemas_.erase(recent_schemas_.begin());
  return recent_schemas_.emplace_back(type);
}

/// A payload that can't be expanded stays the text that it is, as with Debezium.
connect::typed_value outbox_transform::expanded(connect::typed_value payload) {
  if (!settings_.flag("table.expand.json.payload") || payload.value.kind() != value_kind::string) return payload;
  // A schema has no place for nulls and empty arrays, and gives all items of an array the same fields and types.
  constexpr std::string_view has_schemas = "value.converter.schemas.enable";
  if (values::common::is_on(settings_, values::common::typed_values) && settings_.has(has_schemas) &&
      !settings_.flag(has_schemas) && std::ranges::count(placements_, "envelope", &placement::place) == 0) {
    const auto document = values::parse_json(payload.value.text());
    if (!document || (document->kind() != value_kind::map && document->kind() != value_kind::array)) return payload;
    return {.value = *document};
  }
  auto made =
      expand_json(payload.value.text(), std::string(trim(settings_.text("table.field.event.payload"))), expansion_);
  if (!made) return payload;
  made->schema = shared(made->schema);
  if (made->value.kind() == value_kind::structure) made->value = value::structure(made->schema, made->value.items());
  return *std::move(made);
}

result<std::vector<connect::header>> outbox_transform::place_columns(const value& row, record& into) const {
  std::vector<connect::header> out;
  for (const placement& one : placements_) {
    const auto found = outbox_column(row, one.column);
    if (!found) {
      if (is_set_to(settings_, "table.field.additional.missing", "ignore") ||
          !settings_.flag("table.fields.additional.error.on.missing")) {
        continue;
      }
      return bad_data("The outbox row has no column " + one.column + " (table.fields.additional.placement)");
    }
    if (one.place != "partition") {
      (one.place == "header" ? into.headers : out).push_back({one.name, found->schema, found->value});
    } else if (!found->value.is_null()) {
      const std::int64_t partition = found->value.integer();
      if (found->value.kind() < value_kind::int8 || found->value.kind() > value_kind::int64 || partition < 0 ||
          partition > INT32_MAX) {
        return bad_data("The column " + one.column + " holds no partition's number");
      }
      into.partition = static_cast<std::int32_t>(partition);
    }
  }
  return out;
}

result<std::optional<record>> outbox_transform::apply(record in) {
  if (in.value.is_null()) return std::nullopt;
  if (!is_change_envelope(in)) return in;
  const value envelope = in.value;
  const value& row = envelope["after"];
  if (envelope["op"].text() == "u") return refuse_outbox_update(settings_, in.topic);
  if (row.is_null()) return std::nullopt;
  MOLDAU_TRY_ASSIGN(auto payload, configured_column(row, "table.field.event.payload"));
  MOLDAU_TRY_ASSIGN(const auto id, configured_column(row, "table.field.event.id"));
  MOLDAU_TRY_ASSIGN(const auto key, configured_column(row, "table.field.event.key"));
  MOLDAU_TRY_ASSIGN(const auto route, configured_column(row, "route.by.field"));
  if (route.value.text().empty()) return bad_data("The column of route.by.field holds no text");
  MOLDAU_TRY_ASSIGN(in.timestamp_ms, event_time_ms(envelope));
  in.topic = route.value.text();
  MOLDAU_TRY_ASSIGN(const bool is_routed, topic_pattern_.matches(in.topic));
  if (is_routed) {
    MOLDAU_TRY_ASSIGN(in.topic,
                      topic_pattern_.replace_first(route.value.text(), settings_.text("route.topic.replacement")));
  }
  in.partition.reset();
  in.key_schema = key.schema;
  in.key = key.value;
  in.headers.push_back({"id", id.schema, id.value});
  MOLDAU_TRY_ASSIGN(const auto beside, place_columns(row, in));

  const bool is_empty =
      payload.value.is_null() || (payload.value.kind() == value_kind::string && trim(payload.value.text()).empty());
  payload = is_empty && settings_.flag("route.tombstone.on.empty.payload") ? connect::typed_value()
                                                                           : expanded(std::move(payload));
  in.value_schema = payload.schema;
  in.value = payload.value;
  if (!payload.schema || std::ranges::find(placements_, "envelope", &placement::place) == placements_.end()) return in;

  // shop.public.outbox.Value becomes shop.public.outbox.order.Value.
  schema_parts wrapper{.type = schema_type::structure, .name = std::string(row.type().name())};
  wrapper.name.insert(wrapper.name.rfind('.') + 1, std::string(route.value.text()) + ".");
  if (constexpr std::string_view version = "table.field.event.schema.version"; !trim(settings_.text(version)).empty()) {
    MOLDAU_TRY_ASSIGN(const auto number, configured_column(row, version));
    if (!number.value.is_null()) wrapper.version = static_cast<std::int32_t>(number.value.integer());
  }
  wrapper.fields.emplace_back("payload", payload.schema);
  std::vector<value> parts = {payload.value};
  for (const connect::header& one : beside) {
    wrapper.fields.emplace_back(one.name, one.schema);
    parts.push_back(one.value);
  }
  in.value_schema = shared(schema(wrapper));
  in.value = value::structure(in.value_schema, parts);
  return in;
}

}  // namespace moldau::connectors::cdc
