#pragma once

#include <map>
#include <stop_token>
#include <string>

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/commit/offset_metadata.hpp"
#include "streams/topology/plan.hpp"

/// A new version of a program may drop or rename an internal topic. The input of the records that wait there has been
/// committed, so they would be lost.
namespace moldau::streams {

/// Adds to a commit the internal topics that the task writes, because their readers may never have committed.
void add_written_topics(const application_plan& plan, task_id task, store_formats& to_commit);
[[nodiscard]] bool mentions_written_topic(const store_formats& committed, const std::string& topic);

/// Whether the group's commits mention an internal topic that the plan lacks.
[[nodiscard]] bool mentions_abandoned_topics(const std::map<topic_partition, client::committed_offset>& commits,
                                             const application_plan& plan);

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
