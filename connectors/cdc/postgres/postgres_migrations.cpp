#include "cdc/postgres/postgres_migrations.hpp"

#include <set>

#include "cdc/core/migrations.hpp"
#include "cdc/postgres/postgres_slot.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr std::size_t stored_shapes_bytes_max = std::size_t{64} << 10U;
constexpr std::size_t table_hash_size = 10;
constexpr std::size_t column_hash_size = 3;
constexpr std::string_view dropped_column_hash = "---";

struct table_shape {
  std::string oid;
  /// Changes when the table is rewritten.
  std::string file;
  /// A hash of each column's name, by its number.
  std::string columns = {};
  /// The hashes of the names that the table has had. A consumer may still have values under them.
  /// `dropped_column_hash` stands for a column that came and went between two checks, and so may have had any name.
  std::string former_columns = {};
};

/// Precedes the hashes of a table and of a column that the stream has had since the last check.
constexpr char streamed_column_mark = '+';

bool has_column_hash(std::string_view hashes, std::string_view wanted) {
  for (std::size_t at = 0; at < hashes.size(); at += column_hash_size) {
    if (hashes.substr(at, column_hash_size) == wanted) return true;
  }
  return false;
}

void add_former_columns(table_shape& now, std::string_view hashes) {
  for (std::size_t at = 0; at < hashes.size(); at += column_hash_size) {
    const std::string_view one = hashes.substr(at, column_hash_size);
    if (one != dropped_column_hash && !has_column_hash(now.columns + now.former_columns, one))
      now.former_columns += one;
  }
}

/// Now or earlier. `before` is null for a new table.
bool has_lost_unseen_column(const table_shape* before, const table_shape& now) {
  if (before != nullptr && has_column_hash(before->former_columns, dropped_column_hash)) return true;
  const std::size_t seen_size = before != nullptr ? std::min(before->columns.size(), now.columns.size()) : 0;
  return has_column_hash(std::string_view(now.columns).substr(seen_size), dropped_column_hash);
}

/// From "oid:file:columns:former columns".
table_shape parse_table_shape(std::string_view text) {
  table_shape out;
  for (std::string* part : {&out.oid, &out.file, &out.columns, &out.former_columns}) *part = take_until(text, ':');
  return out;
}

/// The cells of a row of the query in `check_migrations`.
enum shape_cell : std::uint8_t { shape_oid, shape_file, shape_column, shape_is_dropped, shape_fills_old_rows };

/// `before` is null for a name that is new. Empty if the log has all of the table's changes.
std::string describe_migration(const table_shape* before, bool is_old_table, const table_shape& now,
                               std::span<const text_row> columns, std::string_view streamed_columns) {
  if (before != nullptr && before->oid != now.oid) return "was replaced by another table of that name";
  if (before == nullptr && is_old_table) return "was renamed or newly included";
  // A new table's first file is named after it.
  if (now.file != (before != nullptr ? before->file : now.oid)) {
    return "was rewritten, as by a column's conversion, a computed default, SET LOGGED, TRUNCATE or VACUUM FULL";
  }
  const std::string_view old_hashes = before != nullptr ? std::string_view(before->columns) : std::string_view();
  const std::string used_hashes = before != nullptr ? before->columns + before->former_columns : "";
  const bool has_unknown_name = has_column_hash(now.former_columns, dropped_column_hash);
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const bool is_new = i * column_hash_size >= old_hashes.size();
    if (columns[i][shape_is_dropped] == "t") continue;
    const std::string name = columns[i][shape_column].value_or("");
    if (is_new) {
      if (columns[i][shape_fills_old_rows] == "t") return "has got the column " + name + " with a default";
      if (has_unknown_name || has_column_hash(used_hashes, name_hash(name, column_hash_size)))
        return "has got the column " + name + " after losing another one";
    } else if (old_hashes.substr(i * column_hash_size, column_hash_size) != name_hash(name, column_hash_size)) {
      return "has a column that was renamed to " + name;
    }
  }
  for (std::size_t at = 0; at < streamed_columns.size(); at += column_hash_size) {
    if (!has_column_hash(now.columns, streamed_columns.substr(at, column_hash_size)))
      return "has had a new column that is already renamed or dropped";
  }
  return {};
}

}  // namespace

void migration_check::note_streamed_columns(const relation& described) {
  const std::string table = name_hash(postgres_name(described.id), table_hash_size);
  table_shape known;
  if (const std::size_t at = shapes.find(" " + table + ":"); at != std::string::npos) {
    std::string_view rest = std::string_view(shapes).substr(at + table_hash_size + 2);
    known = parse_table_shape(take_until(rest, ' '));
  }
  for (const relation_column& one : described.columns) {
    const std::string column = name_hash(one.name, column_hash_size);
    if (has_column_hash(known.columns, column) || has_column_hash(known.former_columns, column)) continue;
    const std::string entry = std::string{' ', streamed_column_mark} + table + column;
    if (!shapes.contains(entry)) shapes += entry;
  }
}

