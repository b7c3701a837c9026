#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "refusals.hpp"

namespace moldau::connectors::search {

inline const std::string bulk_path =
    "/_bulk?filter_path=errors,items.*._index,items.*.status,items.*.error.type,items.*.error.reason";

/// The cluster's response to one item of a bulk request.
struct item_outcome {
  refusal why;
  bool has_error = false;
  /// For an alias or a data stream, the index behind it.
  std::string index;
};

/// Errors: fatal unless `body` has `count` outcomes.
[[nodiscard]] result<std::vector<item_outcome>> parse_bulk_response(const std::string& body, std::size_t count);

}  // namespace moldau::connectors::search
