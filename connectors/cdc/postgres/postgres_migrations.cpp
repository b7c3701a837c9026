#include "cdc/postgres/postgres_migrations.hpp"

#include <map>
#include <set>

#include "cdc/core/migrations.hpp"
#include "cdc/postgres/postgres_definitions.hpp"
#include "cdc/postgres/postgres_labels.hpp"
#include "cdc/postgres/postgres_slot.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr std::size_t stored_shapes_bytes_max = std::size_t{96} << 10U;

/// A table's definition now, and all that is known of it since the last check.
struct table_history {
  const defined_table& now;
  /// Null for a name that is new.
  const table_shape* before = nullptr;
  /// The table existed at the last check.
  bool is_old = false;
  /// The connector publishes and reads a table that the publication lacks.
  bool is_published_by_connector = false;
  /// The stream's versions of the table under its name.
  std::vector<const streamed_relation*> streamed = {};
  bool had_other_name = false;
  bool had_namesake = false;
  bool had_renamed_label = false;
};

bool has_list_item(const std::string& list, std::string_view start) {
  return ("," + list).contains("," + std::string(start));
}

/// Now or earlier.
bool has_lost_unseen_column(const table_history& of) {
  if (of.before != nullptr && has_column_hash(of.before->former_columns, dropped_column_hash)) return true;
  const std::string_view columns = of.now.shape.columns;
  const std::size_t seen_size = of.before != nullptr ? std::min(of.before->columns.size(), columns.size()) : 0;
  return has_column_hash(columns.substr(seen_size), dropped_column_hash);
}

bool is_late_column(const table_history& of, std::size_t index) {
  const std::string hash = column_hash(of.now.columns[index].name);
  if (of.now.columns[index].is_dropped || has_column_hash(of.now.shape.generated_columns, hash)) return false;
  if (of.before != nullptr &&
      (index * column_hash_size >= of.before->columns.size() || has_column_hash(of.before->late_columns, hash)))
    return true;
  return !of.now.has_column_list &&
         std::ranges::any_of(of.streamed, [&](const auto* one) { return !has_column_hash(one->columns, hash); });
}

table_shape next_shape(const table_history& of) {
  table_shape out = of.now.shape;
  if (of.before != nullptr) {
    out.add_former_columns(of.before->former_columns + of.before->columns);
    out.reported_at = of.before->reported_at;
    out.named_at = of.before->named_at;
  }
  for (const streamed_relation* const one : of.streamed) out.add_former_columns(one->columns);
  if (has_lost_unseen_column(of)) out.former_columns += dropped_column_hash;
  for (std::size_t i = 0; i < of.now.columns.size(); ++i) {
    if (is_late_column(of, i)) out.late_columns += column_hash(of.now.columns[i].name);
  }
  return out;
}

bool was_out_of_publication(const table_history& of) {
  const std::string& entries = of.now.shape.publication_entries;
  std::string_view earlier = of.before->publication_entries;
  if (earlier.empty()) return !entries.empty() && !of.is_published_by_connector;
  while (!earlier.empty()) {
    if (has_list_item(entries, std::string(take_until(earlier, ',')) + ",")) return false;
  }
  return true;
}

bool replaces_other_table(const table_history& of) {
  return of.had_namesake || (of.before != nullptr && of.before->oid != of.now.shape.oid);
}

/// Describes a migration that can also remove rows. Empty if there was none.
std::string describe_table_change(const table_history& of) {
  const table_shape& now = of.now.shape;
  if (replaces_other_table(of)) return "was replaced by another table of that name";
  if (of.before == nullptr && of.is_old) return "was renamed or newly included";
  // A new table's first file is named after it.
  if (!of.now.table.is_partitioned && now.file != (of.before != nullptr ? of.before->file : std::to_string(now.oid))) {
    return "was rewritten, as by a column's conversion, a computed default, SET LOGGED, TRUNCATE or VACUUM FULL";
  }
  if (of.had_other_name) return "has had changes under another name";
  if (of.before != nullptr && was_out_of_publication(of)) return "has been out of the publication";
  return {};
}

std::string describe_column_change(const table_history& of, std::size_t index) {
  const defined_column& column = of.now.columns[index];
  if (column.is_dropped) return {};
  const std::string hash = column_hash(column.name);
  const table_shape none;
  const table_shape& before = of.before != nullptr ? *of.before : none;
  if (index * column_hash_size >= before.columns.size()) {
    if (column.fills_old_rows) return "has got the column " + column.name + " with a default";
    if (has_lost_unseen_column(of) || has_column_hash(before.columns + before.former_columns, hash))
      return "has got the column " + column.name + " after losing another one";
  } else if (before.columns.compare(index * column_hash_size, column_hash_size, hash) != 0) {
    return "has a column that was renamed to " + column.name;
  }
  if (has_column_hash(before.generated_columns, hash) && !has_column_hash(of.now.shape.generated_columns, hash))
    return "has a column that is no longer generated, " + column.name;
  const std::string number = std::to_string(index + 1) + "=";
  if (has_list_item(before.types, number) && !has_list_item(before.types, number + column.old_type_hash + ","))
    return "has a column whose type was altered, " + column.name;
  if (!has_list_item(before.types, number) && column.has_later_nested_label)
    return "has a new column whose type was altered, " + column.name;
  // A sink gives the earlier rows the default of a new field.
  const auto had_default = [&](const auto* one) { return has_column_hash(one->columns_with_defaults, hash); };
  if (is_late_column(of, index) && (column.has_default || std::ranges::any_of(of.streamed, had_default)))
    return "has got a default for the column " + column.name + ", which its earlier rows don't have";
  return {};
}

