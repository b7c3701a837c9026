#include "plugin_loader.hpp"

#include <dlfcn.h>

#include <filesystem>
#include <string>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors::parquet_format {

result<void*> find_plugin_entry(const char* name) {
  static const char in_this_library = 0;
  Dl_info library{};
  if (dladdr(&in_this_library, &library) == 0) return connect::fatal("The connector can't find its own folder");
  const std::string file = std::filesystem::path(library.dli_fname).parent_path() / "parquet" / "parquet.so";
  const std::string advice =
      "It needs x86-64, and a download of Apache Arrow during the build. Run ./dev parquet in moldau's source folder, "
      "and then ./dev install for an installed worker";
  std::error_code ignored;
  if (!std::filesystem::exists(file, ignored)) {
    return connect::fatal("The Parquet plug-in " + file + " is missing. " + advice);
  }
  void* const opened = dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
  void* const entry = opened == nullptr ? nullptr : dlsym(opened, name);
  if (entry == nullptr) {
    return connect::fatal("The Parquet plug-in can't be loaded: " + std::string(dlerror()) + ". " + advice);
  }
  return entry;
}

}  // namespace moldau::connectors::parquet_format
