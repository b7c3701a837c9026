#include <fmt/format.h>
#include <rocksdb/cache.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/write_buffer_manager.h>

#include <algorithm>
#include <charconv>
#include <cstdarg>
#include <mutex>
#include <utility>
#include <vector>

#include "streams/state/rocks_storage.hpp"
#include "streams/state/rocks_tables.hpp"

/// The state folder of an application: its tasks' databases, their locks, and the memory that they share.
namespace moldau::streams {
namespace {

/// Four shards: each must have room for the top-level indexes and filters of the files that fall into it.
constexpr int cache_shard_bits = 2;
/// Indexes and filters may keep this share of the cache against blocks of rows, which the row caches hold anyway.
constexpr double metadata_share = 0.8;

/// Replaces RocksDB's LOG file: on a full disk, the second write to it fails an assertion and aborts the program.
/// Failures of the database reach the application as statuses.
class silent_logger final : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

rocksdb::Options database_options(std::size_t memory_bytes) {
  const std::shared_ptr<rocksdb::Cache> cache =
      rocksdb::NewLRUCache(memory_bytes, cache_shard_bits, /*strict_capacity_limit=*/false, metadata_share);
  rocksdb::Options out;
  out.create_if_missing = true;
  out.create_missing_column_families = true;
  // Write buffers are charged to the cache, so that one number bounds both.
  out.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(memory_bytes / 2, cache);
  out.write_buffer_size = std::min<std::size_t>(memory_bytes / 4, std::size_t{64} << 20U);
  // Every store that has been written to holds one block at least.
  out.arena_block_size = std::size_t{64} << 10U;
  out.info_log = std::make_shared<silent_logger>();
  out.atomic_flush = true;
  // Commits arrive as sorted runs over the whole key range; levelled compaction would rewrite a level for every few.
  out.compaction_style = rocksdb::kCompactionStyleUniversal;
  out.level0_file_num_compaction_trigger = sorted_runs_max;
  // By default, a compaction makes a system call for each block, and each file that is written has a buffer of 1 MiB.
  out.compaction_readahead_size = std::size_t{32} << 10U;
  out.writable_file_max_buffer_size = std::size_t{128} << 10U;
  out.max_open_files = 100;
  // With the default of 64 shards, each would hold one or two open files, and lookups would reopen them all the time.
  out.table_cache_numshardbits = 0;
  // Fresh runs are soon read and rewritten, so only the oldest, largest one is compressed.
  out.compression = rocksdb::kNoCompression;
  out.bottommost_compression = rocksdb::kLZ4Compression;
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.cache_index_and_filter_blocks = true;
  // In parts: the whole filter of a large file may not fit in the cache, and every lookup would read it again.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  table.enable_index_compression = false;
  // A lookup decodes half of so many rows. A hash index in each block would cost more to write than it saves.
  table.block_restart_interval = 8;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  out.table_factory = make_table_factory(table);
  return out;
}

std::optional<task_id> parse_task_folder(const std::string& name) {
  task_id task;
  const char* const end = name.data() + name.size();
  const auto group = std::from_chars(name.data(), end, task.subtopology);
  if (group.ec != std::errc() || group.ptr == end) return std::nullopt;
  std::from_chars(group.ptr + 1, end, task.partition);
  return to_string(task) == name ? std::optional(task) : std::nullopt;
}

class rocks_keeper final : public storage_keeper {
 public:
  rocks_keeper(std::string folder, uuid new_id, std::function<void(std::string_view)> log, std::size_t memory_bytes)
      : folder_(std::move(folder)),
        process_id_(new_id),
        log_(std::move(log)),
        options_(database_options(memory_bytes)) {}
  ~rocks_keeper() override {
    if (lock_ != nullptr) disk_.UnlockFile(lock_);
  }

  result<std::unique_ptr<task_storage>> open(task_id task, std::shared_ptr<cache_budget> budget,
                                             std::function<void(error)> on_failure) override {
    const std::lock_guard held(mutex_);
    const std::string path = path_of(task);
    MOLDAU_TRY(make_folders(path));
    MOLDAU_TRY(check_unused(path));
    auto opened = open_rocks_storage(path, options_, last_write_ms(path), budget, on_failure);
    if (opened) return opened;
    // Another program may have been quicker.
    MOLDAU_TRY(check_unused(path));
    if (opened.error().code != damaged_state) return opened;
    log_(fmt::format("the state in {} is damaged and will be restored from the changelogs: {}", path,
                     opened.error().message));
    MOLDAU_TRY(delete_folder(path));
    return open_rocks_storage(path, options_, 0, std::move(budget), std::move(on_failure));
  }

  result<void> wipe(task_id task) override {
    const std::lock_guard held(mutex_);
    const std::string path = path_of(task);
    return disk_.FileExists(path).IsNotFound() ? result<void>() : delete_folder(path);
  }

