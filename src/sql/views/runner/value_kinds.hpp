#pragma once

#include <string_view>

#include "sql/views/runner/definition.hpp"

namespace moldau::views {

/// Whether a field that the view reads has another kind of value than its column, such as text among numbers. That
/// makes a bad record. Any other value that doesn't fit only needs wider types, and so does each value that has a
/// schema or comes from a captured table.
[[nodiscard]] bool has_wrong_kind(const definition& of, std::string_view topic, const connect::typed_value& value);

}  // namespace moldau::views
