#pragma once

#include <cstdint>
#include <vector>

#include "views/plan.hpp"

namespace moldau::views {

/// For each input: the age beyond which a record has no effect, because all of its rows must pass a condition such as
/// `_timestamp > now() - INTERVAL 1 HOUR` first. It is 0 if a record of any age may matter.
[[nodiscard]] std::vector<std::int64_t> find_input_windows_ms(const plan& of);

}  // namespace moldau::views
