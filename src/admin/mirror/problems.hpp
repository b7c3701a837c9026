#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "admin/copy/messages.hpp"
#include "admin/mirror/site.hpp"

namespace moldau::mirror {

/// Keeps a running mirror's problems by subject. Logs one when it begins or changes, and when it ends.
inline void update_problem(std::map<std::string, std::string>& problems, const std::string& subject,
                           const result<void>& outcome, const note_sink& note) {
  if (outcome) {
    if (problems.erase(subject) > 0) note(subject + ": the problem is over");
  } else if (std::exchange(problems[subject], outcome.error().message) != outcome.error().message) {
    note(subject + ": " + outcome.error().message);
  }
}

/// The end of a single run that has left something out.
[[nodiscard]] inline result<void> fail_as_incomplete(const std::vector<std::string>& problems) {
  return fail(errc::unknown_server_error, "the copy is incomplete: " + copy::join_some(problems, "; "));
}

}  // namespace moldau::mirror
