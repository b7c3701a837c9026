#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::cli::io {

/// Reads a terminal's lines with history and completion. Only one may exist at a time.
///
/// It loads the system's libedit, so that a broker needn't have it. Without that library, it says so and reads plain
/// lines.
class line_editor {
 public:
  /// Returns the replacements for the word before the cursor.
  using completer = std::function<std::vector<std::string>(std::string_view word)>;

  /// The history is the file `history_name` in the user's home folder.
  line_editor(std::string_view history_name, completer complete);
  line_editor(const line_editor&) = delete;
  line_editor& operator=(const line_editor&) = delete;
  ~line_editor();

  /// Errors: `cancelled` at Ctrl-C, and `closed` at the end of the input. All other threads must block SIGINT.
  [[nodiscard]] result<std::string> read(const char* prompt);
  void add_history(const std::string& entry);

 private:
  void* library_ = nullptr;
  std::string history_path_;
};

[[nodiscard]] bool reads_from_terminal();
[[nodiscard]] bool writes_to_terminal();

}  // namespace moldau::cli::io
