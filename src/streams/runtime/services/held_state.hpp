#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "streams/runtime/services/group_layout.hpp"
#include "streams/runtime/services/key_check.hpp"
#include "streams/runtime/services/key_placement.hpp"
#include "streams/topology/task_id.hpp"

namespace moldau::streams {

/// The state that an instance has of one task.
struct held_task {
  /// The sum of the stores' changelog offsets.
  std::int64_t offset_sum = 0;
  /// The task runs here, or was taken over with a standby that had caught up.
  bool is_current = false;
};

/// The tasks of which an instance has state. The group's leader assigns by it, and unused folders are deleted by it.
/// Shared by the stream threads; any thread.
class held_state {
 public:
  explicit held_state(uuid process) : process_(process) {}

  [[nodiscard]] uuid process() const { return process_; }
  void set(task_id task, std::int64_t offset_sum, bool is_current = false) {
    const std::lock_guard held(mutex_);
    tasks_[task] = {.offset_sum = offset_sum, .is_current = is_current};
  }
  /// Leaves `is_current` as it is.
  void set_offset_sum(task_id task, std::int64_t offset_sum) {
    const std::lock_guard held(mutex_);
    tasks_[task].offset_sum = offset_sum;
  }
  void remove(task_id task) {
    const std::lock_guard held(mutex_);
    tasks_.erase(task);
  }
  [[nodiscard]] std::map<task_id, held_task> tasks() const {
    const std::lock_guard held(mutex_);
    return tasks_;
  }

  /// A thread has been assigned the task.
  void claim(task_id task) {
    const std::lock_guard held(mutex_);
    ++uses_[task].threads;
  }
  void release(task_id task, rt::time_point now) {
    const std::lock_guard held(mutex_);
    use& known = uses_[task];
    --known.threads;
    known.released = now;
  }
  [[nodiscard]] bool is_claimed(task_id task) const {
    const std::lock_guard held(mutex_);
    const auto known = uses_.find(task);
    return known != uses_.end() && known->second.threads > 0;
  }
  /// Fails while a thread of this instance has the task, or a standby of it.
  [[nodiscard]] bool try_claim_standby(task_id task) {
    const std::lock_guard held(mutex_);
    use& known = uses_[task];
    return known.threads == 0 && !std::exchange(known.has_standby, true);
  }
  void release_standby(task_id task, rt::time_point now) {
    const std::lock_guard held(mutex_);
    use& known = uses_[task];
    known.has_standby = false;
    known.released = now;
  }
  /// Tasks with state that no thread has had since `time`.
  [[nodiscard]] std::vector<task_id> unused_since(rt::time_point time) const {
    const std::lock_guard held(mutex_);
    std::vector<task_id> out;
    for (const auto& [task, state] : tasks_) {
      const auto known = uses_.find(task);
      const use last = known == uses_.end() ? use{.released = time} : known->second;
      if (last.threads == 0 && !last.has_standby && last.released <= time) out.push_back(task);
    }
    return out;
  }

  /// As of the last rebalance. Null before the first one, and while the leader is of a version that sends no layout.
  [[nodiscard]] std::shared_ptr<const group_layout> layout() const {
    const std::lock_guard held(mutex_);
    return layout_;
  }
  void set_layout(std::shared_ptr<const group_layout> layout) {
    const std::lock_guard held(mutex_);
    layout_ = std::move(layout);
  }

  /// The topic has keys in other partitions than Java's partitioner would choose.
  void note_misplaced_keys(std::int32_t subtopology, const std::string& topic) {
    const std::lock_guard held(mutex_);
    misplaced_.try_emplace(subtopology, topic);
  }
  /// Such a topic of the sub-topology, for a warning. Empty if there is none, or if it has been taken before.
  [[nodiscard]] std::string take_misplaced_topic(std::int32_t subtopology) {
    const std::lock_guard held(mutex_);
    const auto found = misplaced_.find(subtopology);
    return found == misplaced_.end() ? std::string() : std::exchange(found->second, {});
  }
  [[nodiscard]] key_placements& placements() { return placements_; }
  [[nodiscard]] known_keys& keys() { return keys_; }

 private:
  struct use {
    /// Two for a moment, if a thread hears late that it has lost the task.
    int threads = 0;
    bool has_standby = false;
    rt::time_point released{};
  };

  uuid process_;
  mutable std::mutex mutex_;
  std::map<task_id, held_task> tasks_;
  std::map<task_id, use> uses_;
  std::shared_ptr<const group_layout> layout_;
  std::map<std::int32_t, std::string> misplaced_;
  key_placements placements_;
  known_keys keys_;
};

}  // namespace moldau::streams
