#include <fmt/format.h>

#include <string>
#include <string_view>

#include <CLI/CLI.hpp>

#include "admin/cli/io/io.hpp"
#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {
namespace {

/// One line of running text for roff.
std::string roff_text(std::string_view text) {
  // At the start of a line, a dot or an apostrophe would begin a request.
  std::string out = "\\&";
  for (const char c : text) {
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else {
      out += c == '\n' ? ' ' : c;
    }
  }
  return out;
}

std::string roff_options(const CLI::App& command) {
  std::string out;
  for (const CLI::Option* option : command.get_options()) {
    if (option == command.get_help_ptr() && command.get_parent() != nullptr) continue;
    std::string name = option->get_name(option->get_positional(), !option->get_positional());
    if (!option->get_positional() && option->get_items_expected_max() > 0) name += " VALUE";
    std::string about = option->get_description();
    if (!option->get_default_str().empty()) about += fmt::format(" (default: {})", option->get_default_str());
    if (!option->get_envname().empty()) about += fmt::format(" (environment: {})", option->get_envname());
    out += fmt::format(".TP\n.B {}\n{}\n", roff_text(name), roff_text(about));
  }
  return out;
}

std::string roff_commands(const CLI::App& parent, const std::string& path) {
  std::string out;
  for (const CLI::App* command : parent.get_subcommands([](const CLI::App*) { return true; })) {
    const std::string name = path + " " + command->get_name();
    out += fmt::format(".SS {}\n{}\n{}{}", roff_text(name), roff_text(command->get_description()),
                       roff_options(*command), roff_commands(*command, name));
  }
  return out;
}

std::string manual_page(const CLI::App& root, std::string_view version) {
  return fmt::format(
      ".TH MOLDAU 1 \"\" \"moldau {}\"\n"
      ".SH NAME\nmoldau \\- {}\n"
      ".SH SYNOPSIS\n.B moldau\n.RI [ options ] \" command \" [ arguments ]\n"
      ".SH OPTIONS\nThese go with every command.\n{}"
      ".SH COMMANDS\n{}"
      ".SH EXIT STATUS\n0 for success, 1 if something failed, 2 for a mistake in the command line or a configuration.\n"
      ".SH SEE ALSO\nThe guide, installed as share/doc/moldau/guide.\n",
      version, roff_text(root.get_description()), roff_options(root), roff_commands(root, "moldau"));
}

}  // namespace

void tree::add_manual() {
  add(app_, "manual", "Print the manual page; moldau manual | man -l - shows it", [this] {
    const auto written = io::write_out(manual_page(app_, given_.version));
    return written || written.error().code == errc::closed ? exit_ok : report(written.error());
  });
}

}  // namespace moldau::cli
