#pragma once

#include <string>

#include "sql/sink/record_layout.hpp"

/// The types that columns need for values whose schema says too little, and for fields that have grown.
namespace moldau::connectors::sql {

/// The type that holds the values of both the column and the field. Empty if the column does, or there is none.
[[nodiscard]] std::string wider_column_type(const database& to, const column& into, const layout_field& from);

/// For a view's column: the type that holds the field's fractions too. Empty unless the column lacks digits for them.
[[nodiscard]] std::string fraction_column_type(const database& to, const column& into, const layout_field& from);

/// The schema of a date or a timestamp in ISO 8601 that a column holds exactly. None for any other value.
[[nodiscard]] connect::schema infer_time_type(const connect::value& text);

/// Whether a date or timestamp column has the type that `infer_time_type` finds for the value.
[[nodiscard]] bool has_type_of_text(const column& into, const connect::value& text);

}  // namespace moldau::connectors::sql
