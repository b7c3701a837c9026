#include "streams/state/rocks_writer.hpp"

#include <fmt/format.h>
#include <rocksdb/env.h>
#include <rocksdb/table.h>

#include <string>
#include <string_view>

namespace moldau::streams {
namespace {

constexpr std::string_view staged_file_prefix = "commit-";

}  // namespace

rocks_writer::~rocks_writer() {
  file_.reset();
  // After an ingestion they are gone already.
  for (const auto& each : files_) static_cast<void>(db_.GetEnv()->DeleteFile(each.external_files.front()));
}

void rocks_writer::delete_leftovers(rocksdb::DB& db) {
  std::vector<std::string> names;
  if (!db.GetEnv()->GetChildren(db.GetName(), &names).ok()) return;
  for (const std::string& name : names) {
    if (name.starts_with(staged_file_prefix)) static_cast<void>(db.GetEnv()->DeleteFile(db.GetName() + "/" + name));
  }
}

void rocks_writer::begin_file(rocksdb::ColumnFamilyHandle* family) {
  if (file_) status_ = file_->Finish();
  if (!status_.ok()) return;
  const std::string path = fmt::format("{}/{}{}", db_.GetName(), staged_file_prefix, files_.size());
  // A leftover may be a hard link to a live table file, so it must never be overwritten.
  if (!db_.GetEnv()->FileExists(path).IsNotFound()) status_ = db_.GetEnv()->DeleteFile(path);
  if (!status_.ok()) return;
  rocksdb::IngestExternalFileArg& ingested = files_.emplace_back();
  ingested.column_family = family;
  ingested.external_files = {path};
  ingested.options.move_files = true;
  ingested.options.write_global_seqno = false;
  rocksdb::Options options = db_.GetOptions(family);
  // The writer would take the file for the oldest run.
  options.bottommost_compression = options.compression;
  if (has_whole_filters_) {
    rocksdb::BlockBasedTableOptions table = *options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
    table.partition_filters = false;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  }
  rocksdb::EnvOptions writing;
  // Otherwise the sync at the file's end would wait for all of it.
  writing.bytes_per_sync = std::uint64_t{4} << 20U;
  writing.writable_file_max_buffer_size = options.writable_file_max_buffer_size;
  file_.emplace(writing, options, family, /*invalidate_page_cache=*/false);
  status_ = file_->Open(path);
}

void rocks_writer::add(rocksdb::ColumnFamilyHandle* family, const rocksdb::Slice& key,
                       const std::optional<rocksdb::Slice>& value) {
  if (status_.ok() && is_large_ && (files_.empty() || files_.back().column_family != family)) begin_file(family);
  if (!status_.ok()) return;
  if (is_large_) {
    status_ = value ? file_->Put(key, *value) : file_->Delete(key);
  } else {
    status_ = value ? batch_.Put(family, key, *value) : batch_.Delete(family, key);
  }
}

rocksdb::Status rocks_writer::finish() {
  if (!status_.ok()) return status_;
  if (batch_.Count() > 0) {
    rocksdb::WriteOptions how;
    how.memtable_insert_hint_per_batch = true;
    return db_.Write(how, &batch_);
  }
  if (!file_) return status_;
  status_ = file_->Finish();
  // Ingested files are durable at once and the write-ahead log isn't. Without this flush, a power failure could keep
  // this commit's checkpoints and lose the rows of an earlier one.
  if (status_.ok()) status_ = db_.Flush(rocksdb::FlushOptions(), families_);
  return status_.ok() ? db_.IngestExternalFiles(files_) : status_;
}

}  // namespace moldau::streams
