#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_map>

#include "moldau/streams/stores.hpp"
#include "streams/state/row_lookups.hpp"

namespace moldau::streams {

/// A store that can tell when a missing row was deleted.
class deletion_times {
 public:
  virtual ~deletion_times() = default;
  /// -1 if no deletion of the key is known.
  [[nodiscard]] virtual std::int64_t deletion_ms(bytes_view key) const = 0;
  /// Whether this is a global table in which no row has been replaced since the instance's start.
  [[nodiscard]] virtual bool has_only_first_rows() const = 0;
};

/// The store of a joined table that has only its newest rows. It keeps the times of its latest deletions in memory, so
/// that a join can report a record which came too late for its row. The tasks of all threads may read a global table.
class table_with_deletions final : public key_value_store, public deletion_times, public row_lookups {
 public:
  /// `table` is a key-value store.
  table_with_deletions(std::unique_ptr<state_store> table, bool is_global);

  [[nodiscard]] std::int64_t deletion_ms(bytes_view key) const override;
  [[nodiscard]] bool has_only_first_rows() const override { return has_only_first_rows_; }

  /// `note_lookup` for the threads that read a global table. An update between the lookup and this call isn't reported.
  void note_shared_lookup(bytes_view key, std::int64_t time_ms, bool is_found);

  bool get(bytes_view key, stored_value& into) override { return rows_.get(key, into); }
  void put(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) override;
  void walk(std::optional<bytes_view> from, std::optional<bytes_view> to, const visitor& visit) override {
    rows_.walk(from, to, visit);
  }
  void restore(const changelog_record& from) override;
  void before_commit() override { rows_.before_commit(); }

 private:
  void note_update(bytes_view key, bool is_deletion, std::int64_t time_ms);
  void add_deletion(bytes_view key, std::int64_t time_ms);

  std::unique_ptr<state_store> table_;
  key_value_store& rows_;
  std::atomic<bool> has_only_first_rows_;
  stored_value old_row_;
  mutable std::mutex mutex_;
  /// By a hash of the key. Once the first is full, it replaces the second.
  std::unordered_map<std::size_t, std::int64_t> recent_;
  std::unordered_map<std::size_t, std::int64_t> earlier_;
};

}  // namespace moldau::streams
