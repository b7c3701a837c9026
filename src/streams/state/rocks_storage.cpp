#include "streams/state/rocks_storage.hpp"

#include <fmt/format.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>
#include <vector>

#include "streams/state/big_endian.hpp"
#include "streams/state/cached_rows.hpp"
#include "streams/state/compact_files.hpp"
#include "streams/state/exit_hook.hpp"
#include "streams/state/rocks_expiry.hpp"
#include "streams/state/rocks_writer.hpp"

namespace moldau::streams {
namespace {

/// What stays free on the disk, so that write buffers can still be saved.
constexpr std::size_t spare_bytes = 16 * 1024 * 1024;
/// Changes that take more memory than this may be saved in steps, each with the work of sorting so many rows.
constexpr std::size_t single_step_bytes_max = std::size_t{8} << 20U;
constexpr std::size_t rows_per_step = 65'536;
/// A whole Bloom filter is built in one step, so larger saves do without it.
constexpr std::size_t whole_filter_bytes_max = std::size_t{96} << 20U;
/// For `sorted_runs_max_for_lookups`.
constexpr std::uint64_t lookups_min = 10'000;
constexpr std::uint64_t lookups_per_walk_min = 32;

rocksdb::Slice to_slice(bytes_view bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
bytes_view of_slice(const rocksdb::Slice& slice) {
  return {reinterpret_cast<const std::byte*>(slice.data()), slice.size()};
}

/// RocksDB may end the whole program where a write fails halfway, so it isn't asked to write without room for it.
result<void> check_room(const std::string& path, std::size_t needed_bytes) {
  std::uint64_t free_bytes = 0;
  const std::uint64_t wanted_bytes = needed_bytes + spare_bytes;
  if (!rocksdb::Env::Default()->GetFreeSpace(path, &free_bytes).ok() || free_bytes >= wanted_bytes) return {};
  return fail(errc::kafka_storage_error, fmt::format("No space left on device: {} has {} bytes free and needs {}", path,
                                                     free_bytes, wanted_bytes));
}

error storage_error(const rocksdb::Status& status, std::string_view what) {
  return {status.IsCorruption() || status.IsPathNotFound() ? damaged_state : errc::kafka_storage_error,
          fmt::format("{}: {}", what, status.ToString())};
}

/// The default family holds the checkpoints, so a store of that name gets another.
std::string family_name(std::string_view store) {
  return store == rocksdb::kDefaultColumnFamilyName ? "default store" : std::string(store);
}

std::string origin_key(std::string_view store) {
  return std::string(store) + '\0';
}

std::string times_key(std::string_view store) {
  return origin_key(store) + 't';
}

/// A store's column family. A value is its timestamp and its bytes.
class rocks_rows final : public row_source {
 public:
  rocks_rows(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, const std::function<void(error)>& on_failure)
      : db_(db), family_(family), on_failure_(on_failure) {}

  bool get(bytes_view key, stored_value& into) override {
    ++lookups_;
    const rocksdb::Status status = db_.Get({}, family_, to_slice(key), &found_);
    if (!status.ok()) {
      tell(status);
      return false;
    }
    const bytes_view value = of_slice(found_);
    into.timestamp_ms = number_at<std::int64_t>(value, 0);
    into.bytes.assign(value.begin() + sizeof(std::int64_t), value.end());
    found_.Reset();
    return true;
  }
  void walk(std::optional<bytes_view> from, std::optional<bytes_view> to, const visitor& visit) override {
    ++walks_;
    // Without a bound, the iterator would skip tombstones up to the next live row, however far that is.
    const std::string behind = to ? std::string(as_text(*to)) + '\0' : std::string();
    const rocksdb::Slice bound(behind);
    rocksdb::ReadOptions how;
    if (to) how.iterate_upper_bound = &bound;
    const std::unique_ptr<rocksdb::Iterator> at(db_.NewIterator(how, family_));
    from ? at->Seek(to_slice(*from)) : at->SeekToFirst();
    for (; at->Valid(); at->Next()) {
      const bytes_view value = of_slice(at->value());
      if (!visit(of_slice(at->key()), value.subspan(sizeof(std::int64_t)), number_at<std::int64_t>(value, 0))) return;
    }
    tell(at->status());
  }
  [[nodiscard]] row_totals totals() const override {
    const auto property = [&](const std::string& name) {
      std::uint64_t value = 0;
      return db_.GetIntProperty(family_, name, &value) ? value : 0;
    };
    using names = rocksdb::DB::Properties;
    return {.rows = property(names::kEstimateNumKeys),
            .bytes = property(names::kLiveSstFilesSize) + property(names::kCurSizeAllMemTables)};
  }
  [[nodiscard]] rocksdb::ColumnFamilyHandle* family() const { return family_; }
  [[nodiscard]] bool is_read_by_lookups() const { return lookups_ > lookups_min + walks_ * lookups_per_walk_min; }

 private:
  void tell(const rocksdb::Status& status) const {
    if (status.ok() || status.IsNotFound()) return;
    on_failure_(storage_error(status, "a store can't be read"));
  }

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* family_;
  const std::function<void(error)>& on_failure_;
  rocksdb::PinnableSlice found_;
  std::uint64_t lookups_ = 0;
  std::uint64_t walks_ = 0;
};

class rocks_storage final : public task_storage {
 public:
  rocks_storage(std::unique_ptr<rocksdb::DB> db, std::vector<rocksdb::ColumnFamilyHandle*> families,
                rocksdb::ColumnFamilyOptions options, std::shared_ptr<rocks_expiry> expiry, std::int64_t modified_ms,
                std::shared_ptr<cache_budget> budget, std::function<void(error)> on_failure)
      : db_(std::move(db)),
        families_(std::move(families)),
        options_(std::move(options)),
        expiry_(std::move(expiry)),
        modified_ms_(modified_ms),
        budget_(std::move(budget)),
        on_failure_(std::move(on_failure)) {}
  ~rocks_storage() override {
    save_.reset();
    for (rocksdb::ColumnFamilyHandle* each : families_) db_->DestroyColumnFamilyHandle(each);
  }

  row_map& rows_of(const store_spec& store) override {
    const auto known = stores_.find(store.name);
    if (known != stores_.end()) return known->second->above;
    rocksdb::ColumnFamilyHandle* family = find_family(store.name);
    if (family == nullptr) {
      // A checkpoint without rows must not count.
      rocksdb::Status made = db_->Delete({}, store.name);
      if (made.ok()) made = db_->CreateColumnFamily(options_, family_name(store.name), &family);
      if (!made.ok()) {
        on_failure_(storage_error(made, fmt::format("store {} can't be made", store.name)));
        family = db_->DefaultColumnFamily();
      } else {
        families_.push_back(family);
      }
    }
    auto opened = std::make_unique<open_store>(*db_, family, on_failure_, budget_, saved_times_of(store.name));
    return stores_.emplace(store.name, std::move(opened)).first->second->above;
  }

  [[nodiscard]] std::optional<store_checkpoint> checkpoint_of(std::string_view store) const override {
    const std::string position = read_entry(std::string(store));
    if (position.size() != sizeof(std::int64_t)) return std::nullopt;
    store_checkpoint out{.position = number_at<std::int64_t>(as_bytes(position), 0), .in_sync_ms = modified_ms_};
    const std::string origin = read_entry(origin_key(store));
    std::array<std::byte, 16> id{};
    if (origin.size() == sizeof(std::int64_t) + id.size()) {
      out.in_sync_ms = number_at<std::int64_t>(as_bytes(origin), 0);
      std::ranges::copy(as_bytes(origin).subspan(sizeof(std::int64_t)), id.begin());
      out.changelog_id = topic_id(id);
    }
    return out;
  }

  result<void> commit(const std::map<std::string, store_checkpoint>& checkpoints) override {
    save_.reset();
    std::size_t size_bytes = 0;
    for (const auto& [name, store] : stores_) {
      store->above.cancel_save();
      size_bytes += store->above.unsaved_bytes();
    }
    if (size_bytes > 0 || !checkpoints.empty()) MOLDAU_TRY(write(checkpoints, size_bytes));
    mark_saved();
    return {};
  }

  result<bool> commit_in_steps(const std::map<std::string, store_checkpoint>& checkpoints) override {
    if (!save_) {
      const std::size_t size_bytes = uncommitted_bytes();
      if (size_bytes <= single_step_bytes_max) return task_storage::commit_in_steps(checkpoints);
      MOLDAU_TRY(check_room(db_->GetName(), size_bytes));
      save_ = std::make_unique<stepwise_save>(*db_, families_, size_bytes <= whole_filter_bytes_max, checkpoints);
      for (const auto& [name, store] : stores_) store->above.begin_save();
    }
    if (save_->is_written) {
      save_.reset();
      mark_saved();
      return true;
    }
    std::size_t rows_left = rows_per_step;
    for (const auto& [name, store] : stores_) {
      if (!store->above.visit_unsaved_in_steps(rows_left, rows_to(save_->writer, *store))) return false;
    }
    // Finishing the files is a step of its own.
    if (rows_left < rows_per_step) return false;
    MOLDAU_TRY(finish_writing(save_->writer, save_->checkpoints));
    save_->is_written = true;
    return false;
  }

  void set_restoring(bool is_restoring) override {
    is_restoring_ = is_restoring;
    if (!is_restoring && merges_late_) set_merging(false);
  }

  [[nodiscard]] std::size_t uncommitted_bytes() const override {
    std::size_t sum = 0;
    for (const auto& [name, store] : stores_) sum += store->above.uncommitted_bytes();
    return sum;
  }

  result<void> compact() {
    rocksdb::CompactRangeOptions all;
    all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    rocksdb::Status status = db_->Flush({}, families_);
    for (rocksdb::ColumnFamilyHandle* each : families_) {
      if (status.ok()) status = db_->CompactRange(all, each, nullptr, nullptr);
    }
    return status.ok() ? result<void>() : std::unexpected(storage_error(status, "the state can't be compacted"));
  }

 private:
  struct open_store {
    open_store(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, const std::function<void(error)>& on_failure,
               std::shared_ptr<cache_budget> budget, std::optional<cached_rows::time_range> saved_times)
        : below(db, family, on_failure), above(below, std::move(budget), saved_times) {}
    rocks_rows below;
    cached_rows above;
    int runs_max = sorted_runs_max;
  };

  struct stepwise_save {
    stepwise_save(rocksdb::DB& db, const std::vector<rocksdb::ColumnFamilyHandle*>& families, bool has_whole_filters,
                  std::map<std::string, store_checkpoint> first_checkpoints)
        : writer(db, families, /*is_large=*/true, has_whole_filters), checkpoints(std::move(first_checkpoints)) {}
    rocks_writer writer;
    std::map<std::string, store_checkpoint> checkpoints;
    bool is_written = false;
  };

  [[nodiscard]] rocksdb::ColumnFamilyHandle* find_family(std::string_view store) const {
    const auto found =
        std::ranges::find(families_, family_name(store), [](const auto* each) { return each->GetName(); });
    return found == families_.end() ? nullptr : *found;
  }

  /// From the default family; empty if there is none.
  [[nodiscard]] std::string read_entry(const std::string& key) const {
    std::string found;
    const rocksdb::Status status = db_->Get({}, key, &found);
    if (!status.ok() && !status.IsNotFound()) on_failure_(storage_error(status, "a checkpoint can't be read"));
    return status.ok() ? found : std::string();
  }

  /// The entry names the position that it was written with: an earlier release moves on without updating it.
  [[nodiscard]] std::optional<cached_rows::time_range> saved_times_of(std::string_view store) const {
    const std::string entry = read_entry(times_key(store));
    const bytes_view bytes = as_bytes(entry);
    const std::optional<store_checkpoint> checkpoint = checkpoint_of(store);
    constexpr std::size_t number = sizeof(std::int64_t);
    if (!checkpoint || bytes.size() != 3 * number || number_at<std::int64_t>(bytes, 0) != checkpoint->position) {
      return std::nullopt;
    }
    return cached_rows::time_range{.suffix_bytes = number_at<std::uint64_t>(bytes, number),
                                   .newest_ms = number_at<std::int64_t>(bytes, 2 * number)};
  }

  /// The entries of the default family that a commit writes; an empty one is deleted.
  [[nodiscard]] std::map<std::string, std::vector<std::byte>> entries_of(
      const std::map<std::string, store_checkpoint>& checkpoints) const {
    std::map<std::string, std::vector<std::byte>> out;
    for (const auto& [name, checkpoint] : checkpoints) {
      append_number(out[name], checkpoint.position);
      std::vector<std::byte>& origin = out[origin_key(name)];
      append_number(origin, checkpoint.in_sync_ms);
      origin.insert(origin.end(), checkpoint.changelog_id.bytes().begin(), checkpoint.changelog_id.bytes().end());
    }
    for (const auto& [name, store] : stores_) {
      std::vector<std::byte>& entry = out[times_key(name)];
      const auto times = store->above.times();
      const auto checkpoint = checkpoints.find(name);
      if (!times || checkpoint == checkpoints.end()) continue;
      append_number(entry, checkpoint->second.position);
      append_number(entry, std::uint64_t{times->suffix_bytes});
      append_number(entry, times->newest_ms);
    }
    return out;
  }

  result<void> write(const std::map<std::string, store_checkpoint>& checkpoints, std::size_t size_bytes) {
    MOLDAU_TRY(check_room(db_->GetName(), size_bytes));
    const bool is_large = size_bytes > options_.write_buffer_size / 4;
    if (is_large && is_restoring_ && !merges_late_) set_merging(true);
    rocks_writer writer(*db_, families_, is_large, /*has_whole_filters=*/!is_restoring_);
    for (const auto& [name, store] : stores_) store->above.for_each_unsaved(rows_to(writer, *store));
    return finish_writing(writer, checkpoints);
  }

  [[nodiscard]] static cached_rows::change_visitor rows_to(rocks_writer& writer, const open_store& store) {
    return [&writer, family = store.below.family(), row = std::vector<std::byte>()](
               bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) mutable {
      if (!value) return writer.add(family, to_slice(key), std::nullopt);
      row.clear();
      append_number(row, timestamp_ms);
      row.insert(row.end(), value->begin(), value->end());
      writer.add(family, to_slice(key), to_slice(row));
    };
  }

  result<void> finish_writing(rocks_writer& writer, const std::map<std::string, store_checkpoint>& checkpoints) {
    for (const auto& [key, value] : entries_of(checkpoints)) {
      writer.add(db_->DefaultColumnFamily(), key, value.empty() ? std::nullopt : std::optional(to_slice(value)));
    }
    const rocksdb::Status written = writer.finish();
    if (!written.ok()) return std::unexpected(storage_error(written, "the state can't be written"));
    return {};
  }

  void mark_saved() {
    for (const auto& [name, store] : stores_) {
      store->above.mark_saved();
      if (!merges_late_) adapt_merging(*store);
      if (const auto times = store->above.times()) {
        expiry_->set(store->below.family()->GetID(), {times->suffix_bytes, times->keep_from_ms});
      }
    }
  }

  void adapt_merging(open_store& store) {
    const int runs_max = store.below.is_read_by_lookups() ? sorted_runs_max_for_lookups : sorted_runs_max;
    if (std::exchange(store.runs_max, runs_max) == runs_max) return;
    // Without it the store is only slower.
    static_cast<void>(
        db_->SetOptions(store.below.family(), {{"level0_file_num_compaction_trigger", std::to_string(runs_max)}}));
  }

  /// Merging files while much is restored would write the same rows again and again, so there may be more of them then.
  void set_merging(bool late) {
    merges_late_ = late;
    for (const auto& [name, store] : stores_) store->runs_max = sorted_runs_max;
    const std::unordered_map<std::string, std::string> how{
        {"level0_file_num_compaction_trigger", std::to_string(late ? 30 : sorted_runs_max)},
        {"level0_slowdown_writes_trigger", late ? "60" : "20"},
        {"level0_stop_writes_trigger", late ? "90" : "36"}};
    for (rocksdb::ColumnFamilyHandle* each : families_) {
      // Without it restoring is only slower.
      static_cast<void>(db_->SetOptions(each, how));
    }
  }

  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
  rocksdb::ColumnFamilyOptions options_;
  std::shared_ptr<rocks_expiry> expiry_;
  std::int64_t modified_ms_;
  std::shared_ptr<cache_budget> budget_;
  bool is_restoring_ = false;
  bool merges_late_ = false;
  std::function<void(error)> on_failure_;
  std::map<std::string, std::unique_ptr<open_store>, std::less<>> stores_;
  std::unique_ptr<stepwise_save> save_;
};

}  // namespace

result<std::unique_ptr<task_storage>> open_rocks_storage(const std::string& path,
                                                         const rocksdb::Options& shared_options,
                                                         std::int64_t modified_ms, std::shared_ptr<cache_budget> budget,
                                                         std::function<void(error)> on_failure) {
  MOLDAU_TRY(check_room(path.substr(0, path.rfind('/')), 0));
  const auto expiry = std::make_shared<rocks_expiry>();
  rocksdb::Options options = shared_options;
  options.compaction_filter_factory = expiry;
  std::vector<std::string> names;
  const rocksdb::Status listed = rocksdb::DB::ListColumnFamilies(options, path, &names);
  if (listed.IsCorruption()) return fail(damaged_state, listed.ToString());
  if (!listed.ok()) names = {rocksdb::kDefaultColumnFamilyName};
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const std::string& name : names) families.emplace_back(name, options);
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* db = nullptr;
  const rocksdb::Status opened = rocksdb::DB::Open(options, path, families, &handles, &db);
  if (opened.ok()) {
    note_database_use();
    rocks_writer::delete_leftovers(*db);
    return std::make_unique<rocks_storage>(std::unique_ptr<rocksdb::DB>(db), std::move(handles),
                                           rocksdb::ColumnFamilyOptions(options), expiry, modified_ms,
                                           std::move(budget), std::move(on_failure));
  }
  // A file that is missing or of another form counts as damage.
  if (opened.IsCorruption() || opened.IsInvalidArgument() || opened.IsNotFound() || opened.IsPathNotFound()) {
    return fail(damaged_state, opened.ToString());
  }
  return fail(errc::kafka_storage_error, fmt::format("the state in {} can't be opened: {}", path, opened.ToString()));
}

result<void> compact_files(task_storage& storage) {
  auto* const on_disk = dynamic_cast<rocks_storage*>(&storage);
  return on_disk != nullptr ? on_disk->compact() : result<void>();
}

std::int64_t read_position_sum(const std::string& path, const rocksdb::Options& options) {
  rocksdb::DB* opened = nullptr;
  if (!rocksdb::DB::OpenForReadOnly(options, path, &opened).ok()) return 0;
  const std::unique_ptr<rocksdb::DB> db(opened);
  const std::unique_ptr<rocksdb::Iterator> at(db->NewIterator({}));
  std::int64_t sum = 0;
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    if (at->value().size() == sizeof(std::int64_t)) sum += number_at<std::int64_t>(of_slice(at->value()), 0);
  }
  return sum;
}

}  // namespace moldau::streams
