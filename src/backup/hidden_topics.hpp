#pragma once

#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "backup/topic_choice.hpp"
#include "backup/workers.hpp"

/// Finds the topics that a user may not describe. Brokers leave them out of their lists of topics, but not out of their
/// log directories, which a user with `Describe` on the cluster may list.
namespace moldau::backup {

inline constexpr std::chrono::seconds log_dirs_timeout(10);

/// Without the brokers' own topics.
[[nodiscard]] std::set<std::string> topics_in_log_dirs(
    const client::outcomes<broker_id, std::vector<client::described_log_dir>>& described);

/// The names, in quotes, of the topics whose description was refused for a lack of rights.
[[nodiscard]] std::vector<std::string> name_refused_topics(
    const client::outcomes<std::string, client::described_topic>& described);

/// The chosen topics that are hidden, in quotes. Errors: `cluster_authorization_failed` if the user may not ask.
[[nodiscard]] result<std::vector<std::string>> find_hidden_topics(const surroundings& with, const topic_choice& chosen);

}  // namespace moldau::backup
