#include "cdc/postgres/postgres_labels.hpp"

#include <algorithm>
#include <utility>

namespace moldau::connectors::cdc {

namespace {

/// Also takes the low half of a 64-bit transaction id.
std::uint32_t id_in_cell(const std::optional<std::string>& cell) {
  return static_cast<std::uint32_t>(parse<std::uint64_t>(cell.value_or("")).value_or(0));
}

/// Empty for a table that the last check didn't find.
table_shape shape_of(const relation& described, const catalog_shapes& shapes) {
  const auto known = shapes.tables.find(shape_name(described.id));
  return known != shapes.tables.end() && known->second.oid == described.oid ? known->second : table_shape();
}

bool has_type_hash(const table_shape& shape, const std::string& column) {
  const std::vector<std::string_view> hashes = split_hashes(shape.columns);
  const std::string wanted = column_hash(column);
  const auto found = std::ranges::find(hashes, std::string_view(wanted));
  return found != hashes.end() && ("," + shape.types).contains("," + std::to_string(found - hashes.begin() + 1) + "=");
}

}  // namespace

void label_watch::clear() {
  tables_.clear();
  types_.clear();
}

void label_watch::collect_label(watched_table& in, std::size_t column, std::string_view label) {
  auto& seen = in.seen[column];
  if (seen.contains(label)) return;
  seen.emplace(label);
  collected_.emplace_back(column, label);
}

bool label_watch::collect_labels(const postgres_table& table, std::span<const tuple_cell> row, lsn commit,
                                 const catalog_shapes& shapes) {
  const auto has_labels = [](const table_column& one) { return !one.converter.type().labels.empty(); };
  if (std::ranges::none_of(table.captured->columns(), has_labels)) return false;
  const auto [watched, is_new] = tables_.try_emplace(table.described.oid);
  if (is_new) watched->second.reported_at = shape_of(table.described, shapes).reported_at;
  // A migration of the table was reported after this transaction.
  if (commit < watched->second.reported_at) return false;
  for (std::size_t i = 0; i < row.size(); ++i) {
    const field_converter& converter = table.captured->columns()[i].converter;
    if (!has_labels(table.captured->columns()[i]) || row[i].held != tuple_cell::state::text ||
        !table.captured->needs(i))
      continue;
    if (!converter.type().is_array) {
      collect_label(watched->second, i, row[i].text);
    } else if (const result<value> list = from_postgres_text(row[i].text, converter, table.forms[i])) {
      for (const value& item : list->items()) {
        if (!item.is_null()) collect_label(watched->second, i, item.text());
      }
    }
  }
  return !collected_.empty();
}

result<void> label_watch::read_labels(std::uint32_t type_oid) {
  MOLDAU_TRY_ASSIGN(
      const text_rows rows,
      session_.query("WITH RECURSIVE used(typ) AS (SELECT " + std::to_string(type_oid) +
                     "::oid UNION SELECT unnest(ARRAY[typbasetype, typelem]) FROM used JOIN pg_catalog.pg_type t ON "
                     "t.oid = typ) SELECT enumlabel, e.oid, e.xmin, e.xmin = t.xmin, "
                     "txid_snapshot_xmax(txid_current_snapshot()) FROM used JOIN pg_catalog.pg_type t ON t.oid = typ "
                     "JOIN pg_catalog.pg_enum e ON enumtypid = typ"));
  type_labels& into = types_[type_oid] = {};
  for (const text_row& row : rows) {
    into.by_name[row[0].value_or("")] = {id_in_cell(row[1]), id_in_cell(row[2]), row[3] == "t"};
    into.next_xid = id_in_cell(row[4]);
  }
  return {};
}

const label_watch::label_row* label_watch::find_label(std::uint32_t type_oid, const std::string& name,
                                                      std::uint32_t xid) {
  const type_labels& type = types_[type_oid];
  const auto found = type.by_name.find(name);
  if (found == type.by_name.end()) return nullptr;
  // A label that a later transaction has written may have taken another one's name. The ids wrap around.
  const std::uint32_t later_count = type.next_xid - xid;
  const bool is_later = static_cast<std::int32_t>(later_count) > 0 && found->second.xmin - xid < later_count;
  return is_later && !found->second.is_original ? nullptr : &found->second;
}

result<bool> label_watch::note_labels(const postgres_table& table, std::uint32_t xid, catalog_shapes& shapes) {
  const relation& described = table.described;
  const table_shape shape = shape_of(described, shapes);
  const std::size_t count_before = shapes.labels.size();
  for (const auto& [index, name] : std::exchange(collected_, {})) {
    const relation_column& column = described.columns[index];
    if (find_label(column.type_oid, name, xid) == nullptr) MOLDAU_TRY(read_labels(column.type_oid));
    const label_row* const row = find_label(column.type_oid, name, xid);
    if (row != nullptr && row->oid <= shapes.label_oid_max && has_type_hash(shape, column.name)) continue;
    streamed_label noted{.table_oid = described.oid};
    if (row != nullptr) noted = {described.oid, row->oid, row->xmin};
    if (std::ranges::find(shapes.labels, noted) == shapes.labels.end()) shapes.labels.push_back(noted);
  }
  return shapes.labels.size() > count_before;
}

result<std::set<std::uint32_t>> find_renamed_labels(postgres_session& session,
                                                    const std::vector<streamed_label>& labels) {
  std::set<std::uint32_t> out;
  if (labels.empty()) return out;
  std::vector<std::string> oids;
  oids.reserve(labels.size());
  for (const streamed_label& one : labels) oids.push_back(std::to_string(one.oid));
  MOLDAU_TRY_ASSIGN(const text_rows rows, session.query("SELECT oid, xmin FROM pg_catalog.pg_enum WHERE oid = ANY('{" +
                                                        join(oids, ",") + "}'::oid[])"));
  std::set<std::pair<std::uint32_t, std::uint32_t>> current;
  for (const text_row& row : rows) current.emplace(id_in_cell(row[0]), id_in_cell(row[1]));
  for (const streamed_label& one : labels) {
    if (!current.contains({one.oid, one.xmin})) out.insert(one.table_oid);
  }
  return out;
}

}  // namespace moldau::connectors::cdc
