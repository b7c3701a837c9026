#include "cdc/postgres/postgres_migrations.hpp"

#include <set>

#include "cdc/postgres/postgres_slot.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr std::size_t stored_shapes_bytes_max = std::size_t{64} << 10U;
constexpr std::size_t table_hash_size = 10;
constexpr std::size_t column_hash_size = 3;
constexpr std::string_view dropped_column_hash = "---";

/// FNV-1a, in letters and digits. Offsets hold it, so it must never change.
std::string name_hash(std::string_view name, std::size_t size) {
  std::uint64_t hash = 0xcbf29ce484222325U;
  for (const char byte : name) hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3U;
  std::string out;
  for (; out.size() < size; hash /= 36) out += "0123456789abcdefghijklmnopqrstuvwxyz"[hash % 36];
  return out;
}

struct table_shape {
  std::string oid;
  /// Changes when the table is rewritten.
  std::string file;
  /// A hash of each column's name, by its number.
  std::string columns = {};
};

/// The cells of a row of the query in `check_migrations`.
enum shape_cell : std::uint8_t { shape_oid, shape_file, shape_column, shape_is_dropped, shape_fills_old_rows };

/// `before` is null for a name that is new. Empty if the log has all of the table's changes.
std::string describe_migration(const table_shape* before, bool is_old_table, const table_shape& now,
                               std::span<const text_row> columns) {
  if (before != nullptr && before->oid != now.oid) return "was replaced by another table of that name";
  if (before == nullptr && is_old_table) return "was renamed or newly included";
  // A new table's first file is named after it.
  if (now.file != (before != nullptr ? before->file : now.oid)) {
    return "was rewritten, as by a column's conversion, a computed default, SET LOGGED, TRUNCATE or VACUUM FULL";
  }
  const std::string_view old_hashes = before != nullptr ? std::string_view(before->columns) : std::string_view();
  for (std::size_t i = 0; i < columns.size(); ++i) {
    if (columns[i][shape_is_dropped] == "t") continue;
    const std::string name = columns[i][shape_column].value_or("");
    if (i * column_hash_size >= old_hashes.size()) {
      if (columns[i][shape_fills_old_rows] == "t") return "has got the column " + name + " with a default";
    } else if (old_hashes.substr(i * column_hash_size, column_hash_size) != name_hash(name, column_hash_size)) {
      return "has a column that was renamed to " + name;
    }
  }
  return {};
}

}  // namespace

value migration_check::stored_shapes() const {
  return shapes.size() > stored_shapes_bytes_max ? value() : value(shapes);
}

result<migration_check> check_migrations(postgres_session& session, const capture_options& options,
                                         std::string_view shapes) {
  // The text has the highest oid of any table, and then "name:oid:file:columns" for each captured one.
  const auto old_oid_max = parse<std::uint32_t>(take_until(shapes, ' '));
  std::map<std::string, table_shape> known;
  while (!shapes.empty()) {
    std::string_view entry = take_until(shapes, ' ');
    table_shape& shape = known[std::string(take_until(entry, ':'))];
    shape.oid = take_until(entry, ':');
    shape.file = take_until(entry, ':');
    shape.columns = entry;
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
    out.shapes += " " + join({name, now.oid, now.file, now.columns}, ":");
    if (!old_oid_max) continue;
    const auto found = known.find(name);
    const table_shape* const before = found == known.end() ? nullptr : &found->second;
    std::string description = describe_migration(before, table.oid <= *old_oid_max, now, {first, last});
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
    const std::string subject = "The table " + one.table.id.text() + " ";
    if (!one.table.is_logged) {
      setup.warn(subject + "is UNLOGGED, so its changes don't arrive");
      continue;
    }
    const auto owner = std::ranges::find_if(streamed, [&](const published_table& each) {
      return each.oid == one.table.oid || (each.is_partitioned && one.table.descends_from(each));
    });
    if (owner == streamed.end()) continue;
    const std::string lost_rows = one.may_have_lost_rows ? ". Any rows that it has lost that way get no delete" : "";
    // A table that is added to the publication is read anyway.
    if (!owner->awaits_publication && !is_set_to(setup.options.all, "migration.handling.mode", "snapshot")) {
      setup.warn(subject + one.description +
                 ", so its rows may differ from their last records. Send an incremental snapshot of it, or set "
                 "migration.handling.mode=snapshot for later migrations" +
                 lost_rows);
    } else if (!owner->awaits_publication || one.may_have_lost_rows) {
      setup.context.log(one.may_have_lost_rows ? severity::warning : severity::info,
                        subject + one.description + ". Reading its rows again" + lost_rows);
      if (!owner->awaits_publication) wanted.insert(owner->id);
    }
  }
  return std::vector(wanted.begin(), wanted.end());
}

}  // namespace moldau::connectors::cdc
