#include "table_setup.hpp"

#include "members.hpp"
#include "row_keys.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr int setup_attempts_max = 6;

result<void> create_table_for(const table_client& table, const sink_options& options, const connect::record& first,
                              const change& what) {
  const table_options& own = options.of_table(table.name);
  MOLDAU_TRY_ASSIGN(const auto root, infer_column(*what.row_type, *what.row, options.rules));
  if (!root || root->kind != type_kind::structure) {
    return bad_data("A table can only be created from a struct, or from a map without a schema, that has a field");
  }
  table_schema columns{.root = *root};
  columns.root.is_required = true;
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
      const auto added = table.add_unpartitioned_spec(*state);
      if (!added && added.error().code != commit_conflict) return std::unexpected(added.error());
    } else if (state.error().code != errc::not_found) {
      return std::unexpected(state.error());
    } else if (!options.creates_tables) {
      const std::string why =
          "The table " + table.name + " doesn't exist. Create it, or set iceberg.tables.auto-create-enabled";
      return options.is_dynamic ? bad_data(why) : fatal(why);
    } else if (what.is_delete) {
      return std::nullopt;
    } else {
      MOLDAU_TRY(create_table_for(table, options, first, what));
    }
  }
  return connect::retriable("The catalog doesn't show the table " + table.name + ", or the spec that was added to it");
}

result<std::optional<table_schema>> schema_for(const table_schema& current, const change& what,
                                               const schema_rules& rules) {
  if (!rules.evolves || what.is_delete) return std::nullopt;
  table_schema out = current;
  MOLDAU_TRY(evolve_schema(out, *what.row_type, *what.row, rules));
  if (out.root == current.root) return std::nullopt;
  std::string row;
  MOLDAU_TRY(row_encoder(out.root, rules).encode(*what.row_type, *what.row, row));
  return out;
}

}  // namespace moldau::connectors::iceberg
