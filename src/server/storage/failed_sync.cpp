#include "server/storage/failed_sync.hpp"

#include "core/rt/cache_hints.hpp"
#include "server/storage/file_names.hpp"

namespace moldau::storage {
namespace {

void evict_tree(rt::file_system& files, const std::string& directory) {
  const auto entries = files.list(directory);
  if (!entries) return;
  for (const rt::directory_entry& one : *entries) {
    const std::string path = rt::join_path(directory, one.name);
    if (one.is_directory) {
      evict_tree(files, path);
    } else if (const auto file = files.open(path, rt::open_mode::read)) {
      evict_tail(**file, 0, one.size_bytes);
    }
  }
}

}  // namespace

void evict_tail(rt::file& file, std::uint64_t position, std::uint64_t size_bytes) {
  // Linux evicts only whole folios, which have up to 2 MiB.
  const std::uint64_t from = position - position % (2U << 20U);
  if (auto* const hints = dynamic_cast<rt::cache_hints*>(&file)) hints->evict(from, size_bytes - from);
}

void distrust_page_cache(rt::file_system& files, const std::string& directory) {
  if (!files.write_file_atomically(rt::join_path(directory, names::distrusted), {})) evict_tree(files, directory);
}

}  // namespace moldau::storage
