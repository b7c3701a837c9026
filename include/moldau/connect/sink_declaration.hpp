#pragma once

#include <cstdint>

namespace moldau::connect {

/// When a sink gets the row in a change event or a document, instead of the whole record.
enum class row_need : std::uint8_t {
  /// Unless `moldau.rows` or `value.converter.rows` is false.
  on_request,
  /// Also with `moldau.rows=false`, from a registry's formats and from records that it would refuse.
  preferred,
  /// Only with `value.converter.rows=true`, because the sink's job is to pass records on as they are.
  none,
};

/// A target that doesn't store a record's schema needs dates, times and decimals in a form that explains itself.
enum class value_style : std::uint8_t {
  /// The sink knows all logical types, or stores the schema.
  unchanged,
  /// No schema, with ISO 8601 text and plain numbers.
  json,
  /// With a schema, and with ISO 8601 text in keys and values.
  text_times,
  /// The format's own dates and timestamps, and ISO 8601 text for other times.
  parquet,
  /// The same. A document also stays Extended JSON.
  bson,
};

/// How a sink treats a value that is one text, or bytes.
enum class raw_values : std::uint8_t {
  stored,
  refused,
  /// It takes a JSON object in the value for the row.
  parsed,
};

/// The change events that a sink applies itself, and therefore gets whole.
enum class applied_events : std::uint8_t { none, relational, all };

/// The form in which a sink gets the deletion of a row.
enum class deletion_form : std::uint8_t {
  tombstone,
  /// The key's fields and `"__deleted":true`.
  marked_row,
  /// The sink only adds rows, and skips tombstones. A deletion is refused unless the user has asked for rows.
  skipped,
};

/// The origin of a target's columns. It decides which advice the user gets about whole records.
enum class table_origin : std::uint8_t {
  none,
  created_by_sink,
  /// The sink tells by the columns whether the table is one of rows or of events.
  created_by_user,
};

/// For an index of documents. Except with `none`, a key of one field becomes that field's value, and a row's `_id` is
/// renamed to `mongodb_id`.
enum class document_ids : std::uint8_t { none, from_keys, generated };

/// The rows that a sink accepts. The worker adapts records to it, so that the sink works with every source and format.
/// It is optional: a sink's connector, or its task if it has no connector class, may have this function:
///
///     static sink_declaration declare(const settings& given) {
///       return {.rows = row_need::preferred, .style = value_style::json, .deletions = deletion_form::marked_row};
///     }
///
/// `given` lacks the defaults of the definition, so `has` tells whether the user has made a choice. Any thread calls
/// the function, which must not block.
///
/// Each member is one byte, so that the struct has the same layout with every compiler.
struct sink_declaration {
  row_need rows = row_need::on_request;
  value_style style = value_style::unchanged;
  raw_values text = raw_values::stored;
  raw_values bytes = raw_values::stored;
  applied_events events = applied_events::none;
  deletion_form deletions = deletion_form::tombstone;
  table_origin table = table_origin::none;
  document_ids ids = document_ids::none;
  /// It only writes values out as text, so text needs no setting and plain JSON isn't parsed.
  bool prints_values = false;
  /// It writes a decimal that has a schema in base64.
  bool encodes_decimals = false;
  /// Its columns can't hold decimals of several scales.
  bool needs_decimal_scale = false;
  /// A record replaces an earlier record's row, so their order matters.
  bool upserts = false;
  /// The connector may be started with `is_preview`, and then leaves its target as it is.
  bool allows_preview = false;
  /// It empties a table when it gets the change event of a `TRUNCATE`, which has no key and passes only the transforms
  /// that choose its topic. The worker holds the event back if it can't tell which rows the event removes.
  bool applies_truncations = false;
};
static_assert(alignof(sink_declaration) == 1);

}  // namespace moldau::connect
