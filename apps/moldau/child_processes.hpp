#pragma once

#include <sys/types.h>

#include <array>
#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::app {

/// Runs commands of this program as child processes, which never outlive it. Create it before any thread, because it
/// takes over SIGINT, SIGTERM, SIGHUP and SIGCHLD.
class child_processes {
 public:
  /// Each handler may start and stop children.
  struct handlers {
    /// A line of a child's standard output. Lines of standard error are printed behind the child's name.
    std::function<void(const std::string& name, std::string_view line)> on_line;
    /// `status` is that of `waitpid`.
    std::function<void(const std::string& name, int status)> on_exit;
    std::function<void()> on_interrupt;
  };

  explicit child_processes(handlers given);
  child_processes(const child_processes&) = delete;
  child_processes& operator=(const child_processes&) = delete;
  ~child_processes();

  /// `arguments` follow the program's name.
  [[nodiscard]] result<void> start(std::string name, std::vector<std::string> arguments);
  /// Sends SIGTERM to the child, if it runs.
  void stop(std::string_view name);
  void stop_all();
  [[nodiscard]] std::size_t running() const;
  /// Calls the handlers until every child has ended.
  void run();

 private:
  struct output {
    int descriptor = -1;
    std::string unfinished_line;
  };
  struct child {
    std::string name;
    pid_t process = -1;
    /// Standard output and standard error.
    std::array<output, 2> outputs;
  };

  void read_lines(child& from, std::size_t stream);
  void report_exits();

  handlers handlers_;
  int signals_ = -1;
  std::deque<child> children_;
};

}  // namespace moldau::app
