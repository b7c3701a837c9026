#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "sql/engine/traced_value.hpp"

/// Follows source types through expressions, as PostgreSQL's rules would. See source_types.hpp.
namespace moldau::sql::duck {

/// Empty if the value has none.
[[nodiscard]] std::string_view find_source_type(const traced_value& value);
/// The source type of a value that is one of these.
[[nodiscard]] std::string_view merge_source_types(const std::vector<traced_value>& values);
/// The source type of a sum or of arithmetic.
[[nodiscard]] std::string_view compute_source_type(std::string_view function,
                                                   const std::vector<traced_value>& arguments);

/// The value without its spaces, if it is a `CHAR(n)`.
[[nodiscard]] std::optional<tree> remove_padding(syntax_trees& syntax, const traced_value& value);
/// Whether the function sees a `CHAR(n)` without its spaces. `LIKE` and `concat` don't.
[[nodiscard]] bool ignores_padding(std::string_view function);
/// The form in which text is compared with `other`, if a source type changes it.
[[nodiscard]] std::optional<tree> normalize_compared_text(syntax_trees& syntax, const traced_value& text,
                                                          const traced_value& other);

}  // namespace moldau::sql::duck
