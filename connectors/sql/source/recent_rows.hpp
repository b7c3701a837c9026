#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/connect/value.hpp"

namespace moldau::connectors::sql {

/// The last rows that were read from a table by their numbers. SQLite gives a new row the number of the deleted last
/// one, so only a row that is still the same proves that nothing up to its number is new.
class recent_rows {
 public:
  /// From `text`, which may be empty or damaged.
  explicit recent_rows(std::string_view stored = {});

  /// The numbers increase.
  void add(std::int64_t number, connect::value row);
  [[nodiscard]] bool has(std::int64_t number, const connect::value& row) const;
  /// Nothing forgets all rows.
  void forget_after(std::optional<std::int64_t> number);

  [[nodiscard]] bool empty() const { return rows_.empty(); }
  [[nodiscard]] std::int64_t lowest() const { return rows_.front().number; }
  [[nodiscard]] std::int64_t highest() const { return rows_.back().number; }
  /// For an offset.
  [[nodiscard]] std::string text() const;

 private:
  struct entry {
    std::int64_t number = 0;
    /// Most rows are forgotten before their hash is needed. Null for one from an offset.
    connect::value row = {};
    std::uint32_t stored_hash = 0;

    [[nodiscard]] std::uint32_t hash() const;
  };

  std::deque<entry> rows_;
};

}  // namespace moldau::connectors::sql
