#pragma once

#include <functional>
#include <string>

#include "moldau/core/result.hpp"

namespace moldau::cli::io {

struct captured_output {
  std::string out;
  std::string err;
};

/// Runs a command of this program, and returns its output instead of showing it. Errors: `io_error`.
[[nodiscard]] result<captured_output> capture_output(const std::function<void()>& command);

}  // namespace moldau::cli::io
