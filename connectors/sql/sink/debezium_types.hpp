#pragma once

#include "sql/database.hpp"

/// Debezium's logical types in the sink: times that Connect's own types can't hold, and decimals of any scale.
namespace moldau::connectors::sql {

/// Also true for an array of such values.
[[nodiscard]] bool is_debezium_type(const connect::schema& type);

/// The schema by which the type of a new column is chosen. Other schemas are returned as they are.
[[nodiscard]] connect::schema column_schema_for(const connect::schema& type, bool has_time_types);

/// Converts a value for a column of the matching type. For other columns it stays the number or text that it is.
/// Errors: `row_refused`.
[[nodiscard]] result<connect::value> from_debezium_type(const connect::value& one, const connect::schema& type,
                                                        const column& into, bool may_round);

}  // namespace moldau::connectors::sql
