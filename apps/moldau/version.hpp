#pragma once

namespace moldau::app {

/// "0.6.0 (commit 0123abcdef)". The build generates its source: see cmake/version.cmake.
[[nodiscard]] const char* version();

}  // namespace moldau::app
