#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "sql/engine/plan_tracer.hpp"
#include "sql/query/origins.hpp"

namespace moldau::sql::duck {

/// Leaves `has_star` false for the catalog's tables.
[[nodiscard]] std::vector<column_origin> list_origins(const traced_plan& plan);

/// The columns `_value` that show fields which the result otherwise leaves out or changes.
[[nodiscard]] std::vector<std::size_t> find_revealing_values(std::span<const column_origin> columns);

}  // namespace moldau::sql::duck
