#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>

#include "core/rt/event.hpp"
#include "sql/serve/copy/commit_history.hpp"
#include "sql/views/runner/offsets.hpp"

namespace moldau::serve {

/// A place that a copy must reach. By default, any will do.
struct topic_ends {
  /// A copy of an earlier topic of this name may have higher offsets.
  std::string topic_id = {};
  views::positions offsets = {};
};

struct table_state {
  /// Null for a topic without current rows, which queries read directly.
  std::shared_ptr<const table_copy> copy = {};
  /// Says why the rows may be out of date. Null if nothing is known against them.
  std::shared_ptr<const std::string> warning = {};
  /// Only for a view without a key: its last rows, which only subscribers read.
  std::shared_ptr<const table_copy> recent_rows = {};

  /// The copy that follows the topic, or null.
  [[nodiscard]] const std::shared_ptr<const table_copy>& followed() const { return copy ? copy : recent_rows; }
};

/// A topic that somebody has asked for. Its follower writes, and any thread reads.
class served_table {
 public:
  /// `notify` is called on the follower's thread after each change.
  served_table(std::string name, std::function<void()> notify) : name_(std::move(name)), notify_(std::move(notify)) {}

  [[nodiscard]] const std::string& name() const { return name_; }

  /// Nothing while it loads for the first time, or has yet to read up to `ends`. An error is final.
  [[nodiscard]] std::optional<result<table_state>> state(const topic_ends& ends = {}) const;
  /// Blocks until `state` has an answer. Errors: also `cancelled`.
  [[nodiscard]] result<table_state> await_state(const topic_ends& ends, const std::stop_token& until) const;

  /// The copy has all records before `reached`. It is null for a topic that needs none.
  void publish(std::shared_ptr<const table_copy> copy, views::positions reached);
  void fail(error why);
  /// The copy has every record that existed at this time.
  void note_current(std::int64_t time_ms) { current_ms_ = time_ms; }
  /// The reason why the copy isn't following, until it publishes again.
  void note_problem(std::string sentence);
  /// A doubt about the topic's own rows, such as a paused view. Empty for none.
  void note_warning(std::string sentence);
  /// Call it every second, because a follower that waits for a broker says nothing.
  void update_warning(std::int64_t now_ms);

  /// Ends the follower.
  std::stop_source stop;
  /// Only for the service's core, which notifies it after changes and every second.
  rt::event changed;
  /// Set by each request, and cleared when the registry looks for unused tables.
  std::atomic<bool> is_used = true;

 private:
  [[nodiscard]] std::optional<result<table_state>> read_state(const topic_ends& ends) const;

  const std::string name_;
  const std::function<void()> notify_;
  std::atomic<std::int64_t> current_ms_ = 0;
  mutable std::mutex mutex_;
  mutable std::condition_variable_any updated_;
  std::optional<result<table_state>> state_;
  views::positions reached_;
  std::string problem_;
  std::string topic_warning_;
};

}  // namespace moldau::serve
