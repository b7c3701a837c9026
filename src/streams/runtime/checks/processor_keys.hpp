#pragma once

#include <map>
#include <string>

#include "streams/runtime/services/thread_services.hpp"
#include "streams/state/storage.hpp"

namespace moldau::streams {

/// A processor may choose other keys for its store than those of its records, as when it remembers ids. Each task then
/// knows only its own partition's part. This warns if two tasks of the instance have such keys in common.
///
/// It reads only small stores, so call it after a task's first records too. `rows` has the task's stores by name.
void warn_of_shared_processor_keys(const thread_services& with, task_id task,
                                   const std::map<std::string, row_map*>& rows);

}  // namespace moldau::streams