value migration_check::stored_shapes() const {
  return shapes.size() > stored_shapes_bytes_max ? value() : value(shapes);
}

result<migration_check> check_migrations(postgres_session& session, const capture_options& options,
                                         std::string_view shapes) {
  // The text has the highest oid of any table, and then "name:oid:file:columns:former columns" for each captured one.
  const auto old_oid_max = parse<std::uint32_t>(take_until(shapes, ' '));
  std::map<std::string, table_shape> known;
  std::map<std::string, std::string> streamed;
  while (!shapes.empty()) {
    std::string_view entry = take_until(shapes, ' ');
    if (entry.starts_with(streamed_column_mark) && entry.size() > table_hash_size) {
      streamed[std::string(entry.substr(1, table_hash_size))] += entry.substr(1 + table_hash_size);
      continue;
    }
    const std::string name(take_until(entry, ':'));
    known[name] = parse_table_shape(entry);
  }
  MOLDAU_TRY_ASSIGN(const auto all, list_postgres_tables(session, options));
  std::map<std::string, const catalog_table*> captured;
  std::vector<std::string> oids;
  std::uint32_t oid_max = 0;
  for (const catalog_table& one : all) {
    oid_max = std::max(oid_max, one.oid);
    if (!one.is_captured() || one.is_partitioned || options.is_signal_table(one.id)) continue;
    captured[oids.emplace_back(std::to_string(one.oid))] = &one;
  }
  MOLDAU_TRY_ASSIGN(const text_rows rows,
                    session.query("SELECT c.oid, relfilenode, attname, attisdropped, atthasmissing FROM "
                                  "pg_catalog.pg_class c JOIN pg_catalog.pg_attribute ON attrelid = c.oid AND attnum > "
                                  "0 WHERE c.oid = ANY('{" +
                                  join(oids, ",") + "}'::oid[]) ORDER BY c.oid, attnum"));
  migration_check out{.found = {}, .shapes = std::to_string(oid_max)};
  for (auto first = rows.begin(), last = first; first != rows.end(); first = last) {
    table_shape now{.oid = (*first)[shape_oid].value_or(""), .file = (*first)[shape_file].value_or("")};
    for (; last != rows.end() && (*last)[shape_oid] == now.oid; ++last) {
      now.columns += (*last)[shape_is_dropped] == "t" ? std::string(dropped_column_hash)
                                                      : name_hash((*last)[shape_column].value_or(""), column_hash_size);
    }
    const catalog_table& table = *captured.at(now.oid);
    const std::string name = name_hash(postgres_name(table.id), table_hash_size);
    const auto found = known.find(name);
    const table_shape* const before = found == known.end() ? nullptr : &found->second;
    if (before != nullptr) add_former_columns(now, before->former_columns + before->columns);
    add_former_columns(now, streamed[name]);
    if (old_oid_max && has_lost_unseen_column(before, now)) now.former_columns += dropped_column_hash;
    out.shapes += " " + join({name, now.oid, now.file, now.columns, now.former_columns}, ":");
    if (!old_oid_max) continue;
    std::string description = describe_migration(before, table.oid <= *old_oid_max, now, {first, last}, streamed[name]);
    if (description.empty()) continue;
    out.found.push_back({table, std::move(description), before != nullptr && before->file != now.file});
  }
  return out;
}

result<std::vector<table_id>> handle_migrations(postgres_session& session, const capture_setup& setup,
                                                const std::vector<table_migration>& found) {
  if (found.empty()) return std::vector<table_id>();
  MOLDAU_TRY_ASSIGN(const auto streamed, prepare_publication(session, setup, false));
  std::set<table_id> wanted;
  for (const table_migration& one : found) {
    if (!one.table.is_logged) {
      setup.warn("The table " + one.table.id.text() + " is UNLOGGED, so its changes don't arrive");
      continue;
    }
    const auto owner = std::ranges::find_if(streamed, [&](const published_table& each) {
      return each.oid == one.table.oid || (each.is_partitioned && one.table.descends_from(each));
    });
    if (owner == streamed.end()) continue;
    // A table that is added to the publication is read anyway.
    if (report_migration(setup, one.table.id, one.description, one.may_have_lost_rows, owner->awaits_publication))
      wanted.insert(owner->id);
  }
  return std::vector(wanted.begin(), wanted.end());
}

}  // namespace moldau::connectors::cdc
