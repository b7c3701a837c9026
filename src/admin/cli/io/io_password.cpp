#include "admin/cli/io/io_password.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include "admin/cli/io/io.hpp"

namespace moldau::cli::io {
namespace {

std::string prompt_without_echo(const std::string& prompt) {
  const char* typed = ::getpass(prompt.c_str());
  return typed == nullptr ? "" : typed;
}

}  // namespace

result<std::string> read_password(const std::string& path, std::string_view user) {
  std::string password;
  if (path == "-" && ::isatty(STDIN_FILENO) == 1) {
    password = prompt_without_echo(fmt::format("New password for {}: ", user));
    if (prompt_without_echo("Repeat it: ") != password) return fail(errc::invalid_argument, "the passwords differ");
  } else {
    MOLDAU_TRY_ASSIGN(const auto lines, open_input(path, content::text));
    MOLDAU_TRY(lines->next('\n', password));
    for (std::string more;;) {
      MOLDAU_TRY_ASSIGN(const bool has_more, lines->next('\n', more));
      if (!has_more) break;
      if (!more.empty()) return fail(errc::invalid_argument, "the password must be a single line");
    }
  }
  if (password.empty()) {
    return fail(errc::invalid_argument, "the password is empty: give it on standard input, or with --password-file");
  }
  return password;
}

}  // namespace moldau::cli::io
