#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "sql/engine/traced_value.hpp"

/// Expressions that give one form to the different spellings of a number or a date, in text and in JSON.
namespace moldau::sql::duck {

/// The `field` of the text that `->>` takes out of JSON. No sample shows its content, so each value decides its rank.
inline constexpr const char* extracted_field = "->>";

[[nodiscard]] bool is_extracted(const traced_value& value);
/// Whether it is text such as `$1,300.00` or `100,10`, whose sample leaves no doubt about its numbers.
[[nodiscard]] bool has_amounts(const traced_value& value);
/// Whether it is a column of JSON, in which `124` and `"124"` are one value. The query's own JSON is none.
[[nodiscard]] bool is_mixed(const traced_value& value);
/// Whether it is text whose order is that of its numbers.
[[nodiscard]] bool ranks_as_number(const traced_value& value);
[[nodiscard]] bool has_local_dates(const traced_value& value);
[[nodiscard]] bool has_doubles(const traced_value& value);
/// Empty unless the value is an enum. See enum_labels.hpp.
[[nodiscard]] std::string_view find_enum_type(const traced_value& value);

/// JSON without the quotes around a number or a boolean, and without zeros at the end of a fraction.
[[nodiscard]] tree normalize_json(syntax_trees& syntax, const tree& json);
/// Text without zeros at the end of a fraction.
[[nodiscard]] tree normalize_number_text(syntax_trees& syntax, const tree& text);
/// The sort key of an amount. `like` decides whether `1,300` has a decimal comma.
[[nodiscard]] tree amount_key(syntax_trees& syntax, const tree& text, const traced_value& like);
/// The sort key of an enum's label, as text.
[[nodiscard]] tree enum_key(syntax_trees& syntax, const tree& text, std::string_view type);
/// A double that is about to be rounded to `digits` after the point. The average of 141.76 and 141.77 is just below the
/// half cent as a double, so this moves it away from zero by less than its 15th digit.
[[nodiscard]] tree restore_tie(syntax_trees& syntax, const tree& number, const tree& digits);
/// ISO 8601 in place of dates such as `1/31/2026`, if the content is such dates.
[[nodiscard]] tree to_iso_text(syntax_trees& syntax, const tree& text, const traced_value& like);
/// A time with an offset as the session's zone shows it. DuckDB's casts to `DATE` and `TIMESTAMP` drop the offset.
[[nodiscard]] tree to_session_time_text(syntax_trees& syntax, const tree& text);
/// The text of a number, or an error if it has more digits after the point.
[[nodiscard]] tree check_scale(syntax_trees& syntax, const tree& text, int scale);

/// The type for numbers with so many digits after the point.
[[nodiscard]] std::string number_type_text(int scale);
/// SQL that reads the numbers of a column, with the separators that its cells have.
[[nodiscard]] std::string suggest_number_cast(const column& of);

}  // namespace moldau::sql::duck
