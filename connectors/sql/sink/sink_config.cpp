#include "sql/sink/sink_config.hpp"

#include "common/keyed_rows.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/wrapped_rows.hpp"
#include "sql/access.hpp"
#include "sql/sink/offset_table.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

constexpr const char* writes_group = "Writes";
constexpr const char* mapping_group = "Mapping";
constexpr const char* tables_group = "Tables";
constexpr const char* retries_group = "Retries";

std::int64_t read_timestamp_unit_ns(const settings& with) {
  const std::string_view unit = connect::detail::trim(with.text("timestamp.precision.mode"));
  if (unit == "seconds") return 1'000'000'000;
  if (unit == "milliseconds") return 1'000'000;
  return unit == "nanoseconds" ? 1 : 1000;
}

}  // namespace

config_definition sink_definition() {
  config_definition out = connection_keys();
  const config_definition own = {
      {.name = "insert.mode",
       .importance = importance::high,
       .doc = "insert adds rows, upsert writes over the row with the same key, update changes rows that are there. "
              "Default: upsert for the keyed rows of a table or a view, and otherwise insert",
       .group = writes_group,
       .choices = {"insert", "multi", "upsert", "update"},
       .ignores_case = true},
      {.name = "batch.size",
       .type = config_type::int32,
       .default_value = "3000",
       .doc = "How many rows go to the database at once",
       .group = writes_group,
       .least = 0},
      {.name = "delete.enabled",
       .type = config_type::boolean,
       .doc = "A record without a value deletes the row with its key; needs pk.mode=record_key. Default: true where "
              "the keyed rows of a table or a view are upserted",
       .group = writes_group},
      {.name = "truncate.enabled",
       .type = config_type::boolean,
       .doc = "The change event of a TRUNCATE deletes all rows of its table. Default: as delete.enabled",
       .group = writes_group},
      {.name = "clear.missing.fields",
       .type = config_type::boolean,
       .doc = "In an upsert or update, a column whose field the record lacks becomes null, unless it has a default. "
              "Unless it is set, only the columns that this connector has written do",
       .group = writes_group},
      {.name = "offsets.table",
       .doc = "A table of the connector's own, moldau_connect_offsets by default: it says up to where topics are "
              "written, in the same transactions as the rows, so that each record is written once. Empty: only Kafka "
              "knows, and records may be written again after a crash",
       .group = writes_group},
      {.name = "table.name.format",
       .default_value = "${topic}",
       .doc = "The table of a topic, or SCHEMA.TABLE",
       .group = mapping_group},
      {.name = "topics.to.tables.mapping",
       .type = config_type::list,
       .default_value = "",
       .doc = "Tables of single topics, as TOPIC:TABLE; the others go by table.name.format",
       .group = mapping_group},
      {.name = "table.name.normalize",
       .type = config_type::boolean,
       .default_value = "false",
       .doc = "Writes _ for everything but letters and digits in a table's name",
       .group = mapping_group},
      {.name = "pk.mode",
       .importance = importance::high,
       .doc = "Where the key of a row comes from: kafka is topic, partition and offset. Default: record_key for "
              "upserts, updates and deletes, and otherwise none",
       .group = mapping_group,
       .choices = {"none", "kafka", "record_key", "record_value"},
       .ignores_case = true},
      {.name = "pk.fields",
       .type = config_type::list,
       .default_value = "",
       .doc = "The key's columns: names for topic, partition and offset, the name for a key that is no structure, or "
              "fields of the structure; empty: all of them",
       .group = mapping_group},
      {.name = "fields.whitelist",
       .type = config_type::list,
       .default_value = "",
       .doc = "The value's fields to write; empty: all of them",
       .group = mapping_group},
      {.name = "replace.null.with.default",
       .type = config_type::boolean,
       .doc = "Writes a field's default instead of null. Unless it is set, a null that the converter has kept "
              "stays null where the field and the column allow one",
       .group = mapping_group},
      {.name = "unavailable.value.placeholder",
       .default_value = "__debezium_unavailable_value",
       .importance = importance::low,
       .doc = "In an upsert or update, a field with this value leaves its column unchanged. Empty: no such value",
       .group = mapping_group},
      {.name = "allow.rounding",
       .type = config_type::boolean,
       .default_value = "false",
       .doc = "Lets the database round numbers and times that have more digits than their column. Otherwise such "
              "records are refused",
       .group = mapping_group},
      {.name = "timestamp.fields.list",
       .type = config_type::list,
       .default_value = "",
       .doc = "Fields with a number or a text that are written as timestamps",
       .group = mapping_group},
      {.name = "timestamp.precision.mode",
       .default_value = "microseconds",
       .doc = "What the numbers in those fields count",
       .group = mapping_group,
       .choices = {"seconds", "milliseconds", "microseconds", "nanoseconds"}},
      {.name = "string.output.value.column.name",
       .default_value = "record_value",
       .doc = "The column for values that are plain text or a number",
       .group = mapping_group},
      {.name = "date.timezone",
       .default_value = "DB_TIMEZONE",
       .importance = importance::low,
       .doc = "Accepted for Java's sake: dates have no zone",
       .group = mapping_group,
       .choices = {"DB_TIMEZONE", "UTC"}},
      {.name = "date.calendar.system",
       .default_value = "LEGACY",
       .importance = importance::low,
       .doc = "Accepted for Java's sake: dates are those of ISO 8601",
       .group = mapping_group,
       .choices = {"LEGACY", "PROLEPTIC_GREGORIAN"}},
      {.name = "auto.create",
       .type = config_type::boolean,
       .doc = "Creates tables that are missing. Default: true for the keyed rows of a table or a view",
       .group = tables_group},
      {.name = "auto.evolve",
       .type = config_type::boolean,
       .doc =
           "Adds and widens columns, and with auto.create drops NOT NULL where a field is optional or gone. Default: "
           "as auto.create for the keyed rows of a table or a view. Otherwise, only records without a schema add "
           "columns",
       .group = tables_group},
      {.name = "table.types",
       .type = config_type::list,
       .default_value = "TABLE",
       .doc = "Accepted for Java's sake: whatever takes rows is written to",
       .group = tables_group},
      {.name = "trim.sensitive.log",
       .type = config_type::boolean,
       .default_value = "false",
       .importance = importance::low,
       .doc = "Must be false: the database's error messages are passed on, and may quote values",
       .group = retries_group,
       .choices = {"false"},
       .ignores_case = true},
      {.name = "max.retries",
       .type = config_type::int32,
       .doc = "How often a write is tried again before the task fails. Unless it is set, an outage never fails it",
       .group = retries_group,
       .least = 0},
      {.name = "retry.backoff.ms",
       .type = config_type::int32,
       .default_value = "3000",
       .doc = "The time before it is tried again, in milliseconds",
       .group = retries_group,
       .least = 0},
  };
  out.insert(out.end(), own.begin(), own.end());
  return out;
}

