#pragma once

#include <string_view>

#include "sql/database.hpp"

/// Checks of text for the PostgreSQL types that Connect has no counterpart for. Errors are those of `database::fit`.
namespace moldau::connectors::sql {

/// For a range, a multirange or a composite type. Returns the literal with each value inside fitted to its own type.
[[nodiscard]] result<connect::value> fit_compound(const database& in, std::string_view literal, const column& into,
                                                  bool may_round);

/// Accepts ISO 8601, numbers with their units, and hours with minutes and seconds.
[[nodiscard]] result<connect::value> fit_interval(const connect::value& one, const column& into, bool may_round);

}  // namespace moldau::connectors::sql
