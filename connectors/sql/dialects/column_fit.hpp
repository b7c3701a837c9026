#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "sql/database.hpp"

/// Databases round, cut and reinterpret values without an error. These checks run before a value is sent.
namespace moldau::connectors::sql {

/// `database::fit` for PostgreSQL and MariaDB, except for arrays and BIT columns.
[[nodiscard]] result<connect::value> fit_to_column(const database& in, const connect::value& one, const column& into,
                                                   bool may_round);

/// A boolean, number or bytes as the big-endian bytes of a BIT column.
[[nodiscard]] result<std::string> bit_column_bytes(const connect::value& one, const column& into);

/// The errors of `database::fit`. They don't quote the value.
[[nodiscard]] std::unexpected<error> refuse_value(const column& into, std::string_view what);
[[nodiscard]] std::unexpected<error> refuse_rounding(const column& into);

[[nodiscard]] bool is_nested(const connect::value& one);
/// An array, map or structure as JSON text.
[[nodiscard]] result<connect::value> nested_as_json(const connect::value& one);
/// The digits of a boolean, a number or a text that is a number; nothing for other values, NaN and the infinities.
[[nodiscard]] std::optional<std::string> number_text(const connect::value& one);
/// The number as a 64-bit integer, if it is one.
[[nodiscard]] std::optional<std::int64_t> whole_number(std::string_view digits);
/// The number as a float or double, if that is equal to it or prints as it.
template <typename Float>
[[nodiscard]] std::optional<Float> same_float(std::string_view digits);

}  // namespace moldau::connectors::sql