std::vector<config_mistake> check_sink(const settings& with) {
  std::vector<config_mistake> out;
  const sink_options options = sink_options::from(with);
  const bool needs_keys = options.mode != insert_mode::insert || options.deletes;
  if (options.deletes && options.keys != key_mode::record_key) {
    out.push_back({"delete.enabled", "Deleting needs pk.mode=record_key"});
  } else if (needs_keys && options.keys == key_mode::none) {
    out.push_back({"pk.mode", "insert.mode=" + std::string(with.text("insert.mode")) +
                                  " needs keys: record_key, record_value or kafka"});
  }
  if (options.keys == key_mode::kafka && !options.key_fields.empty() && options.key_fields.size() != 3) {
    out.push_back({"pk.fields", "With pk.mode=kafka there are three names, for topic, partition and offset, or none"});
  }
  if (connect::detail::trim(options.table_format).empty()) {
    out.push_back({"table.name.format", "A table needs a name"});
  }
  for (const std::string& one : with.list("topics.to.tables.mapping")) {
    if (one.find(':') == std::string::npos) out.push_back({"topics.to.tables.mapping", one + " isn't TOPIC:TABLE"});
  }
  static_cast<void>(check_connection(with, true, out));
  return out;
}

sink_options sink_options::from(const settings& with, bool is_keyed) {
  const auto flag_or = [&](std::string_view key, bool otherwise) { return with.has(key) ? with.flag(key) : otherwise; };
  const char* const null_key =
      with.has("replace.null.with.default") ? "replace.null.with.default" : "value.converter.replace.null.with.default";
  sink_options out{.key_fields = with.list("pk.fields"),
                   .value_fields = with.list("fields.whitelist"),
                   .timestamp_fields = with.list("timestamp.fields.list"),
                   .timestamp_unit_ns = read_timestamp_unit_ns(with),
                   .creates = flag_or("auto.create", is_keyed),
                   .replaces_null = with.has(null_key) && with.flag(null_key),
                   .replaces_refused_null = !with.has("replace.null.with.default"),
                   .table_format = std::string(with.text("table.name.format")),
                   .normalizes_tables = with.flag("table.name.normalize"),
                   .text_column = std::string(with.text("string.output.value.column.name")),
                   .batch_rows = with.integer("batch.size"),
                   .folds_names = sql::folds_names(with),
                   .may_round = with.flag("allow.rounding"),
                   .placeholder = values::value_placeholder(with.text("unavailable.value.placeholder"))};
  if (with.has("clear.missing.fields")) out.clears_missing_fields = with.flag("clear.missing.fields");
  out.evolves = flag_or("auto.evolve", is_keyed && out.creates);
  out.evolves_without_schema = out.creates && !with.has("auto.evolve");
  out.drops_not_null = out.creates && out.evolves;
  out.keeps_types = values::common::is_on(with, values::common::typed_values);
  out.checks_masked_keys =
      values::common::is_on(with, values::common::strict_masks) && !with.list("transforms").empty();
  out.opens_events = !out.evolves && out.value_fields.empty() && values::allows_implicit_rows(with);
  const auto is = [&](std::string_view key, std::string_view name) {
    return connect::detail::equals_without_case(connect::detail::trim(with.text(key)), name);
  };
  for (const std::string& one : with.list("topics.to.tables.mapping")) {
    const auto colon = one.find(':');
    if (colon != std::string::npos) out.tables[one.substr(0, colon)] = one.substr(colon + 1);
  }
  if (is("insert.mode", "upsert")) out.mode = insert_mode::upsert;
  if (is("insert.mode", "update")) out.mode = insert_mode::update;
  if (is("pk.mode", "kafka")) out.keys = key_mode::kafka;
  if (is("pk.mode", "record_key")) out.keys = key_mode::record_key;
  if (is("pk.mode", "record_value")) out.keys = key_mode::record_value;
  if (is_keyed && !with.has("insert.mode") && !is("pk.mode", "none") && out.keys != key_mode::kafka) {
    out.mode = insert_mode::upsert;
    out.may_insert_polled_rows = true;
  }
  if (!with.has("pk.mode") && (out.mode != insert_mode::insert || with.flag("delete.enabled"))) {
    out.keys = key_mode::record_key;
  }
  out.deletes =
      flag_or("delete.enabled", is_keyed && out.mode != insert_mode::insert && out.keys == key_mode::record_key);
  out.truncates = flag_or("truncate.enabled", out.deletes);
  return out;
}

sink_modes sink_modes::from(const settings& with) {
  return {sink_options::from(with), sink_options::from(with, applies_changes(with))};
}

const sink_options& sink_modes::for_record(const record& one) const {
  const bool is_keyed = one.key.is_null() ? keyed.truncates && values::is_truncation(one.key, one.value)
                                          : classify_keyed_row(one) != keyed_row::none;
  return is_keyed ? keyed : plain;
}

std::string sink_options::requested_table(std::string_view topic) const {
  const auto chosen = tables.find(topic);
  std::string out = chosen == tables.end() ? table_format : chosen->second;
  for (auto at = out.find("${topic}"); at != std::string::npos; at = out.find("${topic}", at + topic.size())) {
    out.replace(at, 8, topic);
  }
  return out;
}

std::string sink_options::table_for(std::string_view topic) const {
  std::string out = requested_table(topic);
  if (!normalizes_tables) return out;
  for (char& one : out) {
    const bool stays = (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9');
    if (!stays) one = '_';
  }
  return out;
}

std::string offsets_table_name(const connect::settings& with) {
  return std::string(with.has("offsets.table") ? connect::detail::trim(with.text("offsets.table"))
                                               : offset_table::default_name);
}

}  // namespace moldau::connectors::sql
