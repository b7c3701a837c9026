#pragma once

#include <sys/ioctl.h>
#include <unistd.h>

#include <cstddef>

namespace moldau::cli::io {

struct terminal_size {
  std::size_t lines = 24;
  std::size_t columns = 80;
};

/// Of standard output; the usual size if it has none.
[[nodiscard]] inline terminal_size output_size() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 || size.ws_col == 0) return {};
  return {size.ws_row, size.ws_col};
}

}  // namespace moldau::cli::io
