#include "table_setup.hpp"

#include <algorithm>
#include <set>

#include "conversion.hpp"
#include "members.hpp"
#include "row_keys.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr int setup_attempts_max = 6;
constexpr std::size_t plain_name_bytes_max = 128;

/// If the catalog rejects an unusual name from a record, only that record is refused. With a name that every catalog
/// takes, the fault is elsewhere and would refuse all records.
std::unexpected<error> blame_route(const error& why, const table_client& table, const sink_options& options) {
  const bool is_plain = table.name.size() <= plain_name_bytes_max &&
                        table.name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_.") == std::string::npos;
  return why.code == bad_request && options.is_dynamic && !is_plain ? bad_data(why.message) : std::unexpected(why);
}

/// The column type for ISO 8601 text; `string` for other text.
type_kind kind_of_time_text(const value& text) {
  std::string scratch;
  if (to_scalar({.kind = type_kind::date}, {}, text, scratch)) return type_kind::date;
  if (!to_scalar({.kind = type_kind::timestamp}, {}, text, scratch)) return type_kind::string;
  const std::string_view time = text.text().substr(std::min(text.text().find(':'), text.text().size()));
  return time.find_first_of("Zz+-") == std::string_view::npos ? type_kind::timestamp : type_kind::timestamptz;
}

/// JSON has no times, and its null has no type. So the partition transform decides the type of such a top-level field.
void type_partition_columns(field& root, const std::vector<partition_term>& terms, const change& what,
                            bool ignores_case) {
  const members row(*what.row_type, *what.row);
  for (std::size_t i = 0; i < row.size(); ++i) {
    bool is_source = false;
    bool is_time = false;
    for (const auto& [name, transform] : terms) {
      if (!is_same_name(name, row.name(i), ignores_case)) continue;
      is_source = true;
      is_time = is_time || (transform.kind >= transform_kind::year && transform.kind <= transform_kind::hour);
    }
    if (!is_source) continue;
    const auto column = std::ranges::find(root.children, row.name(i), &field::name);
    if (column == root.children.end() && row.at(i).is_null()) {
      root.children.push_back(
          {.name = std::string(row.name(i)), .kind = is_time ? type_kind::timestamptz : type_kind::string});
    } else if (column != root.children.end() && is_time && column->kind == type_kind::string) {
      column->kind = row.at(i).is_null() ? type_kind::timestamptz : kind_of_time_text(row.at(i));
    }
  }
}

/// Iceberg finds columns by their paths, so "a.b" can't exist beside b in a. Adds the paths to `paths`.
result<void> check_column_paths(const field& parent, const std::string& prefix, std::set<std::string>& paths) {
  for (const field& one : parent.children) {
    const std::string path = prefix + one.name;
    if (!paths.insert(path).second) {
      return bad_data("Iceberg can't tell a field with a dot in its name from a nested one, and both would be " + path +
                      ". Rename the field");
    }
    MOLDAU_TRY(check_column_paths(one, path + ".", paths));
  }
  return {};
}

std::unexpected<error> refuse_partition_name(const std::string& name) {
  return bad_data("The field " + name + " has the name of one of the table's partition fields. Rename the field");
}

/// Without a schema, one row shows neither the type of a null, nor whether 12 is followed by 11.5. So the later rows
/// with the same fields count too.
void fit_following_rows(table_schema& columns, const sink_options& options, const connect::record& first,
                        const change& what) {
  if (*what.row_type || !options.route_field.empty()) return;
  for (const connect::record& one : what.following) {
    const auto later = read_change(one, options);
    if (one.topic != first.topic || !later || later->is_delete || *later->row_type) continue;
    bool has_known_fields = later->row->map_size() > 0;
    for (std::size_t i = 0; i < later->row->map_size(); ++i) {
      has_known_fields &= what.row->find(later->row->map_key(i).text()) != nullptr;
    }
    table_schema wider = columns;
    if (!has_known_fields || !evolve_schema(wider, {}, *later->row, options.rules)) continue;
    row_encoder encoder(wider.root, options.rules);
    std::string row;
    std::set<std::string> paths;
    const bool fits = encoder.encode({}, *later->row, row) && encoder.encode({}, *what.row, row);
    if (fits && check_column_paths(wider.root, "", paths)) columns = wider;
  }
}

