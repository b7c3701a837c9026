#pragma once

#include <functional>
#include <map>
#include <string>

#include "admin/mirror/site.hpp"
#include "admin/mirror/state.hpp"
#include "core/rt/event.hpp"

namespace moldau::mirror {

/// Reads and writes a cluster's state topic. A write succeeds only if its author has read all earlier ones.
class state_log {
 public:
  explicit state_log(site& at) : site_(at) {}

  [[nodiscard]] const stored_state& state() const { return state_; }
  /// As the last `create` or `catch_up` found it.
  [[nodiscard]] bool exists() const { return exists_; }
  /// Creates the topic unless it exists. If it was deleted, the next read writes the known records back. Errors:
  /// `unsupported_version` if the cluster can't hold mirrored topics.
  [[nodiscard]] rt::task<result<void>> create();
  /// Reads up to the end. Without the topic, the state is empty.
  [[nodiscard]] rt::task<result<void>> catch_up();

  using author = std::function<result<void>(const stored_state&, state_changes&)>;
  /// Calls `make` with the newest state, and again if another write came first. An error of `make` ends the write.
  [[nodiscard]] rt::task<result<void>> write(author make);
  /// Runs before each write's author, and may refuse it.
  void set_guard(std::function<result<void>(const stored_state&)> guard) { guard_ = std::move(guard); }

 private:
  rt::task<result<void>> run_alone(rt::task<result<void>> work);
  rt::task<result<void>> read_to_end();
  rt::task<result<void>> read_new_records();
  result<void> apply(const std::string& key, const std::optional<std::string>& value);
  rt::task<result<void>> write_with_retries(author make);
  rt::task<result<void>> append(const state_changes& changes);

  site& site_;
  stored_state state_;
  /// The state as it is stored, and as a deleted topic had it.
  std::map<std::string, std::string> records_;
  std::map<std::string, std::string> lost_records_;
  std::function<result<void>(const stored_state&)> guard_;
  offset end_{0};
  bool exists_ = false;
  bool is_busy_ = false;
  rt::event idle_;
};

}  // namespace moldau::mirror
