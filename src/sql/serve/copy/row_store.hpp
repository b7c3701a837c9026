#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "sql/query/row_batch.hpp"
#include "sql/serve/copy/block_store.hpp"
#include "sql/serve/copy/column_cache.hpp"
#include "sql/serve/copy/key_selection.hpp"

namespace moldau::serve {

/// `sql::take_cell` without its checks, for the rows that this store has written.
[[gnu::always_inline]] inline sql::cell_content take_stored_cell(const char*& at) {
  std::size_t length = static_cast<unsigned char>(*at++);
  if (length >= 0x80) [[unlikely]] {
    std::string_view rest(at - 1, 10);
    length = sql::take_varint(rest);
    at = rest.data();
  }
  if (length == 0) return std::nullopt;
  return std::string_view(std::exchange(at, at + length - 1), length - 1);
}

struct stored_row {
  /// A JSON object.
  std::string_view key;
  /// The key as a lookup spells it, if that differs. For example, a view writes its times in its own time zone.
  sql::cell_content alias;
  std::string_view cells;

  [[nodiscard]] std::string_view lookup_key() const { return alias.value_or(key); }
  [[nodiscard]] static stored_row parse(std::string_view bytes) {
    const char* at = bytes.data();
    const std::string_view key = *take_stored_cell(at);
    const sql::cell_content alias = take_stored_cell(at);
    return {key, alias, {at, bytes.data() + bytes.size()}};
  }
};

/// A place in a topic's history.
struct commit_mark {
  /// It counts the commits of one copy.
  std::uint64_t sequence = 0;
  /// The same in every process.
  std::string id = {};
  /// The keys whose last record can't be read, each with the reason. They have no row. Null if there are none.
  std::shared_ptr<const std::map<key_hash, std::string>> unreadable = {};

  /// Fails with `invalid_record` if one of these keys is unreadable. An empty list stands for all keys.
  [[nodiscard]] result<void> check_keys(std::span<const key_hash> keys) const;
  [[nodiscard]] result<void> check_key(std::string_view key) const;
};

/// Rows that were appended together. A replaced row stays, with the version that has removed it.
struct row_segment {
  explicit row_segment(std::size_t rows_max) : starts(rows_max + 1), removed_at(rows_max) {}

  std::vector<std::uint32_t> starts;
  /// 0 for a current row.
  std::vector<std::atomic<std::uint64_t>> removed_at;
  column_cache columns;
};

/// The rows of one commit. It never changes, takes no lock, and may outlive its store.
class row_snapshot {
 public:
  struct part {
    std::shared_ptr<row_segment> segment;
    block_store::block bytes;
    std::uint32_t rows = 0;

    [[nodiscard]] stored_row row_at(std::uint32_t row) const {
      const std::uint32_t* const start = &segment->starts[row];
      return stored_row::parse({bytes.get() + start[0], start[1] - start[0]});
    }
  };

  /// Whether the row with this entry of `removed_at` is in the snapshot.
  [[nodiscard]] bool has_row(const std::atomic<std::uint64_t>& removed_at) const {
    return removed_at.load(std::memory_order_relaxed) - 1 >= version;
  }

  /// Calls `visit` with the `stored_row` of each of the part's rows.
  template <typename Visit>
  void for_each_row(const part& of, const Visit& visit) const {
    for (std::uint32_t row = 0; row < of.rows; ++row) {
      if (has_row(of.segment->removed_at[row])) visit(of.row_at(row));
    }
  }

  std::vector<part> parts;
  std::uint64_t version = 0;
  std::size_t row_count = 0;
  commit_mark mark;
  /// It counts the memory of the segments' caches.
  block_store* blocks = nullptr;
};

/// Rows by key, in versions. One thread stages changes and publishes them; any thread reads what is published.
///
/// Rows are only appended, so a commit costs time in proportion to its changes, and a snapshot copies no row. Readers
/// don't wait for that time: a commit is prepared without the lock, and shown by swapping in a map of its changes.
class row_store {
 public:
  static constexpr std::size_t segment_rows_max = 2048;
  /// More would delay the writer and other readers.
  static constexpr std::size_t leading_rows_max = 1000;

  explicit row_store(block_store& blocks) : blocks_(blocks) {}
  row_store(const row_store&) = delete;
  row_store& operator=(const row_store&) = delete;
  ~row_store() { blocks_.charge(-charged_bytes_); }

