#include "admin/cli/sql/sql_shell.hpp"

#include <utility>
#include <vector>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_line_editor.hpp"
#include "admin/cli/text/table.hpp"
#include "sql/query/names.hpp"

namespace moldau::cli {
namespace {

constexpr std::string_view sql_shell_help =
    "End each statement with a semicolon. Try SHOW TABLES; or DESCRIBE topic; or FROM tail('topic', 10);\n"
    "SET sample_all = true; and SET skip_bad_records = true; turn on the options of these names.\n"
    "Tab completes a name, Ctrl-C stops a query, and Ctrl-D leaves.\n";

std::vector<std::string> complete_sql_word(const std::set<std::string>& words, std::string_view typed) {
  const bool has_quote = typed.starts_with('\'') || typed.starts_with('"');
  const std::string_view prefix = typed.substr(has_quote ? 1 : 0);
  std::vector<std::string> matches;
  for (const std::string& word : words) {
    if (word.starts_with(prefix) && printable(word) == word) matches.push_back(word);
  }
  if (matches.empty()) {
    // Keywords, which are listed in capitals.
    for (const std::string& word : words) {
      if (sql::fold_case(word).starts_with(prefix) && printable(word) == word) matches.push_back(sql::fold_case(word));
    }
  }
  for (std::string& match : matches) {
    if (has_quote) {
      match = sql::enclose(match, typed.front());
    } else if (matches.size() == 1 && match.find_first_of("- @") != std::string::npos) {
      match = sql::quote_name(match);
    }
  }
  return matches;
}

}  // namespace

void run_sql_shell(sql::session& session, std::set<std::string> words,
                   const std::function<void(const std::string&)>& run) {
  io::line_editor editor(".moldau_sql_history",
                         [&](std::string_view typed) { return complete_sql_word(words, typed); });
  io::tell(sql_shell_help);
  std::string text;
  while (true) {
    const auto line = editor.read(text.empty() ? "sql> " : "...> ");
    if (!line && line.error().code == errc::closed) return;
    if (!line) text.clear();
    if (!line || (text.empty() && line->empty())) continue;
    text += (text.empty() ? "" : "\n") + *line;
    const std::string command = sql::fold_case(text.substr(0, text.find_last_not_of("; ") + 1));
    if (command == "exit" || command == "quit" || command == "\\q" || command == ".quit") return;
    if (command == "help") {
      io::tell(sql_shell_help);
      text.clear();
    } else if (session.is_complete(text)) {
      editor.add_history(text);
      run(std::exchange(text, {}));
      words.insert(session.seen_columns().begin(), session.seen_columns().end());
    }
  }
}

}  // namespace moldau::cli
