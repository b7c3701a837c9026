#include <dlfcn.h>
#include <fmt/format.h>

#include <filesystem>
#include <system_error>

#include "core/object_store/store.hpp"

namespace moldau::object_store {
namespace {

result<open_function*> load_library() {
  std::error_code failed;
  const std::filesystem::path root =
      std::filesystem::read_symlink("/proc/self/exe", failed).parent_path().parent_path();
  const std::filesystem::path file = root / "lib/moldau/object_store.so";
  void* const library = dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
  void* const entry = library == nullptr ? nullptr : dlsym(library, open_function_name);
  if (entry == nullptr) {
    return fail(errc::invalid_config, fmt::format("the library for object stores can't be loaded: {}", dlerror()));
  }
  return reinterpret_cast<open_function*>(entry);
}

}  // namespace

result<std::unique_ptr<client>> open(const options& chosen) {
  static const result<open_function*> function = load_library();
  MOLDAU_TRY(function);
  result<std::unique_ptr<client>> out;
  (*function)(chosen, out);
  return out;
}

}  // namespace moldau::object_store
