#pragma once

#include "streams/state/task_storage.hpp"

namespace moldau::streams {

/// Rewrites the storage's files, so that none has a row that was deleted or replaced before the last commit. It takes
/// time in proportion to the state. Errors: `errc::kafka_storage_error`, `damaged_state`.
[[nodiscard]] result<void> compact_files(task_storage& storage);

}  // namespace moldau::streams
