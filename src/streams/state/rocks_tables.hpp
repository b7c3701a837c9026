#pragma once

#include <rocksdb/table.h>

#include <memory>

namespace moldau::streams {

/// Makes RocksDB's usual block-based tables. A file's indexes and filters are pinned in `options.block_cache` if half
/// of that cache has room for them, which spares each lookup a search of the cache for every sorted run. RocksDB's own
/// options would pin them without any limit.
[[nodiscard]] std::shared_ptr<rocksdb::TableFactory> make_table_factory(const rocksdb::BlockBasedTableOptions& options);

}  // namespace moldau::streams
