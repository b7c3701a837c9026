#include "demo.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "admin/cli/io/io.hpp"
#include "apps/common/system.hpp"

namespace moldau::app {

int demo(const cli::demo_arguments& options) {
  const std::filesystem::path moldau = own_program();
  const std::filesystem::path program = moldau.parent_path().parent_path() / "libexec/moldau/moldau-demo";
  ::execl(program.c_str(), program.c_str(), moldau.c_str(), std::to_string(options.seconds).c_str(),
          options.kill ? "kill" : "calm", options.folder.c_str(), nullptr);
  cli::io::tell(
      fmt::format("moldau: can't run {}: {}\n  './dev demo' builds it, and 'cmake --install' installs it with moldau\n",
                  program.string(), std::strerror(errno)));
  return 1;
}

}  // namespace moldau::app
