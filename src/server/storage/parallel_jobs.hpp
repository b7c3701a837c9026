#pragma once

#include <cstddef>
#include <functional>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::storage {

/// Calls the blocking `job` for each index below `count`, on several workers at once. After an error, some calls are
/// left out. Returns the first error, once no call runs any more.
[[nodiscard]] rt::task<result<void>> run_in_parallel(rt::world& world, std::size_t count,
                                                     std::function<result<void>(std::size_t index)> job);

}  // namespace moldau::storage
