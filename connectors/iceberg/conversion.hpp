#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "scalar.hpp"

/// Converts Connect's values to Iceberg's primitive types.
namespace moldau::connectors::iceberg {

/// The column type for a schema of a date, a time or a decimal with a variable scale.
[[nodiscard]] std::optional<type_kind> logical_column_kind(const schema& type);

/// Whether the value is a bare number, which a column of dates or times would take as days or milliseconds.
[[nodiscard]] bool is_number_without_unit(const field& column, const schema& type, const value& one);

/// Rounds a time or timestamp for such a column down to microseconds. Returns any other value as it is.
[[nodiscard]] value without_nanoseconds(const field& column, const schema& type, const value& one);

/// A shortcut for `to_scalar` and `append_scalar`, for a value that already has the column's type. Returns false, and
/// appends nothing, for any other value.
[[nodiscard]] bool append_if_native(std::string& to, const field& column, const schema& type, const value& one);

/// Returns nothing if the column can't hold the value exactly. `one` isn't null, and `type` may be none. The result
/// may point into `one` or `scratch`.
[[nodiscard]] std::optional<scalar> to_scalar(const field& column, const schema& type, const value& one,
                                              std::string& scratch);

}  // namespace moldau::connectors::iceberg
