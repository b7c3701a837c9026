#include "admin/cli/io/io_line_editor.hpp"

#include <dlfcn.h>
#include <unistd.h>

#include <clocale>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "core/base/assert.hpp"

namespace moldau::cli::io {
namespace {

constexpr int history_entries_max = 1000;

// Readline's interface has no place for a callback's state.
line_editor::completer active_completer;
volatile std::sig_atomic_t is_line_cancelled = 0;

template <typename T>
T& editor_symbol(void* library, const char* name) {
  void* const address = dlsym(library, name);
  MOLDAU_ASSERT(address != nullptr);
  return *reinterpret_cast<T*>(address);
}

char* next_completion(const char* word, int index) {
  static std::vector<std::string> matches;
  if (index == 0) matches = active_completer(word);
  return index < std::ssize(matches) ? strdup(matches[static_cast<std::size_t>(index)].c_str()) : nullptr;
}

char* read_plain_line(const char* prompt) {
  tell(prompt);
  std::clearerr(stdin);
  std::string line;
  for (int letter = std::getchar(); letter != '\n'; letter = std::getchar()) {
    if (letter == EOF) return nullptr;
    line += static_cast<char>(letter);
  }
  return strdup(line.c_str());
}

}  // namespace

line_editor::line_editor(std::string_view history_name, completer complete) {
  MOLDAU_ASSERT(!active_completer);
  active_completer = std::move(complete);
  // Debian's name, and that of other systems.
  for (const char* const name : {"libedit.so.2", "libedit.so.0"}) {
    if (library_ == nullptr) library_ = dlopen(name, RTLD_NOW | RTLD_LOCAL);
  }
  if (library_ == nullptr) {
    note("install libedit for history and completion");
    return;
  }
  // In the locale "C", libedit drops every letter outside of ASCII.
  if (std::setlocale(LC_CTYPE, "C.UTF-8") == nullptr) std::setlocale(LC_CTYPE, "");
  editor_symbol<FILE*>(library_, "rl_outstream") = stderr;
  editor_symbol<const char*>(library_, "rl_basic_word_break_characters") = " \t\n,;()=<>+*/|";
  editor_symbol<decltype(&next_completion)>(library_, "rl_completion_entry_function") = next_completion;
  // Without this hook, libedit escapes the completions as file names.
  editor_symbol<char** (*)(const char*, int, int)>(
      library_, "rl_attempted_completion_function") = [](const char*, int, int) -> char** { return nullptr; };
  editor_symbol<void(int)>(library_, "stifle_history")(history_entries_max);
  if (const char* const home = std::getenv("HOME")) {
    history_path_ = std::string(home).append("/").append(history_name);
    editor_symbol<int(const char*)>(library_, "read_history")(history_path_.c_str());
  }
}

line_editor::~line_editor() {
  active_completer = nullptr;
}

result<std::string> line_editor::read(const char* prompt) {
  is_line_cancelled = 0;
  struct sigaction cancel = {};
  struct sigaction before = {};
  cancel.sa_handler = [](int) { is_line_cancelled = 1; };
  sigaction(SIGINT, &cancel, &before);
  const auto read_line =
      library_ != nullptr ? editor_symbol<char*(const char*)>(library_, "readline") : read_plain_line;
  const std::unique_ptr<char, decltype(&std::free)> line(read_line(prompt), std::free);
  sigaction(SIGINT, &before, nullptr);
  if (line && is_line_cancelled == 0) return line.get();
  tell("\n");
  return fail(is_line_cancelled != 0 ? errc::cancelled : errc::closed);
}

void line_editor::add_history(const std::string& entry) {
  if (library_ == nullptr) return;
  editor_symbol<int(const char*)>(library_, "add_history")(entry.c_str());
  // libedit makes the file private.
  if (!history_path_.empty()) editor_symbol<int(const char*)>(library_, "write_history")(history_path_.c_str());
}

bool reads_from_terminal() {
  return isatty(STDIN_FILENO) != 0;
}

bool writes_to_terminal() {
  return isatty(STDOUT_FILENO) != 0;
}

}  // namespace moldau::cli::io
