#pragma once

#include <optional>
#include <string>

#include "sql/serve/data_source.hpp"

/// The rows whose keys begin with some parts. `prefix` is the text of `table_shape::append_key` for those.
namespace moldau::serve {

/// Nothing if the index can't answer at once.
[[nodiscard]] std::optional<query_answer> look_up_leading_parts(const table_state& table, const std::string& prefix);

/// The query for the same rows. `name` is the table's.
[[nodiscard]] result<query_request> make_leading_parts_query(std::string_view name, const table_shape& shape,
                                                             std::string prefix);

}  // namespace moldau::serve
