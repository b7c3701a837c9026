#pragma once

#include <string>

#include "moldau/connect/transform.hpp"

namespace moldau::records {

/// The row of a key or value as people read it: see `values::to_readable`. A change event gives its row, with
/// `"__deleted": true` for a deletion, or `{"__truncated": true}`. An event without a row is shown whole.
[[nodiscard]] connect::value readable_row(const connect::typed_value& content);

/// Text as it is, and anything else as one line of JSON.
[[nodiscard]] std::string row_text(const connect::value& row);

}  // namespace moldau::records
