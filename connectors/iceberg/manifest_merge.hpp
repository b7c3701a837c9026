#pragma once

#include <vector>

#include "commit.hpp"

namespace moldau::connectors::iceberg {

/// Replaces small manifests among `inherited`, those of the parent snapshot, by larger ones that `staged` adds.
///
/// Ten manifests with about as many files become one. So their number grows with the logarithm of the number of
/// commits, and an entry is rewritten once for each power of ten. Other writers' manifests stay as they are.
/// Errors: the store's, and fatal ones for a damaged manifest.
[[nodiscard]] result<void> merge_manifests(file_store& files, const table_state& base, const staged_snapshot& staged,
                                           std::vector<manifest_file>& inherited);

}  // namespace moldau::connectors::iceberg
