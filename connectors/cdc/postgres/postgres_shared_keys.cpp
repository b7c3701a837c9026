#include "cdc/postgres/postgres_shared_keys.hpp"

namespace moldau::connectors::cdc {

namespace {

/// The table and the key of `row`, whose unchanged large values are in `old_row`. Nothing if the key has a null.
std::optional<std::string> key_text(const postgres_table& table, std::span<const tuple_cell> row,
                                    std::span<const tuple_cell> old_row) {
  std::string out = std::to_string(table.described.oid);
  for (const std::size_t column : table.captured->key_columns()) {
    if (column >= row.size()) return std::nullopt;
    const bool is_unchanged = row[column].held == tuple_cell::state::unchanged && column < old_row.size();
    const tuple_cell& cell = is_unchanged ? old_row[column] : row[column];
    if (cell.held != tuple_cell::state::text) return std::nullopt;
    out.append(1, '\0').append(cell.text);
  }
  return out;
}

}  // namespace

void shared_keys::begin_transaction() {
  // `clear` would keep the buckets, and wipe them for every transaction.
  if (!given_.empty()) given_ = std::unordered_set<std::size_t>();
}

bool shared_keys::note_change(const postgres_table& table, const replication_message& change) {
  using kind = replication_message::kind;
  if (change.what == kind::update && !change.has_old_row) return false;
  const auto old_row = change.has_old_row ? std::span(change.old_row) : std::span<const tuple_cell>();
  const auto old_key = key_text(table, old_row, {});
  const auto new_key = change.what == kind::erase ? std::nullopt : key_text(table, change.new_row, old_row);
  if (old_key == new_key) return false;
  const std::hash<std::string> hash;
  const bool is_full = given_.size() >= keys_max;
  if (new_key && !is_full) given_.insert(hash(*new_key));
  return old_key && (is_full || given_.contains(hash(*old_key)));
}

result<std::optional<stored_row>> read_row_with_key(postgres_session& session, const postgres_table& table,
                                                    std::span<const tuple_cell> old_row) {
  relation by_key = table.described;
  std::vector<std::size_t> needed;
  for (std::size_t i = 0; i < by_key.columns.size(); ++i) {
    by_key.columns[i].is_identity = table.captured->is_key(i);
    if (table.captured->needs(i)) needed.push_back(i);
  }
  return read_stored_row(session, by_key, old_row, needed);
}

}  // namespace moldau::connectors::cdc