std::string describe_streamed_columns(const table_history& of, const streamed_relation& streamed) {
  const std::string current = of.now.shape.streamed_columns();
  const std::string known = of.before != nullptr ? of.before->columns + of.before->former_columns : "";
  std::string remaining;
  for (const std::string_view one : split_hashes(streamed.columns)) {
    if (has_column_hash(current, one)) remaining += one;
    if (!has_column_hash(of.now.shape.columns + known, one))
      return "has had a new column that is already renamed or dropped";
  }
  // Columns are only appended, so any other order means that a name has moved.
  if (of.now.has_column_list || current.starts_with(remaining)) return {};
  return "has a column whose name another column has taken";
}

/// Nothing if the log has all of the table's changes.
std::optional<table_migration> find_migration(const table_history& of) {
  std::string description = describe_table_change(of);
  const bool may_have_lost_rows = !description.empty() && (of.before != nullptr || of.had_namesake);
  for (std::size_t i = 0; i < of.now.columns.size() && description.empty(); ++i) {
    description = describe_column_change(of, i);
  }
  for (const streamed_relation* const one : of.streamed) {
    if (description.empty()) description = describe_streamed_columns(of, *one);
  }
  if (description.empty() && of.had_renamed_label) description = "has had an enum's label that was renamed";
  if (description.empty()) return std::nullopt;
  return table_migration{of.now.table, std::move(description), may_have_lost_rows,
                         of.before != nullptr || of.had_namesake || !of.streamed.empty(), replaces_other_table(of)};
}

table_history history_of(const defined_table& now, const catalog_shapes& known, bool is_published_by_connector) {
  const std::string name = shape_name(now.table.id);
  const auto before = known.tables.find(name);
  table_history out{.now = now,
                    .before = before == known.tables.end() ? nullptr : &before->second,
                    .is_old = now.table.oid <= known.table_oid_max.value_or(0),
                    .is_published_by_connector = is_published_by_connector};
  for (const streamed_relation& one : known.streamed) {
    const bool is_same_table = one.oid == now.table.oid;
    if (is_same_table && one.name == name) out.streamed.push_back(&one);
    out.had_other_name = out.had_other_name || (is_same_table && one.name != name);
    out.had_namesake = out.had_namesake || (!is_same_table && one.name == name);
  }
  return out;
}

/// Reports the captured names that have lost their tables.
void add_missing_tables(const catalog_shapes& known, const std::vector<catalog_table>& all, migration_check& into) {
  std::map<std::string, std::uint32_t> names;
  for (const auto& [name, one] : known.tables) names[name] = one.oid;
  for (const streamed_relation& one : known.streamed) {
    if (!one.name.empty()) names.try_emplace(one.name, one.oid);
  }
  for (const auto& [name, oid] : names) {
    if (into.shapes.tables.contains(name)) continue;
    const auto found = std::ranges::find(all, oid, &catalog_table::oid);
    std::string fate = "was dropped";
    if (found != all.end()) {
      const bool has_its_name = shape_name(found->id) == name;
      // The signal table has no shape, and neither has a table without columns.
      if (has_its_name && !known.tables.contains(name)) continue;
      fate = has_its_name ? "was detached or is no longer included" : "was renamed to " + found->id.text();
    }
    into.warnings.push_back("The table " + name + " " + fate + ", and its rows get no delete");
    into.lost_tables.push_back(name);
  }
}

}  // namespace

std::string migration_check::captured_name(const relation& described, lsn commit) const {
  for (const auto& [name, one] : shapes.tables) {
    if (one.oid == described.oid && commit >= one.named_at && name != shape_name(described.id)) return name;
  }
  return {};
}

