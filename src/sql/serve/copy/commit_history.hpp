#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "sql/serve/copy/row_store.hpp"
#include "sql/serve/copy/table_shape.hpp"

namespace moldau::serve {

/// A commit as a server-sent event. All subscribers share it.
struct commit_event {
  struct entry {
    /// Of the key as a lookup spells it. A key of several parts has another entry, for its first part.
    key_hash key;
    std::uint32_t start = 0;
    std::uint32_t size = 0;
  };

  commit_mark mark;
  /// Empty if the commit is too large. Subscribers then get a new snapshot.
  shared_bytes text = {};
  /// The place of each change in the text, sorted by key.
  std::vector<entry> entries = {};
  /// The keys that have got an unreadable record. The text shows them as removed, so their subscribers must not get it.
  std::vector<key_hash> unreadable = {};
};

/// `{"key":{...},"value":{...}}`, with a null value for a removal.
void append_change(std::string& to, const table_shape& shape, const row_store::change& change);
inline constexpr std::string_view change_start = R"({"key":)";
inline constexpr std::string_view commit_event_start = "event: commit\ndata: {\"changes\":[";
/// Ends the list of changes, and the event.
void append_event_end(std::string& to, const commit_mark& mark);

[[nodiscard]] commit_event make_commit_event(const table_shape& shape, std::span<const row_store::change> changes,
                                             commit_mark mark);

/// A copy's latest commits. A subscriber is only a position in it, so it costs no queue. Any thread may call it.
class commit_history {
 public:
  explicit commit_history(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  /// The commit that the first event follows.
  void start_at(commit_mark mark);
  void add(commit_event event);

  /// The sequence number of the commit with this id, if the history has all later ones.
  [[nodiscard]] std::optional<std::uint64_t> find(std::string_view id) const;
  /// The next commit, or null if there is none yet. Nothing if the history no longer has it.
  [[nodiscard]] std::optional<std::shared_ptr<const commit_event>> after(std::uint64_t sequence) const;

 private:
  const std::size_t bytes_max_;
  mutable std::mutex mutex_;
  commit_mark start_;
  std::deque<std::shared_ptr<const commit_event>> events_;
  std::size_t size_bytes_ = 0;
};

/// The current rows of a view or a compacted topic.
struct table_copy {
  static constexpr std::size_t default_history_bytes = std::size_t{16} << 20U;
  /// For a view without a key, which may be as large as its inputs.
  static constexpr std::size_t recent_rows_max = 1000;

  table_copy(table_shape of, block_store& blocks, std::size_t history_bytes = default_history_bytes)
      : shape(std::move(of)), rows(blocks), history(history_bytes) {}

  const table_shape shape;
  row_store rows;
  commit_history history;
};

}  // namespace moldau::serve
