#pragma once

namespace moldau::base {

/// The release's number. The top CMakeLists.txt reads it from this line, for the program and the packages.
inline constexpr const char* release = "0.8.0";

}  // namespace moldau::base
