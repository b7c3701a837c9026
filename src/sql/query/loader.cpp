#include <dlfcn.h>
#include <fmt/format.h>

#include <filesystem>
#include <system_error>

#include "sql/query/engine.hpp"

namespace moldau::sql {

result<std::unique_ptr<engine>> open_engine(const engine_options& options) {
  std::error_code failed;
  std::filesystem::path root = std::filesystem::read_symlink("/proc/self/exe", failed).parent_path().parent_path();
  // A view's program is in libexec/moldau.
  if (root.filename() == "libexec") root = root.parent_path();
  const std::filesystem::path file = root / "lib/moldau/sql/engine.so";
  void* const library = dlopen(file.c_str(), RTLD_LAZY | RTLD_LOCAL);
  void* const entry = library == nullptr ? nullptr : dlsym(library, open_engine_function_name);
  if (entry == nullptr) {
    return fail(
        errc::invalid_config,
        fmt::format("the SQL engine can't be loaded: {}\n  in a checkout, './dev build release sql_engine' builds "
                    "it, and './dev install' installs it",
                    dlerror()));
  }
  result<std::unique_ptr<engine>> out;
  reinterpret_cast<open_engine_function*>(entry)(options, out);
  return out;
}

}  // namespace moldau::sql
