#pragma once

#include <string_view>

namespace moldau::operations {

/// Whether a `connector.class` is that of materialized views.
[[nodiscard]] inline bool is_view_class(std::string_view name) {
  return name == "MaterializedView" || name == "moldau.connect.MaterializedView";
}

}  // namespace moldau::operations
