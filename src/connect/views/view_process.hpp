#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "connect/worker_config.hpp"

namespace moldau::connect {

/// The program `moldau-view` as a child, with a socket for lines of text. Its calls block.
class view_process {
 public:
  view_process() = default;
  view_process(const view_process&) = delete;
  view_process& operator=(const view_process&) = delete;
  /// Kills the child if it still runs.
  ~view_process();

  [[nodiscard]] result<void> start(const std::string& request);
  /// The lines that arrive within the timeout; nothing once the child has ended.
  [[nodiscard]] std::optional<std::vector<std::string>> read_lines(int timeout_ms);
  void request_stop(bool is_pause, bool is_deletion) const;
  /// Kills the child if it still runs, and says how it ended: "was ended by signal 9".
  std::string reap();

 private:
  int process_ = 0;
  int channel_ = -1;
  std::string received_;
};

/// Returns the folder for a view's local state, and creates its parent.
[[nodiscard]] result<std::string> prepare_view_folder(const worker_config& worker, std::string_view view);
void remove_view_folder(const std::string& folder);

}  // namespace moldau::connect