bool migration_check::note_relation(const relation& described, const captured_table* captured, lsn commit) {
  streamed_relation seen{.oid = described.oid};
  if (captured != nullptr) {
    seen.name = shape_name(described.id);
    for (const table_column& one : captured->columns()) {
      seen.columns += column_hash(one.name);
      if (!one.default_value.is_null()) seen.columns_with_defaults += column_hash(one.name);
    }
  }
  bool is_relevant = captured != nullptr || described.oid > shapes.table_oid_max.value_or(0);
  for (auto& [name, one] : shapes.tables) {
    if (one.oid != seen.oid && name != seen.name) continue;
    const bool is_same = one.oid == seen.oid && name == seen.name;
    // The migration was reported after this transaction.
    if (commit < (is_same ? one.reported_at : one.named_at)) {
      if (name == seen.name) one.add_former_columns(seen.columns);
      return name == seen.name;
    }
    const auto is_late = [&one](std::string_view hash) { return has_column_hash(one.late_columns, hash); };
    is_relevant = !is_same || seen.columns != one.streamed_columns() ||
                  std::ranges::any_of(split_hashes(seen.columns_with_defaults), is_late);
  }
  if (!is_relevant || std::ranges::find(shapes.streamed, seen) != shapes.streamed.end()) return false;
  shapes.streamed.push_back(std::move(seen));
  return true;
}

value migration_check::stored_shapes() const {
  const std::string text = shapes.text();
  return text.size() > stored_shapes_bytes_max ? value() : value(text);
}

result<migration_check> check_migrations_in_transaction(postgres_session& session, const capture_options& options,
                                                        const catalog_shapes& known) {
  MOLDAU_TRY_ASSIGN(const table_definitions now, read_definitions(session, options, known.label_oid_max));
  // The definitions' hashes cover these labels from now on.
  MOLDAU_TRY_ASSIGN(const auto relabelled, find_renamed_labels(session, known.labels));
  migration_check out{.shapes = {.label_oid_max = now.label_oid_max, .publication_version = now.publication_version}};
  MOLDAU_TRY_ASSIGN(const bool is_maintained, maintains_publication(session, options));
  std::uint32_t oid_max = 0;
  for (const catalog_table& one : now.all) oid_max = std::max(oid_max, one.oid);
  out.shapes.table_oid_max = oid_max;
  for (const auto& [oid, table] : now.captured) {
    table_shape& shape = out.shapes.tables[shape_name(table.table.id)] = table.shape;
    if (!known.table_oid_max) continue;
    table_history history = history_of(table, known, is_maintained);
    history.had_renamed_label = relabelled.contains(oid);
    shape = next_shape(history);
    std::optional<table_migration> found = find_migration(history);
    if (!found) continue;
    out.found.push_back(*std::move(found));
    shape.late_columns.clear();
    shape.reported_at = now.log_end;
    if (history.before == nullptr || history.before->oid != oid) shape.named_at = now.log_end;
  }
  add_missing_tables(known, now.all, out);
  if (!known.publication_version.empty() && known.publication_version != now.publication_version) {
    out.warnings.push_back("The publication " + std::string(trim(options.all.text("publication.name"))) +
                           " was altered or replaced. If it has left out operations meanwhile, those changes are "
                           "missing");
  }
  return out;
}

result<migration_check> check_migrations(postgres_session& session, const capture_options& options,
                                         const catalog_shapes& known) {
  MOLDAU_TRY(session.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"));
  result<migration_check> out = check_migrations_in_transaction(session, options, known);
  const auto ended = session.query("ROLLBACK");
  if (out) MOLDAU_TRY(ended);
  return out;
}

result<std::vector<snapshot_request>> handle_migrations(postgres_session& session, const capture_setup& setup,
                                                        const migration_check& check) {
  for (const std::string& line : check.warnings) setup.warn(line);
  for (const std::string& name : check.lost_tables) {
    setup.report_stale_copies(name, "is gone or no longer captured, and they keep its rows");
  }
  std::vector<snapshot_request> out;
  if (check.found.empty()) return out;
  MOLDAU_TRY_ASSIGN(const auto streamed, prepare_publication(session, setup, false));
  // Whether the topic has had all rows of the table.
  std::map<table_id, bool> wanted;
  std::set<table_id> replaced;
  for (const table_migration& one : check.found) {
    if (!one.table.is_logged) {
      setup.warn("The table " + one.table.id.text() + " is UNLOGGED, so its changes don't arrive");
      continue;
    }
    const auto owner = std::ranges::find_if(streamed, [&](const published_table& each) {
      return each.oid == one.table.oid || (each.is_partitioned && one.table.descends_from(each));
    });
    if (owner == streamed.end()) continue;
    const bool truncates = one.is_replacement && owner->oid == one.table.oid && !setup.options.skips('t');
    if (truncates) replaced.insert(owner->id);
    // A table that is added to the publication is read anyway, but without a truncation.
    if (report_migration(setup, one.table.id, one.description, one.may_have_lost_rows && !truncates,
                         owner->awaits_publication && !truncates)) {
      wanted.try_emplace(owner->id, true).first->second &= one.was_captured;
    }
  }
  for (const auto& [table, is_resent] : wanted) {
    out.push_back({.table = table.text(), .is_marked_as_resent = is_resent, .truncates = replaced.contains(table)});
  }
  return out;
}

}  // namespace moldau::connectors::cdc
