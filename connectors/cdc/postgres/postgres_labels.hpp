#pragma once

#include <set>

#include "cdc/postgres/postgres_catalog.hpp"
#include "cdc/postgres/postgres_shapes.hpp"

/// An enum's label that is added, used and renamed between two checks looks like a new one in the catalog. Only the
/// stream has its former name.
namespace moldau::connectors::cdc {

/// Compares the labels in the stream's rows with the catalog.
class label_watch {
 public:
  explicit label_watch(postgres_session& session) : session_(session) {}

  /// Call it after each check of the catalog.
  void clear();
  /// Call it when the table's columns may have changed.
  void forget_table(std::uint32_t oid) { tables_.erase(oid); }
  /// Returns whether the row has labels for `note_labels` that their columns haven't had since the last check.
  [[nodiscard]] bool collect_labels(const postgres_table& table, std::span<const tuple_cell> row, lsn commit,
                                    const catalog_shapes& shapes);
  /// Adds those to `shapes` that its hashes don't cover, and returns whether there were any. The transaction must be
  /// visible to queries.
  [[nodiscard]] result<bool> note_labels(const postgres_table& table, std::uint32_t xid, catalog_shapes& shapes);

 private:
  struct label_row {
    std::uint32_t oid = 0;
    std::uint32_t xmin = 0;
    /// It is unchanged since its type was created.
    bool is_original = false;
  };
  struct watched_table {
    lsn reported_at = 0;
    /// By column.
    std::map<std::size_t, std::set<std::string, std::less<>>> seen = {};
  };
  struct type_labels {
    std::map<std::string, label_row> by_name = {};
    /// No transaction from this one on had committed when the labels were read.
    std::uint32_t next_xid = 0;
  };

  void collect_label(watched_table& in, std::size_t column, std::string_view label);
  [[nodiscard]] result<void> read_labels(std::uint32_t type_oid);
  /// Null if the label may have been renamed since the transaction used it.
  [[nodiscard]] const label_row* find_label(std::uint32_t type_oid, const std::string& name, std::uint32_t xid);

  postgres_session& session_;
  std::map<std::uint32_t, watched_table> tables_;
  /// With their columns.
  std::vector<std::pair<std::size_t, std::string>> collected_;
  /// By a column's type, which may be a domain or an array.
  std::map<std::uint32_t, type_labels> types_;
};

/// The oids of the tables whose streamed labels have been renamed.
[[nodiscard]] result<std::set<std::uint32_t>> find_renamed_labels(postgres_session& session,
                                                                  const std::vector<streamed_label>& labels);

}  // namespace moldau::connectors::cdc
