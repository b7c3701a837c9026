#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "sql/query/read_context.hpp"
#include "sql/views/state.hpp"
#include "streams/state/task_storage.hpp"

namespace moldau::views {

/// The local copy of a view's changelog: cached rows over RocksDB. The database only ever holds committed rows.
class local_store {
 public:
  struct options {
    std::string folder;
    std::size_t memory_bytes = 0;
    std::function<void(std::string_view)> warn = {};
    std::function<std::int64_t()> wall_ms = {};
  };
  struct changelog {
    sql::offset_range range;
    topic_id id;
    std::int64_t tombstone_retention_ms = 0;
    /// Returns the offset of the first record that was written after this time, or else the end. It may be empty.
    std::function<result<offset>(std::int64_t time_ms)> find_later_record = {};
  };

  explicit local_store(options chosen) : options_(std::move(chosen)) {}
  local_store(const local_store&) = delete;
  local_store& operator=(const local_store&) = delete;
  /// Removes a damaged database, which the next start restores.
  ~local_store();

  /// Opens the database, and applies the records that it lacks.
  [[nodiscard]] result<void> restore(sql::read_context& context, const changelog& from,
                                     const std::function<void()>& on_progress);
  /// Call it only when all changes are committed, up to this offset.
  [[nodiscard]] result<void> save(offset position);

  /// Removes the rows from the files that were deleted before the last save.
  [[nodiscard]] result<void> compact();

  /// After a failed read, `status` has the error.
  [[nodiscard]] streams::row_map& rows() { return *rows_; }
  [[nodiscard]] result<void> status() const { return failure_ ? std::unexpected(*failure_) : result<void>(); }
  [[nodiscard]] std::size_t unsaved_bytes() const { return storage_->uncommitted_bytes(); }
  /// A save stalls the view, so it should come before the unsaved rows exceed this.
  [[nodiscard]] bool needs_saving() const;
  [[nodiscard]] std::uint64_t size_bytes() const { return saved_bytes_ + unsaved_bytes(); }

 private:
  [[nodiscard]] result<void> open();
  [[nodiscard]] result<void> save(offset position, std::int64_t in_sync_ms);

  options options_;
  std::unique_ptr<streams::storage_keeper> keeper_;
  streams::task_id slot_;
  std::optional<error> failure_;
  std::unique_ptr<streams::task_storage> storage_;
  streams::row_map* rows_ = nullptr;
  topic_id changelog_id_;
  std::uint64_t saved_bytes_ = 0;
};

/// The rows of a store whose keys have a prefix.
class prefixed_state final : public state {
 public:
  prefixed_state(local_store& store, std::string prefix) : store_(store), prefix_(std::move(prefix)) {}

  std::optional<std::string_view> get(std::string_view key) override;
  void put(std::string_view key, std::string_view value) override;
  void erase(std::string_view key) override;
  void walk(std::string_view from, std::string_view to, const visitor& visit) override;

 private:
  /// Valid until the next call.
  [[nodiscard]] bytes_view full_key(std::string_view key);
  void check_status() const;

  local_store& store_;
  std::string prefix_;
  std::string key_;
  streams::stored_value value_;
};

}  // namespace moldau::views
