#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "connect/tasks/status.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/core/result.hpp"

namespace moldau::connect {

/// How a source wants a topic to be made (`topic.creation.*`): by the first group whose expressions match its name, or
/// as the default group says. Nothing if it leaves that to the brokers.
/// Errors: `errc::invalid_argument` for an expression that is none.
[[nodiscard]] result<std::optional<client::new_topic>> topic_to_make(const properties& connector,
                                                                     const std::string& name);

/// Creates the topic unless it exists: an existing topic needs no right to create topics. Returns whether it
/// has created the topic. Blocks the task's thread.
[[nodiscard]] result<bool> ensure_topic(const environment& env, task_status& status, const client::new_topic& wanted);

/// The names that a pattern in Java's syntax matches completely. Errors: `errc::invalid_argument`.
[[nodiscard]] result<std::vector<std::string>> matching_topics(std::string_view pattern,
                                                               std::vector<std::string> names);

}  // namespace moldau::connect
