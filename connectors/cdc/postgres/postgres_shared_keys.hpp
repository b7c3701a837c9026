#pragma once

#include <unordered_set>

#include "cdc/postgres/postgres_large_values.hpp"

namespace moldau::connectors::cdc {

/// Finds the deletes of a key that another row may still have.
///
/// Under a deferrable constraint, `UPDATE t SET id = id + 1` gives row 1 the key 2 before row 2 gives it up. Two rows
/// share a key only if the open transaction has given it to one of them, so this class remembers such keys.
class shared_keys {
 public:
  void begin_transaction();
  /// Call it for each row change of a table with a deferrable key, also for those that were sent before. Returns
  /// whether the change takes a row away from a key that the transaction has given out.
  [[nodiscard]] bool note_change(const postgres_table& table, const replication_message& change);

 private:
  /// Beyond this, every key counts as given out.
  static constexpr std::size_t keys_max = 500'000;

  /// Hashes: a collision only costs a query.
  std::unordered_set<std::size_t> given_;
};

/// Reads the row that now has the key of `old_row`. Later changes of it follow in the stream, so its newest version
/// will do.
[[nodiscard]] result<std::optional<stored_row>> read_row_with_key(postgres_session& session,
                                                                  const postgres_table& table,
                                                                  std::span<const tuple_cell> old_row);

}  // namespace moldau::connectors::cdc
