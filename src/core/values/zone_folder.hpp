#pragma once

#include <cstdlib>

namespace moldau::values {
inline constexpr const char* system_zone_folder = "/usr/share/zoneinfo";
}  // namespace moldau::values

// NOLINTBEGIN(bugprone-reserved-identifier, concurrency-mt-unsafe): libstdc++'s name; TZDIR is set before threads start
namespace __gnu_cxx {

/// libstdc++ calls this hook for the folder of `tzdata.zi`, and uses its built-in zones if that file is missing. Its
/// own version ignores TZDIR, and in conda-forge's build also the system's folder.
///
/// A plug-in can't replace a function of a library that is already loaded. So a program that loads connectors must
/// include this header itself.
[[gnu::used, gnu::visibility("default")]] inline const char* zoneinfo_dir_override() {
  const char* const chosen = std::getenv("TZDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : moldau::values::system_zone_folder;
}

}  // namespace __gnu_cxx
// NOLINTEND(bugprone-reserved-identifier, concurrency-mt-unsafe)
