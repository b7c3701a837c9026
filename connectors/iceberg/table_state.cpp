#include "table_state.hpp"

#include <algorithm>
#include <map>

#include "catalog.hpp"
#include "core/values/json.hpp"

namespace moldau::connectors::iceberg {
namespace {

void add_aliases(field& parent, const value& mapping) {
  for (const value& one : mapping.items()) {
    const auto child = std::ranges::find(parent.children, json_int(one["field-id"]), &field::id);
    if (child == parent.children.end()) continue;
    for (const value& name : one["names"].items()) child->aliases.emplace_back(name.text());
    add_aliases(*child, one["fields"]);
  }
}

result<void> read_layout(const value& metadata, table_state& to) {
  value columns;
  for (const value& one : metadata["schemas"].items()) {
    to.last_schema_id = std::max(to.last_schema_id, json_int(one["schema-id"]));
    if (one["schema-id"] == metadata["current-schema-id"]) columns = one;
  }
  MOLDAU_TRY_ASSIGN(to.columns, parse_schema(columns));
  const std::string_view mapping = metadata["properties"]["schema.name-mapping.default"].text();
  add_aliases(to.columns.root, values::parse_json(mapping).value_or(value()));
  value spec;
  for (const value& one : metadata["partition-specs"].items()) {
    to.spec_ids.insert(one["spec-id"].integer());
    for (const value& each : one["fields"].items()) to.partition_field_names.emplace(each["name"].text());
    if (one["fields"].items().empty()) to.unpartitioned_spec_id = json_int(one["spec-id"]);
    if (one["spec-id"] == metadata["default-spec-id"]) spec = one;
  }
  if (spec.is_null()) return fatal("its default partition spec is missing");
  MOLDAU_TRY_ASSIGN(to.spec, parse_spec(spec, to.columns.root));
  return {};
}

result<void> read_history(const value& metadata, std::string_view connector, std::string_view branch, table_state& to) {
  std::map<std::int64_t, value> snapshots;
  for (const value& one : metadata["snapshots"].items()) {
    snapshots[one["snapshot-id"].integer()] = one;
    to.snapshot_ids.insert(one["snapshot-id"].integer());
  }
  value main = metadata["refs"]["main"];
  const value& current = metadata["current-snapshot-id"];
  if (main.is_null() && !current.is_null() && current.integer() != -1) {
    main = value::map({{"snapshot-id", current}, {"type", "branch"}});
  }
  to.branch = branch == "main" ? main : metadata["refs"][branch];
  if (to.branch["type"].text() == "tag") return fatal(std::string(branch) + " is a tag, and not a branch");
  value id = (to.branch.is_null() ? main : to.branch)["snapshot-id"];
  if (!id.is_null()) {
    to.parent = snapshots[id.integer()];
    if (to.parent["manifest-list"].text().empty()) return fatal("its current snapshot has no manifest list");
  }
  // Other writers' snapshots lack the key, and the oldest ones may have expired.
  const std::string key = progress_summary_key(connector);
  value oldest;
  while (!id.is_null() && !snapshots[id.integer()].is_null()) {
    oldest = std::exchange(snapshots[id.integer()], {});
    MOLDAU_TRY_ASSIGN(table_progress own, read_progress(oldest["summary"], key));
    for (auto& [partition, position] : own) {
      position.sequence_number = oldest["sequence-number"].integer();
      position.commit_time_ms = oldest["timestamp-ms"].integer();
    }
    to.progress.merge(own);
    id = oldest["parent-snapshot-id"];
  }
  MOLDAU_TRY_ASSIGN(table_progress property,
                    read_progress(metadata["properties"], progress_property(connector, branch)));
  // A table that has never had a commit got the property from another one.
  if (to.last_sequence_number == 0 && to.snapshot_ids.empty()) property.clear();
  bool is_head_recorded = false;
  for (auto& [partition, position] : property) {
    position.commit_time_ms = oldest["timestamp-ms"].integer();
    is_head_recorded = is_head_recorded || position.sequence_number == to.parent["sequence-number"].integer();
  }
  const auto is_newer_than_head = [&](const auto& one) {
    return one.second.sequence_number > to.parent["sequence-number"].integer();
  };
  const bool is_head_latest = is_head_recorded && std::ranges::none_of(property, is_newer_than_head) &&
                              to.parent["summary"].find(progress_details_key(key)) != nullptr;
  to.needs_history = !is_head_latest && !to.parent.is_null();
  if (to.branch.is_null()) {
    // The branch may have been merged into main in a way that drops summaries, so a missing position proves nothing.
    for (auto& [partition, position] : property) position.sequence_number = 0;
    to.progress.merge(property);
  } else {
    add_property_progress(to.progress, property, oldest["sequence-number"].integer());
  }
  return {};
}

}  // namespace

result<table_state> parse_table_state(const value& loaded, connect::properties catalog_properties,
                                      std::string_view connector, std::string_view branch) {
  const value& metadata = loaded["metadata"];
  if (const std::int64_t version = metadata["format-version"].integer(); version != 2) {
    return fatal("it has format version " + std::to_string(version) + ", and only version 2 is supported");
  }
  table_state out{.uuid = std::string(metadata["table-uuid"].text()),
                  .location = std::string(metadata["location"].text()),
                  .storage = {std::move(catalog_properties)},
                  .last_column_id = json_int(metadata["last-column-id"]),
                  .last_partition_id = json_int(metadata["last-partition-id"]),
                  .last_sequence_number = metadata["last-sequence-number"].integer()};
  add_properties(out.properties, metadata["properties"]);
  if (out.properties.contains("encryption.key-id")) return fatal("encrypted tables aren't supported");
  add_properties(out.storage.common, loaded["config"]);
  for (const value& one : loaded["storage-credentials"].items()) {
    add_properties(out.storage.by_prefix[std::string(one["prefix"].text())], one["config"]);
  }
  MOLDAU_TRY(read_layout(metadata, out));
  MOLDAU_TRY(read_history(metadata, connector, branch, out));
  return out;
}

}  // namespace moldau::connectors::iceberg
