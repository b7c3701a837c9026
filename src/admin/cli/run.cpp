#include "admin/cli/run.hpp"

#include <fmt/format.h>

#include <csignal>
#include <system_error>

#include <CLI/CLI.hpp>

#include "admin/cli/context.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/parser/suggest.hpp"
#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {

namespace {

/// The subcommand as far as the words name one.
CLI::App& deepest(CLI::App& root) {
  CLI::App* at = &root;
  while (!at->get_subcommands().empty()) at = at->get_subcommands().back();
  return *at;
}

/// CLI11 reads "[a,b]" as the two values a and b, which would delete the wrong group. A null character, which no
/// argument contains, hides the closing bracket until the value has been stored.
constexpr char bracket_guard = '\0';

std::string without_bracket_guard(std::string word) {
  if (word.ends_with(bracket_guard)) word.pop_back();
  return word;
}

void remove_bracket_guards_from_values(CLI::App& command) {
  for (CLI::Option* option : command.get_options()) option->transform(without_bracket_guard);
  for (CLI::App* sub : command.get_subcommands([](const CLI::App*) { return true; }))
    remove_bracket_guards_from_values(*sub);
}

using option_variables = std::vector<std::pair<CLI::Option*, std::string>>;

/// CLI11 applies the environment to every command, and commands share their storage. So a variable would reach another
/// command's option, and overwrite the value from the command line. A command gets its variables back when it is
/// chosen.
void hide_variables_until_chosen(CLI::App& parent, option_variables& hidden) {
  for (CLI::App* command : parent.get_subcommands([](const CLI::App*) { return true; })) {
    option_variables own;
    for (CLI::Option* option : command->get_options()) {
      if (option->get_envname().empty()) continue;
      own.emplace_back(option, option->get_envname());
      hidden.push_back(own.back());
      option->envname("");
    }
    command->preparse_callback([own](std::size_t) {
      for (const auto& [option, name] : own) option->envname(name);
    });
    hide_variables_until_chosen(*command, hidden);
  }
}

void parse(CLI::App& root, const std::vector<const char*>& words) {
  // CLI11 takes them in reverse order, without the program's name.
  std::vector<std::string> arguments(words.rbegin(), words.rend());
  if (!arguments.empty()) arguments.pop_back();
  bool has_guards = false;
  for (std::string& argument : arguments) {
    if (!argument.ends_with(']')) continue;
    argument += bracket_guard;
    has_guards = true;
  }
  if (has_guards) remove_bracket_guards_from_values(root);
  option_variables hidden;
  hide_variables_until_chosen(root, hidden);
  root.parse(std::move(arguments));
  // The manual lists the variables of all commands.
  for (const auto& [option, name] : hidden) option->envname(name);
}

/// What was probably meant by the first word that nothing takes.
std::string suggestion(CLI::App& root) {
  const auto left = root.remaining(true);
  if (left.empty()) return {};
  const std::string word = without_bracket_guard(left.front().substr(0, left.front().find('=')));
  CLI::App& at = deepest(root);
  std::vector<std::string> names;
  if (word.starts_with('-')) {
    for (const CLI::App* app : {&at, &root}) {
      for (const CLI::Option* option : app->get_options()) {
        for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
      }
    }
  } else {
    for (const CLI::App* sub : at.get_subcommands([](const CLI::App*) { return true; }))
      names.push_back(sub->get_name());
  }
  if (names.empty()) {
    const bool wants_topic = at.get_option_no_throw("--topic") != nullptr;
    return fmt::format("unexpected word '{}'{}", word, wants_topic ? "; a topic goes with --topic" : "");
  }
  const std::string near = nearest(word, names);
  return fmt::format("there is no {} '{}'{}", word.starts_with('-') ? "option" : "command", word,
                     near.empty() ? "" : fmt::format("; did you mean '{}'?", near));
}

/// `help topic` is `topic --help`, and `version` is `--version`.
std::vector<const char*> spelt_out(int argc, char** argv) {
  std::vector<const char*> words(argv, argv + argc);
  const std::string_view first = argc > 1 ? words[1] : "";
  if (first == "help") {
    words.erase(words.begin() + 1);
    words.push_back("--help");
  } else if (first == "version" && argc == 2) {
    words[1] = "--version";
  }
  return words;
}

/// Says so if the words name a command that the program lacks for now.
bool refuses_command(tree& commands) {
  const auto left = commands.app().remaining();
  if (commands.refusal().empty() || !commands.app().get_subcommands().empty()) return false;
  if (left.empty() || left.front().starts_with('-')) return false;
  io::tell(fmt::format("moldau: the command '{}' {}\n", without_bracket_guard(left.front()), commands.refusal()));
  return true;
}

int wrong(CLI::App& root, const CLI::ParseError& why) {
  const std::string nearer = suggestion(root);
  CLI::App& at = deepest(root);
  // A bare `moldau` or `moldau topic` asks which commands there are.
  if (nearer.empty() && at.get_require_subcommand_min() > 0 &&
      dynamic_cast<const CLI::RequiredError*>(&why) != nullptr) {
    io::tell(root.help());
    return exit_usage;
  }
  std::string path = at.get_name();
  for (const CLI::App* up = at.get_parent(); up != nullptr; up = up->get_parent()) path = up->get_name() + " " + path;
  io::tell(fmt::format("moldau: {}\n  '{} --help' shows the usage\n", nearer.empty() ? why.what() : nearer, path));
  return exit_usage;
}

}  // namespace

int run(int argc, char** argv, const hooks& given) {
  // A reader that goes away is an error of a write, not the end of the process.
  std::signal(SIGPIPE, SIG_IGN);
  tree commands(given);
  const auto words = spelt_out(argc, argv);
  try {
    parse(commands.app(), words);
  } catch (const CLI::Success& done) {
    // --help and --version.
    if (refuses_command(commands)) return exit_failed;
    return commands.app().exit(done);
  } catch (const CLI::ParseError& why) {
    return refuses_command(commands) ? exit_failed : wrong(commands.app(), why);
  }
  int code = exit_ok;
  try {
    code = commands.run_chosen();
  } catch (const std::system_error& why) {
    // fmt::print's, if it is the output's.
    const auto flushed = io::flush_out();
    if (flushed) throw;
    if (why.code() == std::errc::broken_pipe) return exit_ok;
    return report({errc::io_error, fmt::format("the output can't be written: {}", why.code().message())});
  }
  const auto flushed = io::flush_out();
  // A reader such as `head` that has seen enough is no failure; one that the command met was told by it.
  if (flushed || flushed.error().code == errc::closed || code != exit_ok) return code;
  return report(flushed.error());
}

}  // namespace moldau::cli