  [[nodiscard]] uuid process_id() override {
    const std::lock_guard held(mutex_);
    const std::string path = folder_ + "/process_id";
    if (lock_ != nullptr || !make_folders(folder_) || !disk_.LockFile(path + ".lock", &lock_).ok()) return process_id_;
    std::string text;
    if (rocksdb::ReadFileToString(&disk_, path, &text).ok()) {
      if (const auto known = uuid::parse(text)) return process_id_ = *known;
    }
    const rocksdb::Status written = rocksdb::WriteStringToFile(&disk_, process_id_.to_string(), path, true);
    if (!written.ok()) log_(fmt::format("{} can't be written: {}", path, written.ToString()));
    return process_id_;
  }

  [[nodiscard]] std::map<task_id, std::int64_t> stored_tasks() override {
    std::map<task_id, std::int64_t> out;
    for (const std::string& name : children_of(folder_)) {
      if (const auto task = parse_task_folder(name)) out[*task] = read_position_sum(path_of(*task), options_);
    }
    return out;
  }

 private:
  [[nodiscard]] std::string path_of(task_id task) const {
    if (task.subtopology == global_subtopology) return fmt::format("{}/global_{}", folder_, task.partition);
    return folder_ + "/" + to_string(task);
  }

  [[nodiscard]] std::vector<std::string> children_of(const std::string& path) const {
    std::vector<std::string> names;
    if (!disk_.GetChildren(path, &names).ok()) names.clear();
    return names;
  }

  result<void> make_folders(const std::string& path) const {
    for (std::size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
      const rocksdb::Status made = disk_.CreateDirIfMissing(path.substr(0, end));
      if (!made.ok())
        return fail(errc::kafka_storage_error, fmt::format("{} can't be made: {}", path, made.ToString()));
      if (end == std::string::npos) return {};
    }
  }

  /// RocksDB has no status code for a database that is in use, so its lock is tried directly.
  result<rocksdb::FileLock*> lock_folder(const std::string& path) const {
    rocksdb::FileLock* lock = nullptr;
    const rocksdb::Status locked = disk_.LockFile(path + "/LOCK", &lock);
    if (locked.ok()) return lock;
    if (locked.IsNoSpace() || !disk_.FileExists(path + "/LOCK").ok()) {
      return fail(errc::kafka_storage_error,
                  fmt::format("the state in {} can't be opened: {}", path, locked.ToString()));
    }
    return fail(state_in_use, fmt::format("{} is in use by another program: {}", path, locked.ToString()));
  }

  result<void> check_unused(const std::string& path) const {
    MOLDAU_TRY_ASSIGN(rocksdb::FileLock* const lock, lock_folder(path));
    disk_.UnlockFile(lock);
    return {};
  }

  /// Works on a damaged database too, which `rocksdb::DestroyDB` may leave in part.
  result<void> delete_folder(const std::string& path) const {
    MOLDAU_TRY_ASSIGN(rocksdb::FileLock* const lock, lock_folder(path));
    std::vector<std::string> names = children_of(path);
    // First, so that a crash leaves no database that opens with some of its rows.
    std::ranges::partition(names, [](const std::string& name) { return name == "CURRENT"; });
    rocksdb::Status deleted;
    for (const std::string& name : names) {
      if (name != "LOCK" && deleted.ok()) deleted = disk_.DeleteFile(fmt::format("{}/{}", path, name));
    }
    if (deleted.ok()) deleted = disk_.DeleteFile(path + "/LOCK");
    disk_.UnlockFile(lock);
    if (!deleted.ok()) {
      return fail(errc::kafka_storage_error, fmt::format("{} can't be deleted: {}", path, deleted.ToString()));
    }
    // An empty folder does no harm.
    static_cast<void>(disk_.DeleteDir(path));
    return {};
  }

  /// When the write-ahead log was last written, in ms since 1970.
  [[nodiscard]] std::int64_t last_write_ms(const std::string& path) const {
    std::uint64_t newest = 0;
    for (const std::string& name : children_of(path)) {
      std::uint64_t seconds = 0;
      if (name.ends_with(".log") && disk_.GetFileModificationTime(fmt::format("{}/{}", path, name), &seconds).ok()) {
        newest = std::max(newest, seconds);
      }
    }
    return static_cast<std::int64_t>(newest) * 1'000;
  }

  rocksdb::Env& disk_ = *rocksdb::Env::Default();
  /// One thread may delete an unused folder while another opens it.
  std::mutex mutex_;
  std::string folder_;
  uuid process_id_;
  rocksdb::FileLock* lock_ = nullptr;
  std::function<void(std::string_view)> log_;
  rocksdb::Options options_;
};

}  // namespace

std::unique_ptr<storage_keeper> keep_in_rocksdb(std::string folder, uuid new_id,
                                                std::function<void(std::string_view)> log, std::size_t memory_bytes) {
  return std::make_unique<rocks_keeper>(std::move(folder), new_id, std::move(log), memory_bytes);
}

}  // namespace moldau::streams
