#include "admin/cli/parser/completion.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include <CLI/CLI.hpp>

#include "admin/cli/context.hpp"

namespace moldau::cli {

namespace {

/// A command or an option.
struct word {
  std::string name;
  std::string what;
  /// What an option takes, with spaces between, where that is one of a few.
  std::string choices = {};
};

/// One command with what can follow it.
struct node {
  std::string path;
  std::vector<word> commands = {};
  std::vector<word> options = {};
  /// For the word right behind the command.
  std::string choices = {};
  bool takes_files = false;
};

/// The help shows them behind the type, and CLI11 has no other way to ask for them: "TEXT:{table,json}".
std::string choices_of(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  const std::size_t begin = type.find(":{");
  if (begin == std::string::npos) return {};
  std::string out = type.substr(begin + 2, type.find('}') - begin - 2);
  std::ranges::replace(out, ',', ' ');
  return out;
}

void add_options(const CLI::App& app, node& to) {
  for (const CLI::Option* option : app.get_options()) {
    const std::string choices = choices_of(*option);
    // No command has them further behind.
    if (option->get_positional() && to.choices.empty()) to.choices = choices;
    if (option->get_name() == "file" || option->get_name() == "path") to.takes_files = true;
    for (const std::string& name : option->get_lnames()) {
      to.options.push_back({"--" + name, option->get_description(), choices});
    }
    for (const std::string& name : option->get_snames()) {
      to.options.push_back({"-" + name, option->get_description(), choices});
    }
  }
}

void collect(CLI::App& app, const std::string& path, const std::vector<word>& inherited, std::vector<node>& into) {
  node here{.path = path};
  add_options(app, here);
  // Options of the root may stand anywhere.
  for (const word& option : inherited) {
    if (std::ranges::find(here.options, option.name, &word::name) == here.options.end()) here.options.push_back(option);
  }
  const auto subcommands = app.get_subcommands([](const CLI::App*) { return true; });
  for (const CLI::App* sub : subcommands) here.commands.push_back({sub->get_name(), sub->get_description()});
  into.push_back(std::move(here));
  for (CLI::App* sub : subcommands) collect(*sub, path + " " + sub->get_name(), inherited, into);
}

std::string names(const std::vector<word>& of) {
  std::string out;
  for (const word& one : of) out += (out.empty() ? "" : " ") + one.name;
  return out;
}

std::string last_word(const std::string& path) {
  return path.substr(path.rfind(' ') + 1);
}

std::string shell_quoted(const std::string& text) {
  std::string out = "'";
  for (const char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

/// For bash and zsh: the choices by the command and the word before the cursor.
std::string choice_cases(const std::vector<node>& nodes) {
  std::string out;
  for (const node& n : nodes) {
    const auto add = [&](const std::string& before, const std::string& choices) {
      if (choices.empty()) return;
      out += fmt::format("    {}) choices={} ;;\n", shell_quoted(n.path + " " + before), shell_quoted(choices));
    };
    add(last_word(n.path), n.choices);
    for (const word& option : n.options) add(option.name, option.choices);
  }
  return out;
}

std::string bash(const std::vector<node>& nodes) {
  std::string out =
      "_moldau() {\n"
      "  local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]} path=moldau word commands "
      "options choices files i\n"
      // "--output=js" comes as three words.
      "  if [[ $current == = ]]; then\n"
      "    current=\n"
      "  elif [[ $previous == = ]]; then\n"
      "    previous=${COMP_WORDS[COMP_CWORD - 2]}\n"
      "  fi\n"
      "  for ((i = 1; i < COMP_CWORD; i++)); do\n"
      "    word=${COMP_WORDS[i]}\n"
      "    case \"$path $word\" in\n";
  for (const node& n : nodes) {
    if (n.path != "moldau") out += fmt::format("      {}) path={} ;;\n", shell_quoted(n.path), shell_quoted(n.path));
  }
  out +=
      "    esac\n"
      "  done\n"
      "  case \"$path\" in\n";
  for (const node& n : nodes) {
    out += fmt::format("    {}) commands={} options={} files={} ;;\n", shell_quoted(n.path),
                       shell_quoted(names(n.commands)), shell_quoted(names(n.options)), n.takes_files ? "1" : "");
  }
  out +=
      "  esac\n"
      "  case \"$path $previous\" in\n";
  out += choice_cases(nodes);
  out +=
      "  esac\n"
      "  if [[ $current == -* ]]; then\n"
      "    COMPREPLY=($(compgen -W \"$options\" -- \"$current\"))\n"
      "  elif [[ -n $choices ]]; then\n"
      "    COMPREPLY=($(compgen -W \"$choices\" -- \"$current\"))\n"
      "  elif [[ -n $commands ]]; then\n"
      "    COMPREPLY=($(compgen -W \"$commands\" -- \"$current\"))\n"
      "  elif [[ -n $files ]]; then\n"
      // Only here: a command that is a folder's name as well would get a slash.
      "    compopt -o filenames\n"
      "    COMPREPLY=($(compgen -f -- \"$current\"))\n"
      "  fi\n"
      "}\n"
      "complete -F _moldau moldau\n";
  return out;
}

std::string zsh(const std::vector<node>& nodes) {
  // Not `path`, which is zsh's own for $PATH.
  std::string out =
      "#compdef moldau\n"
      "_moldau() {\n"
      "  local place=moldau word choices files i\n"
      "  local -a commands options\n"
      "  for ((i = 2; i < CURRENT; i++)); do\n"
      "    word=${words[i]}\n"
      "    case \"$place $word\" in\n";
  for (const node& n : nodes) {
    if (n.path != "moldau") out += fmt::format("      {}) place={} ;;\n", shell_quoted(n.path), shell_quoted(n.path));
  }
  out +=
      "    esac\n"
      "  done\n"
      "  case \"$place\" in\n";
  const auto list = [](const std::vector<word>& of) {
    std::string text;
    for (const word& one : of) {
      std::string entry = one.name + ":";
      for (const char c : one.what) entry += c == ':' ? std::string("\\:") : std::string(1, c);
      text += (text.empty() ? "" : " ") + shell_quoted(entry);
    }
    return text;
  };
  for (const node& n : nodes) {
    out += fmt::format("    {})\n      commands=({})\n      options=({})\n      files={}\n      ;;\n",
                       shell_quoted(n.path), list(n.commands), list(n.options), n.takes_files ? "1" : "");
  }
  out +=
      "  esac\n"
      "  case \"$place ${words[CURRENT - 1]}\" in\n";
  out += choice_cases(nodes);
  out +=
      "  esac\n"
      "  if [[ ${words[CURRENT]} == -* ]]; then\n"
      "    _describe option options\n"
      "  elif [[ -n $choices ]]; then\n"
      "    compadd -- ${=choices}\n"
      "  elif (( ${#commands} )); then\n"
      "    _describe command commands\n"
      "  elif [[ -n $files ]]; then\n"
      "    _files\n"
      "  fi\n"
      "}\n"
      "compdef _moldau moldau\n";
  return out;
}

std::string fish(const std::vector<node>& nodes) {
  std::string out =
      "function __moldau_path\n"
      "  set -l path moldau\n"
      "  for word in (commandline -opc)[2..-1]\n"
      "    switch \"$path $word\"\n";
  for (const node& n : nodes) {
    if (n.path != "moldau")
      out += fmt::format("      case {}\n        set path {}\n", shell_quoted(n.path), shell_quoted(n.path));
  }
  out +=
      "    end\n"
      "  end\n"
      "  echo $path\n"
      "end\n";
  for (const node& n : nodes) {
    const std::string when = shell_quoted(fmt::format("test (__moldau_path) = \"{}\"", n.path));
    if (!n.takes_files) out += fmt::format("complete -c moldau -f -n {}\n", when);
    for (const word& one : n.commands) {
      out += fmt::format("complete -c moldau -f -n {} -a {} -d {}\n", when, shell_quoted(one.name),
                         shell_quoted(one.what));
    }
    if (!n.choices.empty()) {
      const std::string right_behind =
          fmt::format("test (__moldau_path)\" \"(commandline -opc)[-1] = \"{} {}\"", n.path, last_word(n.path));
      out += fmt::format("complete -c moldau -f -n {} -a {}\n", shell_quoted(right_behind), shell_quoted(n.choices));
    }
    for (const word& option : n.options) {
      const bool is_long = option.name.starts_with("--");
      out += fmt::format("complete -c moldau -n {} {} {} -d {}{}\n", when, is_long ? "-l" : "-s",
                         option.name.substr(is_long ? 2 : 1), shell_quoted(option.what),
                         option.choices.empty() ? "" : " -x -a " + shell_quoted(option.choices));
    }
  }
  return out;
}

}  // namespace

std::string completion_script(CLI::App& root, const std::string& shell) {
  node top;
  add_options(root, top);
  std::vector<node> nodes;
  collect(root, "moldau", top.options, nodes);
  if (shell == "zsh") return zsh(nodes);
  if (shell == "fish") return fish(nodes);
  return bash(nodes);
}

int print_completion(CLI::App& root, const std::string& shell) {
  fmt::print("{}", completion_script(root, shell));
  return exit_ok;
}

}  // namespace moldau::cli
