#include "server/storage/save_job.hpp"

#include "server/storage/file_names.hpp"

namespace moldau::storage {

result<void> save_job::run(rt::file_system& files) const {
  MOLDAU_TRY(write_indexes(files, *of, indexes));
  if (!snapshot.empty()) {
    const std::string path = rt::join_path(of->directory(), segment_file_name(end, names::snapshot));
    if (indexes.sync == index_sync::only_needed || indexes.sync == index_sync::never) {
      // It has a checksum, and the one before it is still there.
      MOLDAU_TRY_ASSIGN(const auto file, files.open(path, rt::open_mode::create_empty));
      MOLDAU_TRY(file->write_at(0, snapshot));
    } else {
      MOLDAU_TRY(files.write_file_atomically(path, snapshot));
    }
  }
  if (!indexes.completes || of->reserved <= of->size) return {};
  MOLDAU_TRY_ASSIGN(const auto file, of->log_file.open(files, of->path(names::log), rt::open_mode::write));
  return file->truncate(of->size);
}

}  // namespace moldau::storage
