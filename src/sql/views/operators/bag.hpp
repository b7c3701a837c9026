#pragma once

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/views/operators/rows.hpp"
#include "sql/views/state.hpp"

namespace moldau::views {

/// One group's entries in the state, each with a count, in the order of their bytes.
///
/// A small bag is packed into one value, which a single read finds. A large one is spread over a key for each entry, so
/// that a change doesn't rewrite the others.
class bag {
 public:
  /// Returns whether the walk goes on. It must not use the state.
  using visitor = std::function<bool(std::string_view entry, std::int64_t count)>;

  /// Reads the bag. `prefix` is an `operator_setup::state_prefix`, and `key` has a fixed number of cells.
  bag(state& stored, std::string_view prefix, std::string_view key);
  bag(const bag&) = delete;
  bag& operator=(const bag&) = delete;

  /// The sum of the counts.
  [[nodiscard]] std::int64_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  void for_each(const visitor& visit) const;

  void add(std::string_view entry, std::int64_t weight);
  void add(std::span<const weighted_row> rows) {
    for (const weighted_row& row : rows) add(row.payload, row.weight);
  }
  /// Call it after the last change.
  void save();

  [[nodiscard]] bool is_spread() const { return is_spread_; }
  /// The state's key of an entry of a spread bag.
  [[nodiscard]] std::string entry_key(std::string_view entry) const;

 private:
  state& stored_;
  std::string key_;
  std::int64_t size_ = 0;
  bool is_spread_ = false;
  bool is_changed_ = false;
  /// Of a packed bag. The entries point into `packed_` and `added_`.
  std::vector<weighted_row> entries_;
  std::size_t entries_bytes_ = 0;
  std::string packed_;
  std::forward_list<std::string> added_;
};

}  // namespace moldau::views
