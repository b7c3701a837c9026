#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "core/base/log.hpp"
#include "core/rt/file.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

/// Durably adds `incarnation` to each directory's list of the broker processes that have used it. Call it before the
/// process registers: a directory that lacks the cluster's last registered process is then a copy from an earlier run.
///
/// Returns the incarnations that all lists have, 16 bytes each, for `metadata::incarnations_tag`. Directories that had
/// no list don't count; the result is empty if none had one. On a full disk the list is removed, with a
/// warning; other failures are errors. Blocks.
[[nodiscard]] result<std::vector<std::byte>> record_incarnation(rt::file_system& files,
                                                                const std::vector<std::string>& directories,
                                                                const uuid& incarnation, const base::logger& log);

}  // namespace moldau::broker
