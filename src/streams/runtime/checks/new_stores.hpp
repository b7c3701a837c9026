#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/streams/application.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {

/// The topics among `topology_parts::input_copies` that have been read directly so far, by steps with windows. A step's
/// times are committed with its task's input, so they would be lost if a repartition topic came in between.
[[nodiscard]] std::vector<std::string> find_copies_that_reopen_windows(const application_plan& plan,
                                                                       const group_commits& commits);

/// Warns of stores that this version of the program has added, and whose input an earlier one has already read.
/// `existing_topics` are the internal topics from before this start.
/// Errors: `errc::invalid_argument` if such a store has only got another number in its default name.
[[nodiscard]] result<void> check_new_stores(const application_plan& plan, const application_options& options,
                                            const group_commits& commits, const std::set<std::string>& existing_topics);

}  // namespace moldau::streams
