#include "process.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <string_view>

#include "base/assert.hpp"
#include "cli/io/io_systemd.hpp"

namespace moldau::app {
namespace {

/// A broken invariant ends the broker at once: going on could lose what is stored.
[[noreturn]] void abort_on_broken_invariant(std::string_view condition, std::source_location where) {
  cli::io::tell_error(
      fmt::format("moldau: broken invariant: {} ({}:{})\n", condition, where.file_name(), where.line()));
  std::abort();
}

/// A standard stream that was closed (`<&-`) would leave its number to the next thing that is opened, such as a socket,
/// and what is printed would go there.
void open_standard_streams() {
  int opened = 0;
  while (opened >= 0 && opened < 3) opened = ::open("/dev/null", O_RDWR);
  if (opened >= 3) ::close(opened);
}

}  // namespace

void prepare_process() {
  open_standard_streams();
  base::set_assertion_handler(&abort_on_broken_invariant);
}

}  // namespace moldau::app