  /// After an error, only readers may use the store. Errors: those of `block_store`.
  [[nodiscard]] result<void> stage(const stored_row& row);
  void stage_removal(std::string_view key) { staged_.push_back({hash_key(key), std::nullopt}); }
  /// The memory that the writer keeps for each row elsewhere. The next `publish` charges it.
  void note_other_bytes(std::size_t size_bytes) { other_bytes_ = size_bytes; }
  [[nodiscard]] std::size_t staged_count() const { return staged_.size(); }

  struct change {
    stored_row row;
    bool is_removal = false;
  };
  /// The last staged change of each key, unless it removes a row that doesn't exist. Valid until the next change.
  [[nodiscard]] std::vector<change> list_staged() const;
  /// For the writer: the key's row, with the staged changes. Valid until the next change.
  [[nodiscard]] std::optional<stored_row> find_staged(const key_hash& key) const;
  /// Shows all staged changes at once. It then moves some rows out of segments that are mostly replaced.
  [[nodiscard]] result<void> publish(commit_mark mark);

  /// Calls `visit` with the key's row or null, and the commit. It must be quick, because it delays the writer.
  template <typename Visit>
  void look_up(std::string_view key, const Visit& visit) const {
    const key_hash hash = hash_key(key);
    const std::scoped_lock lock(mutex_);
    const std::optional<stored_row> row = find(hash);
    visit(row ? &*row : nullptr, mark_);
  }
  /// The same for several keys of one commit, which it returns. It leaves out missing keys. It visits nothing and
  /// returns nothing if more than `leading_rows_max` rows have the first parts of the prefixes.
  [[nodiscard]] std::optional<commit_mark> look_up_all(const key_selection& wanted,
                                                       const std::function<void(const stored_row&)>& visit) const;
  [[nodiscard]] row_snapshot take_snapshot() const;
  [[nodiscard]] commit_mark mark() const;
  [[nodiscard]] std::size_t size() const;

 private:
  struct location {
    std::uint32_t slot = 0;
    std::uint32_t row = 0;
  };
  struct staged_change {
    key_hash key;
    /// Nothing for a removal.
    std::optional<location> row;
    bool has_alias = false;
  };
  /// Nothing for a removed row.
  using change_map = boost::unordered_flat_map<key_hash, std::optional<location>>;
  /// The hash of a key's first part, and the key.
  using leading_entry = std::pair<std::uint64_t, key_hash>;
  struct alias_change {
    key_hash alias;
    key_hash key;
    bool is_removal = false;
  };
  struct segment_slot {
    /// Empty in a free slot. `rows` counts the published ones.
    row_snapshot::part part;
    /// Only the writer uses these two.
    std::uint32_t appended_rows = 0;
    std::uint32_t current_rows = 0;
  };

  [[nodiscard]] std::optional<stored_row> find(const key_hash& key) const;
  [[nodiscard]] stored_row row_at(location at) const { return slots_[at.slot].part.row_at(at.row); }
  [[nodiscard]] result<void> open_segment(std::size_t row_bytes);
  void apply_staged(commit_mark* mark);
  /// Marks the rows that the staged changes replace, for the next version.
  [[nodiscard]] change_map replace_rows(std::vector<alias_change>& aliases);
  [[nodiscard]] std::optional<leading_entry> make_leading_entry(location at, const key_hash& key) const;
  /// Builds a larger index without the lock, because that takes as long as thousands of lookups.
  void reserve_index(std::size_t added);
  void merge_change(const key_hash& key, std::optional<location> row);
  [[nodiscard]] result<void> compact(std::size_t rows_max);

  block_store& blocks_;
  /// The writer holds it to change these members, but not to read them.
  mutable std::mutex mutex_;
  std::vector<segment_slot> slots_;
  boost::unordered_flat_map<key_hash, location> index_;
  /// The last commit's changes, until the index has them all. Readers ask it first, so the writer needs no lock to
  /// overwrite the index's locations of these keys.
  change_map unmerged_;
  boost::unordered_flat_map<key_hash, key_hash> aliases_;
  /// Of the keys with several parts. While a commit is applied, it also has keys without a row.
  std::set<leading_entry> leading_;
  std::size_t row_count_ = 0;
  std::uint64_t version_ = 0;
  commit_mark mark_;

  // Only the writer uses the rest.
  std::vector<staged_change> staged_;
  std::vector<std::uint32_t> free_slots_;
  /// The segment that takes new rows, and its bytes.
  std::uint32_t tail_slot_ = 0;
  std::span<char> tail_;
  std::string encoded_;
  std::size_t other_bytes_ = 0;
  std::int64_t charged_bytes_ = 0;
};

}  // namespace moldau::serve
