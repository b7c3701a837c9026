#include "sql/sink/target_check.hpp"

#include "sql/sink/target_table.hpp"

namespace moldau::connectors::sql {

bool target_check::is_same_table(const std::string& one, const std::string& other) const {
  const auto canonical = [&](const std::string& name) {
    return in.canonical_name(options.folds_names ? in.folded(name) : name);
  };
  const table_name left = in.table_from(one);
  const table_name right = in.table_from(other);
  return canonical(left.name) == canonical(right.name) && canonical(left.schema) == canonical(right.schema);
}

result<bool> target_check::is_lost(const std::string& table, bool is_empty_lost) const {
  target_table target(in.table_from(table));
  MOLDAU_TRY_ASSIGN(const bool exists, target.exists(in, options));
  if (!exists || !is_empty_lost) return !exists;
  const auto rows = in.query("SELECT 1 FROM " + in.quoted(target.name()) + " LIMIT 1", {}, 0);
  const result<row> first = rows ? (*rows)->next() : std::unexpected(rows.error());
  if (!first && first.error().retriable()) return std::unexpected(first.error());
  // The user may lack the right to read the table.
  return first && first->empty();
}

result<void> target_check::mark_if_lost(const std::string& table, const std::string& earlier_name,
                                        bool is_empty_lost) const {
  if (!offsets.stores_tables()) return {};
  MOLDAU_TRY_ASSIGN(const bool is_gone, is_lost(table, is_empty_lost));
  if (!is_gone) return {};
  MOLDAU_TRY_ASSIGN(auto lost, offsets.load_all(in));
  std::erase_if(lost, [&](const auto& one) {
    const std::string own = one.second.table.empty() ? options.table_for(one.first.first) : one.second.table;
    return own != earlier_name && !is_same_table(own, table);
  });
  if (lost.empty()) return {};
  const auto mark = [&]() -> result<bool> {
    for (const auto& [partition, position] : lost) MOLDAU_TRY(offsets.mark_lost(in, partition));
    // The positions are locked now. Another task may have marked them and begun to fill the table before that.
    return is_lost(table, is_empty_lost);
  };
  MOLDAU_TRY(in.begin());
  const result<bool> is_still_gone = mark();
  const result<void> ended = in.run(is_still_gone.value_or(false) ? "COMMIT" : "ROLLBACK");
  return is_still_gone ? ended : std::unexpected(is_still_gone.error());
}

result<target_check::verdict> target_check::verify(const connect::record& first, bool starts_over) const {
  const partition_name partition(first.original_topic, first.original_partition);
  MOLDAU_TRY_ASSIGN(const written_position stored, offsets.load(in, partition));
  if (stored.table == written_position::lost_table) return verdict::lacks_records;
  const std::string routed = options.table_for(first.topic);
  const bool is_fixed_route = routed == options.table_for(first.original_topic);
  // A transform may send a later record to another table than the written ones.
  const bool shows_route = is_fixed_route || first.original_offset < stored.next;
  const std::string written = stored.table.empty() && is_fixed_route && offsets.stores_tables() ? routed : stored.table;

  if (written.empty() || written == written_position::several_tables) {
    if (!starts_over) return verdict::holds_records;
    MOLDAU_TRY_ASSIGN(const bool is_gone, shows_route ? is_lost(routed, true) : false);
    if (!is_gone) return verdict::unknown;
    return connect::fatal("The table " + routed + " is missing or empty, but " + partition.first + "-" +
                          std::to_string(partition.second) + " was written up to offset " +
                          std::to_string(stored.next - 1) +
                          ", possibly to other tables too. To write all its records again, stop the connector, reset "
                          "its offsets and resume it. To go on without them, set the offset to " +
                          std::to_string(stored.next));
  }
  const std::string& table = shows_route ? routed : written;
  const bool may_be_respelled = table.ends_with("." + written) || written.ends_with("." + table);
  if (!is_same_table(written, table) && !may_be_respelled) {
    // If the earlier table is gone, it may have been renamed.
    MOLDAU_TRY_ASSIGN(const bool may_be_renamed, is_lost(written, false));
    if (!may_be_renamed) return verdict::lacks_records;
  }
  MOLDAU_TRY(mark_if_lost(table, written, starts_over));
  MOLDAU_TRY_ASSIGN(const written_position marked, offsets.load(in, partition));
  if (marked.table == written_position::lost_table) return verdict::lacks_records;
  MOLDAU_TRY_ASSIGN(const bool is_empty, is_lost(table, true));
  return is_empty ? verdict::unknown : verdict::holds_records;
}

}  // namespace moldau::connectors::sql
