#include "table_client.hpp"

#include <utility>

namespace moldau::connectors::iceberg {

value properties_json(const connect::properties& of) {
  const std::vector<value::entry> entries(of.begin(), of.end());
  return value::map(entries);
}

result<table_state> table_client::load(snapshot_scope scope) const {
  MOLDAU_TRY_ASSIGN(connect::properties common, with.tables->properties());
  MOLDAU_TRY_ASSIGN(const value loaded, with.tables->load_table(name, scope));
  auto out = parse_table_state(loaded, std::move(common), connector, branch);
  if (!out) return fatal("Can't write to the table " + name + ": " + out.error().message);
  if (scope == snapshot_scope::refs && out->needs_history) return load(snapshot_scope::all);
  return out;
}

result<void> table_client::create(const table_schema& columns, const partition_spec& spec,
                                  const connect::properties& properties) const {
  connect::properties all = properties;
  all.try_emplace("format-version", "2");
  return with.tables->create_table(name, value::map({{"name", name.substr(name.rfind('.') + 1)},
                                                     {"schema", schema_json(columns)},
                                                     {"partition-spec", spec_json(spec)},
                                                     {"stage-create", false},
                                                     {"properties", properties_json(all)}}));
}

result<void> table_client::update(const table_state& base, std::vector<value> requirements,
                                  const std::vector<value>& updates) const {
  requirements.push_back(value::map({{"type", "assert-table-uuid"}, {"uuid", base.uuid}}));
  return with.tables->update_table(
      name, value::map({{"requirements", value::array(requirements)}, {"updates", value::array(updates)}}));
}

result<void> table_client::change_schema(const table_state& base, table_schema columns) const {
  std::int32_t last_id = base.last_column_id;
  assign_ids(columns.root, last_id);
  columns.id = base.last_schema_id + 1;
  // Schema -1 is the one that this request adds.
  return update(
      base,
      {value::map({{"type", "assert-current-schema-id"}, {"current-schema-id", base.columns.id}}),
       value::map({{"type", "assert-last-assigned-field-id"}, {"last-assigned-field-id", base.last_column_id}})},
      {value::map({{"action", "add-schema"}, {"schema", schema_json(columns)}, {"last-column-id", last_id}}),
       value::map({{"action", "set-current-schema"}, {"schema-id", -1}})});
}

result<void> table_client::probe(const table_state& base) const {
  // A new value each time, because a catalog may skip an update that changes nothing.
  const value updates = properties_json({{"moldau.connect.probe", unique_name()}});
  return update(base, {}, {value::map({{"action", "set-properties"}, {"updates", updates}})});
}

result<void> table_client::add_unpartitioned_spec(const table_state& base) const {
  const partition_spec spec{.id = static_cast<std::int32_t>(*base.spec_ids.rbegin() + 1)};
  return update(base,
                {value::map({{"type", "assert-last-assigned-partition-id"},
                             {"last-assigned-partition-id", base.last_partition_id}})},
                {value::map({{"action", "add-spec"}, {"spec", spec_json(spec)}})});
}

}  // namespace moldau::connectors::iceberg
