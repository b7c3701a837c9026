#pragma once

#include <cstdint>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/copy/timing.hpp"

namespace moldau::cli {

[[nodiscard]] inline copy::timing real_timing() {
  return {.wall_ms = io::wall_ms,
          .sleep_ms = [](std::int64_t ms) { io::sleep_until_ns(io::steady_ns() + (ms * 1'000'000)); }};
}

}  // namespace moldau::cli
