#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "streams/runtime/live/task_set.hpp"

namespace moldau::streams {

/// Keeps track of the topics that the sources' patterns match, for one stream thread. It lists the cluster's topics
/// every `metadata.max.age.ms`. It checks the thread's own topics more often, since a deleted one holds up commits.
/// A topic that is created again counts as deleted until the thread has given up its partitions.
class pattern_watcher {
 public:
  /// `on_change` is called when the matching topics have changed.
  pattern_watcher(thread_services& with, task_set& tasks, client::admin& admin, std::function<void()> on_change);

  /// Runs until `stop`; returns at once for a topology without patterns.
  rt::task<void> run();
  void stop();
  /// Errors: the application must stop.
  [[nodiscard]] result<void> status() const;
  void list_soon();

  /// Whether the matching topics have changed since `take_topics`.
  [[nodiscard]] bool has_changed() const { return has_changed_; }
  [[nodiscard]] std::vector<std::string> take_topics();
  /// For a topic that the thread has been assigned: whether it was read by pattern and has been deleted.
  [[nodiscard]] bool has_vanished(const std::string& topic) const {
    return !with_.plan.inputs.contains(topic) && !matching_.contains(topic);
  }
  /// Errors: `errc::unknown_topic_or_partition` if one of them has been deleted; the brokers'.
  rt::task<result<void>> check_exist(std::set<std::string> topics);
  /// The same for the topics of the thread's tasks. `has_vanished` has the result.
  rt::task<void> check_own_topics();

 private:
  rt::task<result<void>> list();
  [[nodiscard]] std::set<std::string> own_topics() const;
  void set_matching(std::map<std::string, topic_id> topics);

  thread_services& with_;
  task_set& tasks_;
  client::admin& admin_;
  std::function<void()> on_change_;
  std::stop_source stopping_;
  rt::event wake_;
  /// An id is zero until it is known.
  std::map<std::string, topic_id> matching_;
  bool has_changed_ = false;
  rt::time_point list_at_{};
  std::optional<error> failure_;
};

}  // namespace moldau::streams
