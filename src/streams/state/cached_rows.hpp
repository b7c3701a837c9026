#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "streams/state/cache_budget.hpp"
#include "streams/state/hash_index.hpp"
#include "streams/state/record_key_index.hpp"
#include "streams/state/row_arena.hpp"
#include "streams/state/saved_key_filter.hpp"
#include "streams/state/storage.hpp"

namespace moldau::streams {

/// The rows of a persistent store: a write-back cache over the saved rows, which stand at a commit.
///
/// Rows lie in an arena, are found by one hash table and are updated in place. Changed rows are on a dirty list, which
/// feeds first the changelog (`take`) and then the database (`for_each_unsaved`, `mark_saved`). They stay cached after
/// that, until the budget evicts them. Destroying the object discards the changes since `mark_saved`. The changelog
/// may be fed many times between two saves.
///
/// The cache knows up to which row time it may lack saved rows. Lookups and per-key walks beyond that time don't read
/// the database; a key-value store doesn't until its first eviction, if it began empty. After that, a filter may
/// answer the lookups of new keys.
///
/// A visitor may read and change the rows. Whether its walk shows those changes is unspecified.
class cached_rows final : public row_map, public change_source {
 public:
  /// The row times of a window or session store, as they are saved with a commit.
  struct time_range {
    /// Of a row's key; it begins with the row's time.
    std::size_t suffix_bytes = 0;
    /// Earlier rows may be deleted.
    std::int64_t keep_from_ms = std::numeric_limits<std::int64_t>::min();
    /// No row is later.
    std::int64_t newest_ms = std::numeric_limits<std::int64_t>::max();
  };
  /// A null value deletes.
  using change_visitor =
      std::function<void(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms)>;

  /// `saved_times`: the value of `times` at the commit that `saved` stands at, if it is known.
  cached_rows(row_source& saved, std::shared_ptr<cache_budget> budget, std::optional<time_range> saved_times = {});
  cached_rows(const cached_rows&) = delete;
  cached_rows& operator=(const cached_rows&) = delete;
  ~cached_rows() override;

  bool get(bytes_view key, stored_value& into) override;
  void put(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) override;
  void walk(std::optional<bytes_view> from, std::optional<bytes_view> to, const visitor& visit) override;
  void walk_record_key(bytes_view from, bytes_view to, const visitor& visit) override;
  /// Of the saved rows.
  [[nodiscard]] row_totals totals() const override { return saved_.totals(); }
  bool enable_expiry(std::size_t suffix_bytes) override;
  void expire_before(std::int64_t time_ms) override;
  change_source* changes() override { return this; }
  bool take(const std::function<bool(const changelog_record&)>& to) override;
  [[nodiscard]] bool has_changes() const override { return taken_ < dirty_.size() || !changed_again_.empty(); }

  /// The memory that changes need until `mark_saved`.
  [[nodiscard]] std::size_t uncommitted_bytes() const;
  /// The size of the rows that `for_each_unsaved` visits, at most.
  [[nodiscard]] std::size_t unsaved_bytes() const;
  /// The changes that the database needs, in the order of their keys. Rows that were deleted or expired before they
  /// were ever saved are left out.
  void for_each_unsaved(const change_visitor& visit) const;
  /// The same in steps, for the rows that had changed before `begin_save`, with their values of the moment. Each step
  /// subtracts its work from `rows_left`, and ends at 0. Returns true after the last row.
  bool visit_unsaved_in_steps(std::size_t& rows_left, const change_visitor& visit);
  /// Fixes the rows of those steps.
  void begin_save();
  void cancel_save() { save_.reset(); }
  /// The database has taken the visited changes. Rows that have changed since `begin_save` stay unsaved.
  void mark_saved();
  /// Nothing for a key-value store.
  [[nodiscard]] std::optional<time_range> times() const;

 private:
  friend class cache_budget;
  class walk_guard;

  /// In rows.
  static constexpr std::size_t prefetch_distance = 8;

  /// Most comparisons of a sort are decided by eight bytes of the key, without reading the row.
  struct sort_entry {
    std::uint32_t high = 0;
    std::uint32_t low = 0;
    /// In the dirty list.
    std::uint32_t position = 0;

