#include "image_start.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/cli/io/io_systemd.hpp"
#include "start.hpp"

namespace moldau::app {
namespace {

/// Such a node must find its data where it has always been. The image's working folder is /.
bool has_own_data_folder(const cli::start_arguments& options) {
  std::error_code ignored;
  return options.overrides.contains("log.dirs") || options.overrides.contains("log.dir") ||
         std::filesystem::current_path(ignored) != "/" || std::filesystem::exists("/moldau-data", ignored);
}

}  // namespace

int start_or_run_image_script(const cli::start_arguments& options) {
  const char* const script = std::getenv("MOLDAU_CONTAINER_SCRIPT");
  if (script == nullptr || options.file || options.nodes > 0 || has_own_data_folder(options)) return start(options);
  std::vector<std::string> words{script, "broker"};
  for (const auto& [name, value] : options.overrides) words.push_back(fmt::format("{}={}", name, value));
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  // The script's pipelines expect the default.
  std::signal(SIGPIPE, SIG_DFL);
  ::execv(script, pointers.data());
  cli::io::tell_error(fmt::format("moldau: can't run {}: {}\n", script, std::strerror(errno)));
  return cli::exit_failed;
}

}  // namespace moldau::app
