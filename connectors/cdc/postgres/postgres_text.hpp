#pragma once

#include "cdc/core/field_type.hpp"
#include "cdc/postgres/pgoutput.hpp"

/// PostgreSQL's text forms, with DateStyle=ISO, IntervalStyle=iso_8601 and bytea_output=hex. The snapshot and the
/// stream both use them.
namespace moldau::connectors::cdc {

/// What a column's text needs besides its `field_type`.
struct text_form {
  /// For money: the digits after the point in the server's locale.
  std::optional<std::int32_t> money_scale = {};
  /// A type that Debezium doesn't know: its text is sent as bytes.
  bool is_opaque = false;
  /// A varbit that is sent as a number.
  bool loses_length = false;
  /// Between an array's elements.
  char delimiter = ',';
};

/// Errors: those of `field_converter`.
[[nodiscard]] result<value> from_postgres_text(std::string_view text, const field_converter& converter,
                                               const text_form& form);

/// The default of a column's schema, from the column's default expression; null if it has none.
[[nodiscard]] value postgres_default(std::string_view expression, const field_converter& converter,
                                     const text_form& form);

/// The constant defaults that `postgres_default` leaves out as Debezium does. A NOT NULL column needs them to be added
/// to an Avro schema or a sink's table. Structures get none: Kafka's JsonConverter can't read those (KAFKA-12694).
[[nodiscard]] value required_column_default(std::string_view expression, const field_converter& converter,
                                            const text_form& form);

/// Splits a line of COPY's text format, and removes its escapes in place.
void split_copy_line(std::span<char> line, std::vector<tuple_cell>& into);

}  // namespace moldau::connectors::cdc
