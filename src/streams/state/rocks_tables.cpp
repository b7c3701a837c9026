#include "streams/state/rocks_tables.hpp"

#include <rocksdb/cache.h>
#include <rocksdb/version.h>
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

#include <cstdint>
#include <utility>

namespace moldau::streams {
namespace {

/// Only a file's size is known before it is opened. Indexes and filters take this share if its rows have 45 bytes.
constexpr std::uint64_t file_bytes_per_metadata_byte = 32;

rocksdb::BlockBasedTableOptions with_pinned_metadata(rocksdb::BlockBasedTableOptions options) {
  options.metadata_cache_options.partition_pinning = rocksdb::PinningTier::kAll;
  options.metadata_cache_options.unpartitioned_pinning = rocksdb::PinningTier::kAll;
  return options;
}

class pinning_factory final : public rocksdb::TableFactory {
 public:
  explicit pinning_factory(const rocksdb::BlockBasedTableOptions& options)
      : cache_(options.block_cache),
        usual_(rocksdb::NewBlockBasedTableFactory(options)),
        pinning_(rocksdb::NewBlockBasedTableFactory(with_pinned_metadata(options))) {}

  [[nodiscard]] const char* Name() const override { return usual_->Name(); }
  /// RocksDB finds the options through this.
  [[nodiscard]] const rocksdb::Customizable* Inner() const override { return usual_.get(); }
  [[nodiscard]] bool IsDeleteRangeSupported() const override { return usual_->IsDeleteRangeSupported(); }

  using rocksdb::TableFactory::NewTableReader;
  rocksdb::Status NewTableReader(const rocksdb::ReadOptions& reading, const rocksdb::TableReaderOptions& options,
                                 std::unique_ptr<rocksdb::RandomAccessFileReader>&& file, std::uint64_t file_bytes,
                                 std::unique_ptr<rocksdb::TableReader>* reader,
                                 bool prefetches_metadata) const override {
    const bool has_room =
        cache_->GetPinnedUsage() + file_bytes / file_bytes_per_metadata_byte <= cache_->GetCapacity() / 2;
    const rocksdb::TableFactory& chosen = has_room ? *pinning_ : *usual_;
    return chosen.NewTableReader(reading, options, std::move(file), file_bytes, reader, prefetches_metadata);
  }

  [[nodiscard]] rocksdb::TableBuilder* NewTableBuilder(const rocksdb::TableBuilderOptions& options,
                                                       rocksdb::WritableFileWriter* file) const override {
    return usual_->NewTableBuilder(options, file);
  }

#if ROCKSDB_MAJOR > 9 || (ROCKSDB_MAJOR == 9 && ROCKSDB_MINOR >= 8)
  [[nodiscard]] std::unique_ptr<rocksdb::TableFactory> Clone() const override {
    return std::make_unique<pinning_factory>(*usual_->GetOptions<rocksdb::BlockBasedTableOptions>());
  }
#endif

 private:
  std::shared_ptr<rocksdb::Cache> cache_;
  std::unique_ptr<rocksdb::TableFactory> usual_;
  std::unique_ptr<rocksdb::TableFactory> pinning_;
};

}  // namespace

std::shared_ptr<rocksdb::TableFactory> make_table_factory(const rocksdb::BlockBasedTableOptions& options) {
  return std::make_shared<pinning_factory>(options);
}

}  // namespace moldau::streams