/// A double can't identify a row, and most partition transforms don't take one.
schema_rules with_id_names(schema_rules rules, const table_options& table, const connect::record& first) {
  rules.id_names = table.id_columns;
  for (const auto& [path, transform] : table.partition_by) {
    rules.id_names.push_back(path);
    rules.id_names.push_back(path.substr(path.rfind('.') + 1));
  }
  const members key(first.key_schema, first.key);
  for (std::size_t i = 0; key.is_valid() && i < key.size(); ++i) rules.id_names.emplace_back(key.name(i));
  return rules;
}

result<void> create_table_for(const table_client& table, const sink_options& options, const connect::record& first,
                              const change& what) {
  const table_options& own = options.of_table(table.name);
  MOLDAU_TRY_ASSIGN(const auto root, infer_column(*what.row_type, *what.row, with_id_names(options.rules, own, first)));
  if (!root || root->kind != type_kind::structure) {
    return bad_data("A table can only be created from a struct, or from a map without a schema, that has a field");
  }
  table_schema columns{.root = *root};
  columns.root.is_required = true;
  type_partition_columns(columns.root, own.partition_by, what, options.rules.ignores_case);
  fit_following_rows(columns, options, first, what);
  std::int32_t last_id = 0;
  assign_ids(columns.root, last_id);
  if (options.upserts || !own.id_columns.empty()) {
    const auto keys = row_keys::choose_columns(columns, own.id_columns, first, options.rules.ignores_case);
    if (!keys) return bad_data(keys.error().message);
    for (field& column : columns.root.children) {
      if (find_by_id(*keys, column.id) == nullptr) continue;
      column.is_required = true;
      columns.identifier_ids.push_back(column.id);
    }
  }
  MOLDAU_TRY_ASSIGN(const partition_spec spec, make_spec(own.partition_by, columns.root, options.rules.ignores_case));
  std::set<std::string> paths;
  MOLDAU_TRY(check_column_paths(columns.root, "", paths));
  for (const partition_field& one : spec.fields) {
    if (one.transform.kind != transform_kind::identity && paths.contains(one.output.name)) {
      return refuse_partition_name(one.output.name);
    }
  }
  // A record that is refused must not decide the schema.
  std::string row;
  MOLDAU_TRY(row_encoder(columns.root, options.rules).encode(*what.row_type, *what.row, row));
  return table.create(columns, spec, options.create_properties);
}

}  // namespace

result<std::optional<table_state>> open_table(const table_client& table, const sink_options& options,
                                              const connect::record& first, const change& what) {
  for (int attempt = 0; attempt < setup_attempts_max; ++attempt) {
    auto state = table.load();
    if (state) {
      if (!options.upserts || state->unpartitioned_spec_id) return *std::move(state);
      MOLDAU_TRY_ASSIGN(const field keys,
                        row_keys::choose_columns(state->columns, options.of_table(table.name).id_columns, first,
                                                 options.rules.ignores_case));
      if (key_decides_partition(*state, keys)) return *std::move(state);
      const auto added = table.add_unpartitioned_spec(*state);
      if (!added && added.error().code != commit_conflict) return std::unexpected(added.error());
    } else if (state.error().code != errc::not_found) {
      return blame_route(state.error(), table, options);
    } else if (!options.creates_tables) {
      const std::string why =
          "The table " + table.name + " doesn't exist. Create it, or set iceberg.tables.auto-create-enabled";
      return options.is_dynamic ? bad_data(why) : fatal(why);
    } else if (what.is_delete) {
      return std::nullopt;
    } else if (const auto created = create_table_for(table, options, first, what); !created) {
      return blame_route(created.error(), table, options);
    }
  }
  return connect::retriable("The catalog doesn't show the table " + table.name + ", or the spec that was added to it");
}

result<std::optional<table_schema>> schema_for(const table_state& table, const change& what,
                                               const schema_rules& rules) {
  if (!rules.evolves || what.is_delete) return std::nullopt;
  table_schema out = table.columns;
  MOLDAU_TRY(evolve_schema(out, *what.row_type, *what.row, rules));
  if (out.root == table.columns.root) return std::nullopt;
  std::set<std::string> paths;
  MOLDAU_TRY(check_column_paths(out.root, "", paths));
  for (const std::string& name : table.partition_field_names) {
    if (paths.contains(name) && find_by_path(table.columns.root, name, false) == nullptr)
      return refuse_partition_name(name);
  }
  std::string row;
  MOLDAU_TRY(row_encoder(out.root, rules).encode(*what.row_type, *what.row, row));
  return out;
}

}  // namespace moldau::connectors::iceberg
