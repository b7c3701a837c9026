#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/values/letter_case.hpp"

namespace moldau::config {

using values::equal_ignoring_case;
using values::upper_case;

/// Without the white space (and control characters) at both ends, as Java's `trim`.
[[nodiscard]] std::string_view trimmed(std::string_view text);
/// Parts between commas, trimmed; none of an empty text, an empty part is kept.
[[nodiscard]] std::vector<std::string> split_list(std::string_view text);

/// "/a" of "/a//": a path's other spelling.
[[nodiscard]] std::string_view without_slashes_at_end(std::string_view path);

}  // namespace moldau::config