    [[nodiscard]] std::uint64_t prefix() const { return (std::uint64_t{high} << 32U) | low; }
  };
  /// A merge sort of the first `count` changes, which can stop and go on.
  struct save_progress {
    std::size_t count = 0;
    /// By position. Empty in a save without steps.
    std::vector<bool> has_changed = {};
    /// The prefix that the keys of the first `listed` changes share.
    std::string common = {};
    std::size_t listed = 0;
    /// The first `sorted` entries are in sorted runs.
    std::vector<sort_entry> entries = {};
    std::size_t sorted = 0;
    /// A heap of the runs' unvisited parts.
    std::vector<std::span<const sort_entry>> runs = {};
  };

  /// Orders positions in the dirty list by their rows' keys.
  struct change_order {
    using is_transparent = void;
    const cached_rows* rows;
    [[nodiscard]] std::string_view key_of(std::uint32_t at) const { return rows->arena_[rows->dirty_[at]].key_text(); }
    [[nodiscard]] static std::string_view key_of(std::string_view key) { return key; }
    bool operator()(const auto& left, const auto& right) const { return key_of(left) < key_of(right); }
  };

  /// 0 in a key-value store.
  [[nodiscard]] std::int64_t time_of(bytes_view key) const;
  [[nodiscard]] bool is_expired(const arena_row& row) const { return time_of(row.key()) < times_.keep_from_ms; }
  [[nodiscard]] bool needs_saving(const arena_row& row) const {
    return row.may_be_saved || !(row.is_deleted || is_expired(row));
  }
  /// Whether the database may have this row though the cache doesn't.
  [[nodiscard]] bool may_be_uncached(bytes_view key) const { return time_of(key) <= uncached_until_ms_; }
  [[nodiscard]] std::int64_t find_newest_saved_ms();

  [[nodiscard]] hash_index::slot* find(std::uint32_t hash, bytes_view key);
  [[nodiscard]] hash_index::slot& slot_of(row_ref ref);
  row_ref insert(std::uint32_t hash, bytes_view key, std::size_t value_size);
  /// Gives the slot's row a new place with an empty value. The old place stays readable.
  arena_row& relocate(hash_index::slot& slot, std::size_t value_capacity);
  void remove(row_ref ref);
  /// Appends the row to the dirty list.
  void add_change(row_ref ref);
  void prefetch_slots(row_ref ref) const;

  // cached_rows_saves.cpp
  [[nodiscard]] bool is_before(const sort_entry& left, const sort_entry& right) const;
  void list_changes(save_progress& save, std::size_t& rows_left) const;
  void sort_run(save_progress& save, std::size_t& rows_left) const;
  void merge_runs(save_progress& save, std::size_t& rows_left, const change_visitor& visit) const;
  bool advance_save(save_progress& save, std::size_t& rows_left, const change_visitor& visit) const;

  /// Committed rows and garbage; 0 if too little of the arena is to be worth moving the rest.
  [[nodiscard]] std::size_t evictable_bytes() const;
  /// Releases one segment. Its rows that stay move to the newest segment.
  void evict_oldest_segment();
  /// Collects garbage and keeps the budget. Any row of any cache may move, unless that cache is being walked.
  void settle_memory();
  void report_memory();

  /// Adds the latest changes to `dirty_by_key_`.
  void order_changes();
  void build_record_key_index();

  row_source& saved_;
  std::shared_ptr<cache_budget> budget_;
  std::optional<time_range> saved_times_;
  time_range times_;
  /// Every saved row with a later time is cached too.
  std::int64_t uncached_until_ms_ = std::numeric_limits<std::int64_t>::max();
  saved_key_filter saved_keys_{saved_, *budget_};

  row_arena arena_;
  hash_index index_;
  /// Built by the first per-key walk.
  std::optional<record_key_index> by_record_key_;

  /// Changed rows, in the order of their first changes.
  std::vector<row_ref> dirty_;
  std::size_t dirty_bytes_ = 0;
  /// How many of them `take` has handed over.
  std::size_t taken_ = 0;
  /// Positions below `taken_` whose rows have changed since they were handed over, as a list and as a set.
  std::vector<std::uint32_t> changed_again_;
  std::vector<bool> is_changed_again_;
  /// `take` has stopped before the last change.
  bool is_taking_ = false;
  std::optional<save_progress> save_;
  /// The first so many positions of `dirty_`. Only range walks fill it.
  std::set<std::uint32_t, change_order> dirty_by_key_{change_order{this}};

  /// Nothing is evicted while this is above 0.
  std::size_t walks_ = 0;
  /// The rows of the per-key walks under way, the innermost last.
  std::vector<row_ref> walked_;
  std::size_t reported_bytes_ = 0;
  stored_value loaded_;
};

}  // namespace moldau::streams
