#pragma once

#include <span>

#include "moldau/client/admin.hpp"
#include "sql/query/topic_layout.hpp"

namespace moldau::sql {

/// Warns if `latest` reads a captured table from which retention may have removed the rows that didn't change.
void warn_of_expired_rows(read_context& context, client::admin& admin, const topic_layout& layout,
                          std::span<const offset_range> ranges);

}  // namespace moldau::sql
