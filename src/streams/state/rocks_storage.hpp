#pragma once

#include <rocksdb/options.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "streams/state/task_storage.hpp"

/// One task's RocksDB database, for rocks_keeper.cpp.
///
/// Each store is a column family, whose values are a timestamp and the row's bytes. The default family holds the
/// checkpoints: the position under the store's name, and the rest under that name and a zero byte. For a window or
/// session store, the name, a zero byte and "t" lead to its latest row time.
namespace moldau::streams {

/// With more sorted runs than this, a store's files are merged. A lookup may have to ask each run's filter.
inline constexpr int sorted_runs_max = 6;
/// The same for a store that has many lookups and few walks, which would have to read every run. Its rows are then
/// rewritten about a third less often.
inline constexpr int sorted_runs_max_for_lookups = 8;

/// `modified_ms` stands in for `in_sync_ms` of checkpoints that were written without one.
/// Errors: `damaged_state`, `errc::kafka_storage_error`.
[[nodiscard]] result<std::unique_ptr<task_storage>> open_rocks_storage(const std::string& path,
                                                                       const rocksdb::Options& options,
                                                                       std::int64_t modified_ms,
                                                                       std::shared_ptr<cache_budget> budget,
                                                                       std::function<void(error)> on_failure);
/// The sum of the stores' positions, without opening the database for writing; 0 if it can't be read.
[[nodiscard]] std::int64_t read_position_sum(const std::string& path, const rocksdb::Options& options);

}  // namespace moldau::streams
