#pragma once

#include <map>
#include <stop_token>
#include <string>

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/topology/plan.hpp"

/// A new version of a program may drop or rename an internal topic. The input of the records that wait there has been
/// committed, so they would be lost.
namespace moldau::streams {

/// For `program_facts::written_topics`.
[[nodiscard]] std::vector<name_id> find_written_topics(const application_plan& plan, task_id task);

/// Whether the group's commits mention an internal topic that the plan lacks.
[[nodiscard]] bool mentions_abandoned_topics(const group_commits& commits, const application_plan& plan);

struct abandoned_records {
  /// A message about a topic with unread records, or empty. Watermarks and aborted records don't count.
  std::string unread = {};
  /// The same for a topic in which an open transaction may hide some.
  std::string hidden = {};
};

/// Errors: the brokers'.
[[nodiscard]] rt::task<result<abandoned_records>> find_abandoned_records(client::admin& admin,
                                                                         client::consumer_options reading,
                                                                         const application_plan& plan,
                                                                         std::stop_token stop);

}  // namespace moldau::streams
