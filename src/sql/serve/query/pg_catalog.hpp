#pragma once

#include <string>
#include <string_view>
#include <vector>

/// PostgreSQL's catalog, as views and macros over the two tables of `served_catalog`. DuckDB's own has other type ids,
/// and can't be extended. Temporary objects come first in its search path, so these hide it.
namespace moldau::serve {

/// No topic can have these names.
inline constexpr std::string_view relations_table_name = "catalog:relations";
inline constexpr std::string_view columns_table_name = "catalog:columns";
inline constexpr std::string_view information_schema_name = "moldau_information";

/// Names are in lower case.
[[nodiscard]] bool is_catalog_table(std::string_view name);
/// Also for a type.
[[nodiscard]] bool is_catalog_function(std::string_view name);

/// The statements that define everything.
[[nodiscard]] std::vector<std::string> list_catalog_definitions();

/// A simpler query with the same result, for one that a driver sends and DuckDB can't run. Otherwise the text itself.
[[nodiscard]] std::string_view replace_driver_query(std::string_view text);

}  // namespace moldau::serve
